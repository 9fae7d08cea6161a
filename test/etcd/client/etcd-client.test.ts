import { expect, onTestFinished, test, vi } from 'vitest';
import { etcdserverpb as pb } from '../../../src/etcd/wire/generated/rpc.js';
import { fakeMember } from '../../check/fake-member.ts';
import { useFakeClock } from '../../kit/clock.ts';
import { UnguardedClient } from '../../kit/unguarded.ts';
import { until } from '../../kit/until.ts';

const DEADLINE_MS = 300;
const RANGE = { key: Buffer.from('a'), range_end: Buffer.from('c') };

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
  const client = new UnguardedClient({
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
  using client = new UnguardedClient({
    endpoints: [endpoint],
    tls: undefined,
    user: undefined,
    password: undefined,
    deadlineMs: DEADLINE_MS,
  });
  expect(await client.firstInRange(RANGE)).toMatchObject({ key });
  await expect(client.range(RANGE)).rejects.toMatchObject({ code: 'DEST_UNREACHABLE' });
});

/** Its member takes `delayMs` for a range, and answers no pings meanwhile. */
async function slowRangeClient(delayMs: number, usesHttp2: boolean): Promise<UnguardedClient> {
  useFakeClock();
  const endpoint = await fakeMember({
    'KV/Range': request => {
      if (pb.RangeRequest.decode(request).range_end.length > 0) vi.advanceTimersByTime(delayMs);
      return pb.RangeResponse.encode({ more: true }).finish();
    },
  });
  const access = { tls: undefined, user: undefined, password: undefined };
  return new UnguardedClient({
    ...access,
    endpoints: [endpoint],
    usesHttp2,
    deadlineMs: DEADLINE_MS,
  });
}

test.each([false, true])(
  'waits for a slow count, and a repeated page (HTTP/2: %s)',
  async isHttp2 => {
    using client = await slowRangeClient(10 * DEADLINE_MS, isHttp2);
    expect(await client.range({ ...RANGE, count_only: true })).toMatchObject({ more: true });
    await expect(client.range({ ...RANGE, limit: 2 })).rejects.toThrow('no response');
    expect(await client.range({ ...RANGE, limit: 1 })).toMatchObject({ more: true });
  },
);

test.each([false, true])('a signal cancels a transaction (HTTP/2: %s)', async usesHttp2 => {
  const cancellation = new AbortController();
  const endpoint = await fakeMember({
    'KV/Txn': () => {
      cancellation.abort();
      return new Uint8Array(0);
    },
  });
  const access = { tls: undefined, user: undefined, password: undefined };
  using client = new UnguardedClient({ ...access, endpoints: [endpoint], usesHttp2 });
  await expect(client.txn(new Uint8Array(0), 1, cancellation.signal)).rejects.toThrow(/cancel/i);
});

test('waits for a slow list of leases', async () => {
  useFakeClock();
  const endpoint = await fakeMember({
    'Cluster/MemberList': () => new Uint8Array(0),
    'Lease/LeaseLeases': () => {
      vi.advanceTimersByTime(10 * DEADLINE_MS);
      return pb.LeaseLeasesResponse.encode({ leases: [{}] }).finish();
    },
  });
  const access = { tls: undefined, user: undefined, password: undefined };
  using client = new UnguardedClient({ ...access, endpoints: [endpoint], deadlineMs: DEADLINE_MS });
  expect((await client.leases()).leases).toHaveLength(1);
});

test('gives up on a count if the member answers no pings', async () => {
  using client = await slowRangeClient(15_000, true);
  await expect(client.range({ ...RANGE, count_only: true })).rejects.toThrow('no response');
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
  using client = new UnguardedClient({ endpoints: [endpoint], tls: undefined, ...login });
  await client.memberList();
  using forSnapshot = client.onNewConnection(endpoint);
  using reader = forSnapshot.as('reader', 'secret');
  for (const each of [forSnapshot, client.bulk, reader]) await each.memberList();
  expect(tokens).toEqual(['root.1', 'root.1', 'root.1', 'reader.2']);
  expect(logins).toEqual(['root', 'reader']);
});
