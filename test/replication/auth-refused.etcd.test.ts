// @module-tag ci
// @module-tag data-safety

import { Etcd3 } from 'etcd3';
import { describe, expect, test } from 'vitest';
import { semanticsOf } from '../../src/apply/semantics.ts';
import { WalDirectory } from '../../src/etcd/wal/wal-directory.ts';
import type { EtcdMember } from '../kit/cluster.ts';
import { differences, readContents } from '../kit/compare.ts';
import { firstRelease } from '../kit/nightly.ts';
import { until } from '../kit/until.ts';
import { clientOf, enableAuth, readUsers, releasePairs, startAuthPair } from './auth-helpers.ts';

const pairs = await releasePairs(
  [
    ['3.4.23', '3.5.30'],
    ['3.6.14', '3.7.1'],
  ],
  [
    ['3.5.16', '3.6.14'],
    ['3.5.30', '3.5.30'],
  ],
);
const PASSWORD = 'eve-and-her-password';

type Calls = Readonly<Record<string, () => Promise<unknown>>>;

/**
 * Asserts that each call fails with this error, and only after it has reached the member's log. A
 * request that is rejected earlier never reaches etcd-syncer, and would prove nothing.
 */
async function expectRejected({ dataDir }: EtcdMember, text: string, calls: Calls): Promise<void> {
  for (const [what, call] of Object.entries(calls)) {
    const { lastIndex } = await WalDirectory.open(dataDir);
    const outcome = await call().then(
      () => 'accepted',
      (error: unknown) => String(error),
    );
    expect([what, outcome]).toEqual([what, expect.stringContaining(text)]);
    const isLogged = (await WalDirectory.open(dataDir)).lastIndex > lastIndex;
    expect([what, isLogged]).toEqual([what, true]);
  }
}

const put = (key: string, lease?: string) => ({
  request_put: {
    key: Buffer.from(key),
    value: Buffer.from('refused'),
    ...(lease === undefined ? {} : { lease }),
  },
});
const remove = (key: string) => ({ request_delete_range: { key: Buffer.from(key) } });
const nested = (...success: (ReturnType<typeof put> | ReturnType<typeof remove>)[]) => ({
  request_txn: { success },
});

