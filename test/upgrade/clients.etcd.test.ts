// @module-tag ci

// Upgrades keep what a release has stored for the sake of clients: their leases' TTLs, a grace, and
// the options that let their watches continue.
import { describe, expect } from 'vitest';
import { firstVariant } from '../kit/nightly.ts';
import { until } from '../kit/until.ts';
import { expectReplicating } from './replica-checks.ts';
import { BULK, LEASE_TTL, LEASED, Sample } from './sample.ts';
import type { SampleServer } from './sample-server.ts';
import { savedValues } from './saved-writes.ts';
import { testFrom } from './test-from.ts';

const RELEASES = ['13de396', 'a609976', '5d14ad3'];

async function grantedTtl(server: SampleServer): Promise<number> {
  const ID = (await server.get(LEASED))?.lease;
  return Number((await server.call<{ grantedTTL: string }>('lease/timetolive', { ID })).grantedTTL);
}

describe.concurrent('after the loss of the primary', () => {
  testFrom(RELEASES, "TTL page 1: promote --standby-only restores a lease's TTL", async release => {
    await using sample = await Sample.restore(`${release}/client-facts`);
    const { source, destination } = sample;
    await source.stop();
    expect(await grantedTtl(destination)).toBeGreaterThan(LEASE_TTL);
    const flags = ['--bump-limit=0', `--dest-endpoints=${destination.clientUrl}`];
    // It then waits minutes for the lease's client.
    void sample.command(['promote', '--standby-only', '--accept-loss', ...flags]);
    await until(async () => (await grantedTtl(destination)) === LEASE_TTL, "the source's TTL");
  });

  testFrom(RELEASES, 'client facts 1: the status predicts restarts', async release => {
    await using sample = await Sample.restore(`${release}/client-facts`);
    await sample.source.stop();
    const syncer = await sample.run();
    await syncer.until(({ restarts = [] }) => restarts.length > 0);
  });
});

describe.concurrent('a lease grace continues, although run lacks the option', () => {
  for (const name of firstVariant(['grace', 'replica-grace']))
    testFrom(RELEASES, `${name}: after a failover that kept the history`, async release => {
      await using sample = await Sample.restore(`${release}/${name}`);
      await sample.source.stop();
      const syncer = await sample.run(0, ['--after-promote']);
      await syncer.until(
        ({ lease_grace, promotion }) => (promotion?.lease_grace ?? lease_grace)?.leases === 1,
      );
      const revision = (await sample.destination.get(`${BULK.prefix}1000`))?.modRevision;
      await sample.destination.call('kv/range', { key: btoa(LEASED), revision });
    });

  testFrom(RELEASES, 'after a failback', async release => {
    await using sample = await Sample.restore(`${release}/failback-grace`);
    const syncer = await sample.run();
    await expectReplicating(sample, syncer, 1);
    await syncer.until(({ lease_grace }) => lease_grace?.leases === 1);
  });
});

testFrom(RELEASES, 'a resumed failback still reports that watches continue', async release => {
  await using sample = await Sample.restore(`${release}/failback-uncompacted`);
  const syncer = await sample.run();
  await expectReplicating(sample, syncer, 1);
  expect((await syncer.status()).switchover?.failback?.saved?.watches_continue).toBe(true);
  expect(savedValues(sample)).toEqual(['old source']);
});
