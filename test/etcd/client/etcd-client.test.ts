import { expect, onTestFinished, test, vi } from 'vitest';
import { EtcdClient } from '../../../src/etcd/client/etcd-client.ts';
import { etcdserverpb as pb } from '../../../src/etcd/wire/generated/rpc.js';
import { useFakeClock } from '../../kit/clock.ts';
import { until } from '../../kit/until.ts';
import { fakeMember } from '../../mirror/check/fake-member.ts';

const DEADLINE_MS = 300;

test('renews a token on which a server restored from a backup hangs', async () => {
  useFakeClock();
  const tokens: unknown[] = [];
  let logins = 0;
  const logIn = (): Uint8Array => {
    logins += 1;
    return pb.AuthenticateResponse.encode({ token: `token.${logins}` }).finish();
  };
  const endpoint = await fakeMember(
    { 'Auth/Authenticate': logIn },
    {
      'Cluster/MemberList': stream => {
        stream.on('error', () => undefined);
        tokens.push(stream.metadata.get('token')[0]);
        // The first call hangs until its deadline.
        if (tokens.length === 1) {
          vi.advanceTimersByTime(DEADLINE_MS);
          return;
        }
        stream.write(new Uint8Array(0));
        stream.end();
      },
    },
  );
  const client = new EtcdClient({
    endpoints: [endpoint],
    tls: undefined,
    user: 'root',
    password: 'secret',
    deadlineMs: DEADLINE_MS,
  });
  onTestFinished(() => client.close());
  await expect(client.memberList()).rejects.toMatchObject({ code: 'DEST_UNREACHABLE' });
  // The client keeps using the old token until the new one arrives.
  await until(async () => {
    await client.memberList();
    return tokens.at(-1) === 'token.2';
  }, 'a call with the new token');
  expect(logins).toBe(2);
});

test('waits beyond its deadline for the first key of a range', async () => {
  useFakeClock();
  const key = Buffer.from('b');
  const endpoint = await fakeMember({
    'KV/Range': request => {
      const isPoint = pb.RangeRequest.decode(request).range_end.length === 0;
      if (!isPoint) vi.advanceTimersByTime(10 * DEADLINE_MS);
      return pb.RangeResponse.encode({ kvs: isPoint ? [] : [{ key }] }).finish();
    },
  });
  using client = new EtcdClient({
    endpoints: [endpoint],
    tls: undefined,
    user: undefined,
    password: undefined,
    deadlineMs: DEADLINE_MS,
  });
  const range = { key: Buffer.from('a'), range_end: Buffer.from('c') };
  expect(await client.firstInRange(range)).toMatchObject({ key });
  await expect(client.range(range)).rejects.toMatchObject({ code: 'DEST_UNREACHABLE' });
});

test('passes its token to its other connections, but not to another user', async () => {
  // A fenced cluster accepts a token, but cannot issue another.
  const logins: string[] = [];
  const tokens: unknown[] = [];
  const logIn = (request: Buffer): Uint8Array => {
    const { name } = pb.AuthenticateRequest.decode(request);
    logins.push(name);
    return pb.AuthenticateResponse.encode({ token: `${name}.${logins.length}` }).finish();
  };
  const endpoint = await fakeMember(
    { 'Auth/Authenticate': logIn },
    {
      'Cluster/MemberList': stream => {
        tokens.push(stream.metadata.get('token')[0]);
        stream.write(new Uint8Array(0));
        stream.end();
      },
    },
  );
  const login = { user: 'root', password: 'secret' };
  using client = new EtcdClient({ endpoints: [endpoint], tls: undefined, ...login });
  await client.memberList();
  using forSnapshot = client.onNewConnection(endpoint);
  using reader = forSnapshot.as('reader', 'secret');
  for (const each of [forSnapshot, client.bulk, reader]) await each.memberList();
  expect(tokens).toEqual(['root.1', 'root.1', 'root.1', 'reader.2']);
  expect(logins).toEqual(['root', 'reader']);
});
