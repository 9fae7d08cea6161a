import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { availableReleases } from '../../kit/binaries.ts';
import type { EtcdCluster } from '../../kit/cluster.ts';
import { readVersions } from '../../kit/compare.ts';
import { Load, PAUSE_MS, seededRandom } from '../../kit/load.ts';
import { Pair } from '../../kit/pair.ts';
import { RUNS_ALL_LINES } from '../../kit/releases.ts';

const releases = await availableReleases();
const release = releases.find(({ version }) => version === '3.5.30') ?? releases.at(-1);
if (release === undefined) throw new Error('no etcd could be had: see `npm run etcd`');
const both = { source: release, destination: release, isWatched: true };
const KILLS = RUNS_ALL_LINES ? 50 : 6;
const MOVES = RUNS_ALL_LINES ? 10 : 2;
const COMPACT_MS = 2_000;
/** A lease that a killed process granted, and that has ended since, is known for ours after two looks of LeaseSweep. */
const SWEPT_MS = 100_000;

/** All that there was before now. */
async function compact(source: EtcdCluster): Promise<void> {
  const printed = await source.etcdctl(['get', 'any', '-w', 'fields']);
  const revision = /"Revision" : (\d+)/.exec(printed)?.[1] ?? '';
  await source.etcdctl(['compact', revision]).catch((error: unknown) => {
    // Two may ask for the same.
    if (!String(error).includes('has been compacted')) throw error;
  });
}

test('SIGKILL under load, while the source compacts: equal, exactly once', async () => {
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
    if (round % 2 === 0) await syncer.until(({ positions }) => positions.checkpoint > 0);
    await sleep(300 + random() * 900);
    await syncer.kill('SIGKILL');
    // Whatever had not come by now can't be told any more.
    if (round % 3 === 0) await compact(source);
    syncer.start();
  }
  isOver = true;
  await compacting;
  await load.stop();
  expect(await pair.settledDifferences(SWEPT_MS)).toEqual([]);
  // A key that is deleted and put again within one batch keeps counting; keys that are only put must not.
  const onlyPut = Buffer.from('/registry/').toString('hex');
  const versions = await readVersions(source.endpoints);
  for (const [key, version] of await readVersions(pair.destination.endpoints)) {
    if (key.startsWith(onlyPut)) expect(version).toBeLessThanOrEqual(versions.get(key) ?? 0);
  }
}, 900_000);

test("the source's leader is killed and comes back, again and again", async () => {
  await using pair = await Pair.start({ ...both, sourceSize: 3 });
  pair.syncer.start();
  await pair.syncer.caughtUp();
  await using load = new Load({ endpoints: pair.source.endpoints, seed: 4, pauseMs: PAUSE_MS });
  for (let round = 0; round < MOVES; round += 1) {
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
