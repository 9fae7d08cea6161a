import { expect, onTestFinished, test } from 'vitest';
import { authenticateAt } from '../../src/cli/check/logins.ts';
import { EtcdClient } from '../../src/etcd/client/etcd-client.ts';
import { etcdserverpb as pb } from '../../src/etcd/wire/generated/rpc.js';
import { DEAD, fakeMember } from './fake-member.ts';

test('tries a login at the next member if the first is down', async () => {
  const token = pb.AuthenticateResponse.encode({ token: 't' }).finish();
  const alive = await fakeMember({ 'Auth/Authenticate': () => token });
  const options = { tls: undefined, user: undefined, password: undefined };
  const client = new EtcdClient({ ...options, endpoints: [DEAD, alive] });
  onTestFinished(() => client.close());
  const logIn = authenticateAt(client);
  const ann = { user: 'ann', password: 'secret' };
  expect(await logIn(ann)).toBe('logs in');
});