describe.each(firstRelease(pairs))(
  'a request that the source rejected, %s',
  (_, source, destination) => {
    test('is absent from the destination, whether it lacked a permission, a lease or space', async () => {
      await using pair = await startAuthPair(source, destination);
      const [member] = pair.source.members;
      if (member === undefined) throw new Error('no member');
      pair.syncer.start();
      await pair.syncer.caughtUp();
      const root = await enableAuth(pair);
      await root.auth.userAdd({ name: 'eve', password: PASSWORD });
      await root.auth.roleAdd({ name: 'a-only' });
      const perm = {
        permType: 'Readwrite' as const,
        key: Buffer.from('/a/'),
        range_end: Buffer.from('/a0'),
      };
      await root.auth.roleGrantPermission({ name: 'a-only', perm });
      await root.auth.userGrantRole({ user: 'eve', role: 'a-only' });
      await root.auth.userAdd({ name: 'bob', password: PASSWORD });
      await root.auth.userGrantRole({ user: 'bob', role: 'a-only' });
      const { ID: rootLease } = await root.leaseClient.leaseGrant({ TTL: 600 });
      await root.put('/b/kept').value('1').lease(rootLease);
      await root.put('/b/other').value('1');
      const eve = clientOf(pair.source.endpoints, 'eve', PASSWORD);
      await eve.put('/a/mine').value('1');
      await expectRejected(member, 'permission denied', {
        put: () => eve.put('/b/x').value('refused').exec(),
        'put with a lease of others': () =>
          eve.put('/a/x').value('refused').lease(rootLease).exec(),
        'put that asks for what was there': () =>
          eve.kv.put({ key: Buffer.from('/b/kept'), value: Buffer.from('refused'), prev_kv: true }),
        delete: () => eve.delete().key('/b/kept').exec(),
        'delete of a range': () =>
          eve.kv.deleteRange({ key: Buffer.from('/a/'), range_end: Buffer.from('/c') }),
        'put in a transaction': () => eve.kv.txn({ success: [put('/a/t'), put('/b/t')] }),
        'put behind a compare': () =>
          eve.kv.txn({
            compare: [
              { key: Buffer.from('/b/kept'), target: 'Version', result: 'Equal', version: '9' },
            ],
            success: [put('/a/t')],
            failure: [put('/a/t')],
          }),
        'put in a branch not taken': () =>
          eve.kv.txn({ success: [put('/a/t')], failure: [put('/b/t')] }),
        'delete in a transaction': () => eve.kv.txn({ success: [put('/a/t'), remove('/b/kept')] }),
        'lease revoke': () => eve.leaseClient.leaseRevoke({ ID: rootLease }),
        'user-add': () => eve.auth.userAdd({ name: 'mallory', password: 'x' }),
        'user-delete': () => eve.auth.userDelete({ name: 'bob' }),
        'user-change-password': () => eve.auth.userChangePassword({ name: 'root', password: 'x' }),
        'user-grant-role': () => eve.auth.userGrantRole({ user: 'eve', role: 'root' }),
        'user-revoke-role': () => eve.auth.userRevokeRole({ name: 'bob', role: 'a-only' }),
        'role-add': () => eve.auth.roleAdd({ name: 'mine' }),
        'role-delete': () => eve.auth.roleDelete({ role: 'a-only' }),
        'role-grant-permission': () =>
          eve.auth.roleGrantPermission({
            name: 'a-only',
            perm: { ...perm, range_end: Buffer.from('\0') },
          }),
        'role-revoke-permission': () =>
          eve.auth.roleRevokePermission({
            role: 'a-only',
            key: perm.key,
            range_end: perm.range_end,
          }),
        'auth-enable': () => eve.auth.authEnable(),
        'auth-disable': () => eve.auth.authDisable(),
      });
      // Releases without the fix check only the top level, so nested writes succeed at the source and
      // must be replicated.
      const nestedCalls: Calls = {
        'put in a nested transaction': () =>
          eve.kv.txn({ success: [put('/a/t'), nested(put('/b/nested'))] }),
        'delete in a nested transaction': () =>
          eve.kv.txn({ success: [nested(remove('/b/other'))] }),
      };
      if (semanticsOf(source.version).nestedTxnAuth)
        await expectRejected(member, 'permission denied', nestedCalls);
      else for (const call of Object.values(nestedCalls)) await call();
      await expectRejected(member, 'lease not found', {
        put: () => root.put('/l/x').value('refused').lease('4711').exec(),
        'put in a transaction': () => root.kv.txn({ success: [put('/l/t'), put('/l/u', '4711')] }),
        'put in a nested transaction': () =>
          root.kv.txn({ success: [put('/l/t'), nested(put('/l/u', '4711'))] }),
        revoke: () => root.leaseClient.leaseRevoke({ ID: '4711' }),
      });
      await root.auth.authDisable();
      const open = new Etcd3({ hosts: pair.source.endpoints });
      // Raise the alarm manually: a member that is really over its quota rejects requests before
      // logging them.
      await open.put('/fill').value('1');
      await open.maintenance.alarm({ action: 'Activate', alarm: 'Nospace', memberID: '0' });
      // Use a new client for each call, because the etcd3 package stops sending after a few failures.
      const withNewClient = async (call: (client: Etcd3) => Promise<unknown>): Promise<unknown> => {
        const client = new Etcd3({ hosts: pair.source.endpoints });
        try {
          return await call(client);
        } finally {
          client.close();
        }
      };
      await expectRejected(member, 'database space exceeded', {
        put: () => withNewClient(client => client.put('/n/x').value('refused').exec()),
        transaction: () => withNewClient(client => client.kv.txn({ success: [put('/n/t')] })),
        'transaction that would not put': () =>
          withNewClient(client =>
            client.kv.txn({ success: [remove('/a/mine')], failure: [put('/n/t')] }),
          ),
        // Releases without the fix ignore puts in nested transactions.
        ...(semanticsOf(source.version).nospaceCountsNestedPuts
          ? {
              'nested transaction': () =>
                withNewClient(c => c.kv.txn({ success: [nested(put('/n/t'))] })),
            }
          : {}),
        'lease grant': () =>
          withNewClient(client => client.leaseClient.leaseGrant({ ID: '815', TTL: 600 })),
      });
      // A delete is still allowed. This is the last write.
      await withNewClient(client => client.delete().key('/fill').exec());
      const expected = await readContents(pair.source.endpoints);
      await until(async () => {
        try {
          return differences(expected, await readContents(pair.destination.endpoints)).length === 0;
        } catch (error) {
          // The destination rejects anonymous requests until auth is disabled there too.
          if (String(error).includes('user name is empty')) return false;
          throw error;
        }
      }, 'the accepted writes to arrive');
      const keys = [...expected.keys.keys()].map(key => Buffer.from(key, 'hex').toString());
      expect(keys.filter(key => /^\/(b\/[xt]|l|n)/.test(key))).toEqual([]);
      expect(keys).toContain('/b/kept');
      const isNestedRejected = semanticsOf(source.version).nestedTxnAuth;
      expect(keys.includes('/b/nested')).toBe(!isNestedRejected);
      expect(keys.includes('/b/other')).toBe(isNestedRejected);
      const destinationClient = new Etcd3({ hosts: pair.destination.endpoints });
      const users = await readUsers(destinationClient, ['syncer']);
      expect(users).toEqual(await withNewClient(client => readUsers(client)));
      expect(users).toEqual([
        'user bob: a-only',
        'user eve: a-only',
        'user root: root',
        `role a-only: Readwrite ${perm.key.toString('hex')}-${perm.range_end.toString('hex')}`,
      ]);
      for (const client of [root, eve, open, destinationClient]) client.close();
    });
  },
);
