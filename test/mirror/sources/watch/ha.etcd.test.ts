// @module-tag ci
// @module-tag data-safety

import { Etcd3 } from 'etcd3';
import { expect } from 'vitest';
import { CheckpointWatch } from '../../../drills/checkpoint-watch.ts';
import { availableReleases } from '../../../kit/binaries.ts';
import { bulkKey, fill } from '../../../kit/bulk.ts';
import { readVersions } from '../../../kit/compare.ts';
import { FaultLink } from '../../../kit/fault-link.ts';
import { HaPair, isActive, isWarm } from '../../../kit/ha-pair.ts';
import { Load, PAUSE_MS } from '../../../kit/load.ts';
import { atNight, nightlyTest } from '../../../kit/nightly.ts';
import type { Syncer } from '../../../kit/syncer.ts';

const releases = await availableReleases();
const release = releases.find(({ version }) => version === '3.5.30') ?? releases.at(-1);
if (release === undefined) throw new Error('no etcd binary is available: see `npm run etcd`');
const watched = { source: release, destination: release, syncerArgs: ['--source=watch'] };
const ROUNDS = atNight('more-seeds', 4) ?? 1;
/** Makes an initial copy of 20 MB take ten seconds. */
const SLOW_BYTES = 2_000_000;
/**
 * `LeaseSweep` needs two passes to claim a lease that a killed process granted and that has since
 * expired at the source.
 */
const SWEPT_MS = 100_000;

/** Starts an active and a passive instance. */
async function startBoth(pair: HaPair): Promise<readonly [Syncer, Syncer]> {
  const active = await pair.startActive(0);
  const passive = pair.at(1);
  passive.start();
  await passive.until(isWarm);
  return [active, passive];
}

nightlyTest('variant')(
  'loses and duplicates nothing when the instances are killed in turn under load',
  async () => {
    await using pair = await HaPair.start(watched);
    await using watch = await CheckpointWatch.start(pair.destination.endpoints);
    const { source, destination } = pair;
    let [active, passive] = await startBoth(pair);
    await using load = new Load({ endpoints: source.endpoints, seed: 5, pauseMs: PAUSE_MS });
    for (let round = 0; round < ROUNDS; round += 1) {
      await passive.until(isWarm);
      await active.kill('SIGKILL');
      await passive.until(isActive);
      active.start();
      [active, passive] = [passive, active];
    }
    await load.stop();
    expect(await pair.settledDifferences(SWEPT_MS)).toEqual([]);
    await watch.complete();
    expect(watch.faults()).toEqual([]);
    expect(watch.writers).toBe(ROUNDS + 1);
    // A key deleted and recreated within one batch keeps its version count. Keys that are only put
    // must never exceed the source's version.
    const onlyPut = Buffer.from('/registry/').toString('hex');
    const versions = await readVersions(source.endpoints);
    for (const [key, version] of await readVersions(destination.endpoints)) {
      if (key.startsWith(onlyPut)) expect(version).toBeLessThanOrEqual(versions.get(key) ?? 0);
    }
    // Each process read all keys once, and never because of a takeover.
    for (const { output } of pair.syncers) {
      expect(output.match(/read all keys of the primary/g)).toHaveLength(1);
    }
  },
  300_000,
);

nightlyTest('large-size')(
  'keys deleted after the active instance was killed during the initial copy do not reappear',
  async () => {
    await using pair = await HaPair.start(watched);
    const { source, destination } = pair;
    const { endpoints } = source;
    await using slow = await FaultLink.start(destination.endpoints[0]);
    slow.set({ bytesPerSecond: SLOW_BYTES });
    await fill({ endpoints, from: 0, to: 20_000 }, number => `${number}`.padEnd(1_000, '.'));
    const [active, passive] = [pair.at(0), pair.at(1)];
    active.start([`--dest-endpoints=${slow.url}`]);
    await active.until(status => (status.destination.operations ?? 0) > 1_000);
    passive.start();
    await passive.until(({ ha }) => ha?.role === 'passive');
    expect(await active.status()).toMatchObject({ phase: 'bootstrapping' });
    await active.kill('SIGKILL');
    // Delete both keys that were already copied and keys that were not.
    const client = new Etcd3({ hosts: endpoints });
    for (const [from, to] of [
      [500, 700],
      [19_000, 19_500],
    ] as const) {
      const range = { key: Buffer.from(bulkKey(from)), range_end: Buffer.from(bulkKey(to)) };
      await client.kv.deleteRange(range);
    }
    client.close();
    await fill({ endpoints, from: 100, to: 300 }, () => 'changed');
    await passive.until(isActive);
    expect(await pair.settledDifferences()).toEqual([]);
  },
  300_000,
);
