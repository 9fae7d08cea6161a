// @module-tag ci
// @module-tag data-safety

import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { availableReleases } from '../../../kit/binaries.ts';
import type { EtcdCluster } from '../../../kit/cluster.ts';
import { readVersions } from '../../../kit/compare.ts';
import { Load, PAUSE_MS, seededRandom } from '../../../kit/load.ts';
import { atNight, nightlyTest } from '../../../kit/nightly.ts';
import { Pair } from '../../../kit/pair.ts';

const releases = await availableReleases();
const release = releases.find(({ version }) => version === '3.5.30') ?? releases.at(-1);
if (release === undefined) throw new Error('no etcd binary is available: see `npm run etcd`');
const both = { source: release, destination: release, isWatched: true };
const KILLS = 50;
const LEADER_KILLS = atNight('more-seeds', 10) ?? 2;
const COMPACT_MS = 2_000;
/**
 * `LeaseSweep` needs two passes to claim a lease that a killed process granted and that has since
 * expired at the source.
 */
const SWEPT_MS = 100_000;

/** Compacts up to the current revision. */
async function compact(source: EtcdCluster): Promise<void> {
  const printed = await source.etcdctl(['get', 'any', '-w', 'fields']);
  const revision = /"Revision" : (\d+)/.exec(printed)?.[1] ?? '';
  await source.etcdctl(['compact', revision]).catch((error: unknown) => {
    // Two callers may compact to the same revision.
    if (!String(error).includes('has been compacted')) throw error;
  });
}

nightlyTest('more-seeds')(
  'replicates exactly once across SIGKILLs, under load and source compactions',
  async () => {
    await using pair = await Pair.start(both);
    const { source, syncer } = pair;
    syncer.start();
    await using load = new Load({ endpoints: source.endpoints, seed: 2, pauseMs: PAUSE_MS });
    const random = seededRandom(3);
    let isOver = false;
    const compacting = (async () => {
      for (; !isOver; await sleep(COMPACT_MS)) await compact(source);
    })();
    for (let round = 0; round < KILLS; round += 1) {
      if (round % 2 === 0) await syncer.until(({ positions }) => (positions.checkpoint ?? 0) > 0);
      await sleep(300 + random() * 900);
      await syncer.kill('SIGKILL');
      // Compact away the events that were not received yet.
      if (round % 3 === 0) await compact(source);
      syncer.start();
    }
    isOver = true;
    await compacting;
    await load.stop();
    expect(await pair.settledDifferences(SWEPT_MS)).toEqual([]);
    // A key deleted and recreated within one batch keeps its version count. Keys that are only put
    // must never exceed the source's version.
    const onlyPut = Buffer.from('/registry/').toString('hex');
    const versions = await readVersions(source.endpoints);
    for (const [key, version] of await readVersions(pair.destination.endpoints)) {
      if (key.startsWith(onlyPut)) expect(version).toBeLessThanOrEqual(versions.get(key) ?? 0);
    }
  },
  900_000,
);

test("survives repeated kills and restarts of the source's leader", async () => {
  await using pair = await Pair.start({ ...both, sourceSize: 3 });
  pair.syncer.start();
  await pair.syncer.caughtUp();
  await using load = new Load({ endpoints: pair.source.endpoints, seed: 4, pauseMs: PAUSE_MS });
  for (let round = 0; round < LEADER_KILLS; round += 1) {
    const leader = await pair.source.leader();
    await leader.stop('SIGKILL');
    await sleep(2_500);
    leader.start();
    await sleep(1_500);
  }
  await load.stop();
  await pair.source.ready();
  expect(await pair.settledDifferences()).toEqual([]);
});
