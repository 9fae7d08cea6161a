import { expect, onTestFinished, test } from 'vitest';
import { EtcdClient } from '../../../src/etcd/client/etcd-client.ts';
import { etcdserverpb as pb } from '../../../src/etcd/wire/generated/rpc.js';
import { fakeMember } from '../../mirror/check/fake-member.ts';

test('renews a token on which a server restored from a backup hangs', async () => {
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
        if (stream.metadata.get('token')[0] === 'token.1') return;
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
    deadlineMs: 300,
  });
  onTestFinished(() => client.close());
  await expect(client.memberList()).rejects.toMatchObject({ code: 'DEST_UNREACHABLE' });
  await expect.poll(() => client.memberList().then(() => 'answered')).toBe('answered');
  expect(logins).toBe(2);
});
