import { expect, test } from 'vitest';
import { failoverWith } from '../../../src/promotion/options.ts';
import { describeSkip } from '../../../src/status/skip-status.ts';
import {
  forecastMirrorSkip,
  forecastReplicaSkip,
} from '../../../src/server/restarts/skip-forecast.ts';

const HOUR = { seconds: 3_600, rate: 1_000 };

test("a replica's status gives the cost of a long skip only", () => {
  const size = { database_bytes: 1e9, quota_bytes: 2e9 };
  const describe = (outage = HOUR, options = {}) =>
    describeSkip(forecastReplicaSkip(outage, failoverWith(options), size), 'replica', options);
  expect(describe()).toMatch(/skip 7,202,000 revisions by .* snapshot, which takes about 36/);
  expect(describe(HOUR, { keep_watches: true })).toContain('would need a restart');
  expect(describe(HOUR, { skip_compaction: true })).toContain('can cancel idle watches');
  expect(describe({ ...HOUR, rate: 20 })).toContain('skip 144,040 revisions');
  expect(describe({ ...HOUR, rate: 10 })).toBeUndefined();
});

test('open watches cost a snapshot after any outage, unless they are kept', () => {
  const replica = { database_bytes: 1e9, quota_bytes: 2e9, watches: 1 };
  const describe = (options = {}) =>
    describeSkip(
      forecastReplicaSkip({ seconds: 5, rate: 1 }, failoverWith(options), replica),
      'replica',
      options,
    );
  expect(describe()).toMatch(/cancel the open watches by .* snapshot, which takes about \d\d/);
  expect(describe({ keep_watches: true })).toBeUndefined();
  expect(describe({ skip_compaction: true })).toBeUndefined();
});

test.each([
  ['high', {}, { method: 'none', sufficient: true }],
  [0, {}, { method: 'writes', seconds: 1_801, sufficient: false }],
  [0, { bump_margin: 0 }, { sufficient: false }],
  [0, { bump_limit: 2_000 }, { sufficient: true }],
] as const)('a mirror with a gap of %s and %j', (revisionGap, options, expected) => {
  expect(forecastMirrorSkip(HOUR, failoverWith(options), { revisionGap, keys: 0 })).toMatchObject(
    expected,
  );
});

test("the limit that a mirror's status suggests is sufficient", () => {
  const forecast = (options = {}) =>
    forecastMirrorSkip(HOUR, failoverWith(options), { revisionGap: 0, keys: 0 });
  const text = describeSkip(forecast(), 'raft');
  expect(text).toMatch(/not skip all 3,601,000 .*`etcd-syncer lift`.* --bump-limit=3602,/);
  expect(forecast({ bump_limit: 3_602 }).sufficient).toBe(true);
  expect(describeSkip(forecast(), 'watch', { skip_compaction: true })).not.toContain('replica');
});

test('a standby far below its primary is told the gap, and offered only a lift', () => {
  const skip = forecastMirrorSkip(HOUR, failoverWith({}), { revisionGap: 2e12, keys: 0 });
  expect(describeSkip(skip, 'raft')).toMatch(/2,000,000,000,000 below .*lift` in advance\.$/);
  expect(describeSkip(skip, 'watch', { skip_compaction: true })).toMatch(
    /gateways would hold .*lift` in advance\.$/,
  );
});
