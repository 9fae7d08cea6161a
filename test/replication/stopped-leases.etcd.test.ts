// @module-tag ci
// @module-tag data-safety

import { rmSync } from 'node:fs';
import { expect, test } from 'vitest';
import { binariesFor } from '../kit/binaries.ts';
import type { EtcdCluster } from '../kit/cluster.ts';
import { HaPair } from '../kit/ha-pair.ts';
import { until } from '../kit/until.ts';

const programs = await binariesFor('3.6');

/** Puts the key `leased`, and returns the ID of its lease. */
async function putLeased(source: EtcdCluster, ttl: number): Promise<string> {
  const [, lease = ''] = (await source.etcdctl(['lease', 'grant', String(ttl)])).split(' ');
  await source.etcdctl(['put', 'leased', 'x', `--lease=${lease}`]);
  return lease;
}

/** Sets the source up again with its cluster ID and without its data. */
async function wipe(source: EtcdCluster): Promise<void> {
  for (const member of source.members) {
    await member.stop('SIGKILL');
    rmSync(member.dataDir, { recursive: true });
    member.start();
  }
  await source.ready();
}

test.concurrent.each(['raft', 'watch'])(
  '--source=%s: each exit for a diverged source renews the leases first',
  async kind => {
    const clusters = { source: programs, destination: programs };
    await using setup = await HaPair.start({
      ...clusters,
      count: 1,
      syncerArgs: [`--source=${kind}`],
    });
    const { source, destination } = setup;
    const syncer = setup.at(0);
    const withoutHa = ['--ha=false'];
    const lease = await putLeased(source, 600);
    const remaining = async (): Promise<number> =>
      Number(
        /remaining\((\d+)s/.exec(await destination.etcdctl(['lease', 'timetolive', lease]))?.[1],
      );
    syncer.start(withoutHa);
    await syncer.caughtUp();
    await syncer.kill('SIGTERM');
    await wipe(source);
    // The first start finds the divergence, and the second is refused by its record.
    for (let start = 0; start < 2; start += 1) {
      await until(async () => (await remaining()) < 596, 'the lease to age');
      const before = await remaining();
      syncer.output = '';
      syncer.start(withoutHa);
      expect(await syncer.exited()).toBe(3);
      expect(await remaining()).toBeGreaterThan(before);
      expect(syncer.output).toContain('\nSOURCE_HISTORY_DIVERGED: ');
      expect(syncer.output).toContain('leased keys will start to expire in 600 s');
    }
  },
);
