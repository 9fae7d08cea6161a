// @module-tag ci
// @module-tag data-safety

import { expect, test } from 'vitest';
import { availableReleases } from '../../kit/binaries.ts';
import { Load, PAUSE_MS } from '../../kit/load.ts';
import { atNight } from '../../kit/nightly.ts';
import { Pair } from '../../kit/pair.ts';
import { releasesForLongSuites } from '../../kit/releases.ts';
import { OperatorToken } from './operator-token.ts';
import { plantDifferences, prepareSource } from './planted.ts';
import { checkPair } from './run-check.ts';

const all = await availableReleases();
const current = all.find(({ version }) => version === '3.5.30') ?? all.at(-1);
if (current === undefined) throw new Error('no etcd release is available: see `npm run etcd`');
const old =
  atNight(
    'other-release',
    all.filter(({ version }) => version.startsWith('3.4.')),
  ) ?? [];
const few = await releasesForLongSuites(1);
const pairs = [
  ...few.map(source => ({ source, destination: current })),
  ...old.map(source => ({ source, destination: current })),
  ...old.map(destination => ({ source: current, destination })),
].filter(
  (pair, i, list) =>
    list.findIndex(
      other => other.source === pair.source && other.destination === pair.destination,
    ) === i,
);

/** The repair plan for the hundred planted differences, five of which concern the same role. */
const PLAN = {
  put: 56,
  delete: 20,
  'grant lease': 8,
  'renew lease': 2,
  'revoke lease': 2,
  'change user': 6,
  'change role': 2,
};
const DONE = {
  puts: 56,
  deletes: 20,
  leases_granted: 8,
  leases_renewed: 2,
  leases_revoked: 2,
  kept: 0,
};
/** The nightly run's 23 checks take 300 s alongside its other tests on two cores. */
const TIMEOUT_MS = 900_000;
/**
 * Number of clean runs before differences are planted (at night the same as in `npm run drills -- --only
 * check`).
 */
const runs = pairs.map(releases => ({ ...releases, runs: atNight('more-seeds', 20) ?? 1 }));

test.each(runs)(
  'finds nothing in $runs runs under load, then finds and repairs 100 planted differences: source $source.version, destination $destination.version',
  async releases => {
    // The TTL floor is so high that no keepalive is due. A keepalive would restore a lease that the
    // test revokes.
    using token = new OperatorToken();
    await using pair = await Pair.start({
      ...releases,
      syncerArgs: ['--lease-ttl-floor=10000h', token.flag],
    });
    pair.syncer.start();
    await pair.syncer.caughtUp();
    await prepareSource(pair.source);
    await using load = new Load({
      endpoints: pair.source.endpoints,
      seed: 11,
      workers: 2,
      pauseMs: PAUSE_MS,
    });
    try {
      for (let i = 0; i < releases.runs; i += 1) {
        const { code, report, stderr } = await checkPair(pair);
        expect([code, report.first, report.first_unsettled], stderr).toEqual([0, [], []]);
        expect(report.compared.values).toBeGreaterThan(400);
        expect(report.compared.leases).toBeGreaterThanOrEqual(28);
        expect([report.compared.users, report.compared.roles]).toEqual([6, 3]);
      }
      const planted = await plantDifferences(pair.destination);
      expect(planted).toHaveLength(100);
      const { code, report, stderr } = await checkPair(pair, ['--limit=200']);
      const found = report.first.map(({ kind, subject }) => `${kind} ${subject}`).sort();
      expect(found, stderr).toEqual(planted);
      expect([code, report.differences, report.unsettled]).toEqual([1, 100, 0]);

      const planned = await checkPair(pair, ['--repair', '--limit=0']);
      expect([planned.code, planned.report.repair]).toMatchObject([1, { found: 100 }]);
      expect(planned.report.repair?.planned).toEqual(PLAN);
      const repaired = await checkPair(pair, ['--repair', '--yes', token.flag]);
      expect([repaired.code, repaired.report.first], repaired.stderr).toEqual([0, []]);
      expect(repaired.report.repair).toMatchObject({ found: 100, planned: PLAN, done: DONE });
      const { users, roles } = repaired.report.foreign;
      expect([users, roles]).toEqual([[expect.any(String)], [expect.any(String)]]);
    } finally {
      await load.stop();
    }
    expect(load.done).toBeGreaterThan(100);
  },
  TIMEOUT_MS,
);
