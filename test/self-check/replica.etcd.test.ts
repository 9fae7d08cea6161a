// @module-tag ci

import { expect, test } from 'vitest';
import { binariesFor } from '../kit/binaries.ts';
import { nightlyTest } from '../kit/nightly.ts';
import { outputOf } from '../kit/program.ts';
import { ReplicaPair } from '../kit/replica-pair.ts';
import { PASSWORD, Primary, put } from './primary.ts';

/** Returns the verdict once it names a difference. The load never stops, so the revisions keep moving. */
async function verdictAfter(
  [source, standby]: readonly [string, string],
  provoke: (primary: Primary) => Promise<void>,
) {
  await using pair = await ReplicaPair.start({
    programs: await binariesFor(source),
    standbyPrograms: await binariesFor(standby),
    sourceFlags: ['--bcrypt-cost=4'],
    syncerArgs: ['--source-user=root'],
    syncerOptions: { env: { ETCD_SYNCER_SOURCE_PASSWORD: PASSWORD } },
  });
  const { syncer } = pair;
  await using primary = new Primary(pair.source.endpoints[0] ?? '');
  await primary.setUp();
  await primary.root('Lease/LeaseGrant', { ID: '7', TTL: 600 });
  syncer.start();
  await syncer.caughtUp();
  primary.startLoad();
  await provoke(primary);
  await syncer.until(({ verdict }) => verdict?.code === 'STANDBY_DIFFERS');
  await primary.stopLoad();
  const plan = await outputOf([
    'promote',
    '--accept-loss',
    '--dry-run',
    '--json',
    ...pair.operatorArgs,
  ]);
  return { verdict: (await syncer.status()).verdict?.text, plan: JSON.parse(plan) };
}

test('a member that refuses a write which the primary accepts is noticed under load', async () => {
  const { verdict, plan } = await verdictAfter(['3.5.16', '3.5.30'], async primary => {
    const nested = { request_txn: { success: [{ request_put: put('x/1') }] } };
    expect(await primary.as('tenant', 'KV/Txn', { success: [nested] })).toBe('ok');
  });
  expect(verdict).toContain('revision');
  expect(plan.highest_revision - plan.destination_revision).toBe(1);
});

nightlyTest('other-release')(
  'so is one that refuses a change of roles, which has no revision',
  async () => {
    const { verdict } = await verdictAfter(['3.5.30', '3.6.14'], async primary => {
      await primary.alarm('Activate', 'Nospace');
      expect(await primary.as('tenant', 'Auth/RoleAdd', { name: 'new' })).toBe('ok');
      await primary.alarm('Deactivate', 'Nospace');
    });
    expect(verdict).toContain('auth revision');
  },
);

nightlyTest('other-release')('so is one that refuses to grant a lease', async () => {
  const { verdict } = await verdictAfter(['3.5.30', '3.6.14'], async primary => {
    // Up to 3.5, clearing one alarm lifts both.
    await primary.alarm('Activate', 'Nospace');
    await primary.alarm('Activate', 'Corrupt');
    await primary.stopLoad();
    await primary.alarm('Deactivate', 'Corrupt');
    await primary.root('Lease/LeaseGrant', { ID: '8', TTL: 600 });
    await primary.alarm('Deactivate', 'Nospace');
  });
  expect(verdict).toContain('the primary has lease 8');
});
