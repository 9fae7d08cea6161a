// @module-tag ci
// @module-tag data-safety

import { expect, test } from 'vitest';
import { EtcdCluster } from '../../../kit/cluster.ts';
import { differences, readContents } from '../../../kit/compare.ts';
import { atNight } from '../../../kit/nightly.ts';
import { Pair } from '../../../kit/pair.ts';
import { releasesForLongSuites } from '../../../kit/releases.ts';
import { Syncer } from '../../../kit/syncer.ts';
import { until } from '../../../kit/until.ts';
import { Generator } from '../../../oracle/generate.ts';
import { OracleLoad, type Requests } from '../../../oracle/load.ts';
import type { Operation } from '../../../oracle/operations.ts';
import { checkPair } from '../../check/run-check.ts';

const releases = await releasesForLongSuites(1);
const OPERATIONS = atNight('large-size', 6_000) ?? 1_200;
const KILLS = atNight('large-size', 6) ?? 2;
const WORKERS = 8;
const SEED = 41_007;
/** `LeaseSweep` needs two passes to claim the leases that a killed process granted. */
const SETTLE_MS = 100_000;

/**
 * The oracle's random load without auth and alarms: anonymous key, transaction, lease and
 * compaction requests.
 */
class AnonymousLoad implements Requests {
  readonly #random: Generator;

  constructor(line: string) {
    this.#random = new Generator({ seed: SEED, line, memberIds: [] });
  }

  next(): Operation {
    for (;;) {
      const operation = this.#random.next();
      const isOpen = !/^(Auth|Maintenance)\//.test(operation.method);
      if (isOpen) return { ...operation, caller: undefined };
    }
  }
}

test.each(releases)(
  '$version: a learner and a watch on the same source produce the same data under a hostile load',
  async release => {
    await using learner = await Pair.start({ source: release, destination: release });
    const { source } = learner;
    await using destination = await EtcdCluster.start({ programs: release });
    await using watch = await Syncer.create([
      '--source=watch',
      `--source-endpoints=${source.endpoints.join(',')}`,
      `--dest-endpoints=${destination.endpoints.join(',')}`,
    ]);
    learner.syncer.start();
    watch.start();
    await learner.syncer.caughtUp();
    await watch.caughtUp();
    const load = new OracleLoad(new AnonymousLoad(release.line), source.endpoints, SEED, WORKERS);
    for (let part = 0; part <= KILLS; part += 1) {
      const running = load.run(Math.ceil(OPERATIONS / (KILLS + 1)));
      if (part > 0) {
        await watch.kill('SIGKILL');
        watch.start();
      }
      await running;
    }
    load.close();
    expect(load.answers.count('txn', 'ok')).toBeGreaterThan(100);
    await source.etcdctl(['put', 'settled', 'x']);
    // Retry, because leases expire while the clusters are being read.
    let found: string[] = [];
    await until(
      async () => {
        const sourceContents = await readContents(source.endpoints);
        const [byLearner, byWatch] = [
          await readContents(learner.destination.endpoints),
          await readContents(destination.endpoints),
        ];
        found = [
          ...differences(sourceContents, byLearner),
          ...differences(sourceContents, byWatch),
          ...differences(byLearner, byWatch),
        ];
        return found.length === 0;
      },
      'both destinations to match the source',
      SETTLE_MS,
    ).catch(() => undefined);
    expect(found).toEqual([]);
    expect((await checkPair(learner)).report.differences).toBe(0);
    // An empty lease that was granted again with the same ID gets its new TTL at a later lease
    // listing.
    await expect
      .poll(async () => (await checkPair({ source, destination, syncer: watch })).report.first, {
        timeout: SETTLE_MS,
      })
      .toEqual([]);
  },
);
