import { expect, test } from 'vitest';
import { describeClosed } from '../../../src/clusters/primary/closed.ts';
import { decodePrimaryRecord } from '../../../src/clusters/primary/record.ts';
import { loadConfig } from '../../../src/config/load.ts';
import { failoverWith } from '../../../src/promotion/options.ts';
import type { PromotionRequest } from '../../../src/promotion/types.ts';
import type { EtcdClient } from '../../../src/etcd/client/etcd-client.ts';
import { predictClosed } from '../../../src/mirror/promote/announce-primary.ts';
import type { ReadinessFacts } from '../../../src/mirror/promote/facts.ts';
import { revisionTarget, staysBelowSource } from '../../../src/mirror/promote/revisions.ts';
import { expectShort } from '../../kit/words.ts';
import { HEALTHY } from './healthy-facts.ts';

const FAILOVER = failoverWith();
const RATES = { revisions: 10_000, keys: 100_000 };
const workOf = (revisions: number) => ({
  revisions,
  keys: 0,
  hasOldRevisions: false,
  rates: RATES,
});
const FAR_AHEAD = { revision: 50_000_003, work: workOf(50_000_000) };
const LOCK = { count: 2, example: 'lock/1', hasWaiters: true };

test.each<[string, Partial<ReadinessFacts>, Partial<PromotionRequest>, string[]]>([
  ['a standby that is ahead', {}, {}, []],
  ['a gap that is skipped', { revision: 3_000, work: workOf(3_000) }, {}, []],
  ['a gap that is too large', FAR_AHEAD, {}, ['revisions']],
  ['a rehearsal', { ...FAR_AHEAD, lockKeys: LOCK }, { rehearsal: true }, []],
  ['ZooKeeper', { ...FAR_AHEAD, hasRevisions: false }, {}, []],
  ["a gateway's revision", { seenRevision: 2_504 }, { bumpLimit: 0 }, ['revisions']],
  ['a lock with waiters', { lockKeys: LOCK }, {}, ['locks']],
  ['locks without waiters', { lockKeys: { ...LOCK, hasWaiters: false } }, {}, []],
  ['a failed search for locks', { areLocksUnknown: true }, {}, ['locks']],
  [
    'a reported revision that is out of reach',
    { work: workOf(1_000), totalWork: workOf(1e9) },
    {},
    ['revisions'],
  ],
])('a dry run with %s', async (_, facts, options, expected) => {
  const client = { range: async () => ({ kvs: [] }), firstInRange: async () => undefined };
  const context = { config: loadConfig({}, {}) } as Parameters<typeof predictClosed>[0];
  const warnings = await predictClosed(context, {
    client: client as unknown as EtcdClient,
    facts: { ...HEALTHY, ...facts },
    request: { ...FAILOVER, ...options },
  });
  expect(warnings.flatMap(({ closed_for }) => closed_for)).toEqual(expected);
  expectShort(warnings);
});

test.each([
  [{ destinationRevision: 50 }, false],
  [{ destinationRevision: 49 }, true],
  [{ destinationRevision: 1_051, missed: 2_000 }, true],
  [{ destinationRevision: 1_051, recordedHighestRevision: 50, seenRevision: 2_504 }, true],
  // An estimate is not knowledge.
  [{ destinationRevision: 1_051, sourceRate: 1e6, isSourceAnswering: false }, false],
])('a promotion that ends with %j is below its source: %s', (facts, expected) => {
  expect(staysBelowSource({ ...HEALTHY, endedAt: 100, ...facts }, FAILOVER)).toBe(expected);
});

test('a failover aims above the revision that a gateway has seen', () => {
  const facts = { ...HEALTHY, isSourceAnswering: false, seenRevision: 2_504 };
  expect(revisionTarget(facts, FAILOVER)).toBe(3_504);
});

test.each([
  ['0.6.0', '', 'stop all API servers, run'],
  ['this release', ',"closed_for":["locks"]', 'stop all holders and waiters of locks, run'],
  ['a later release', ',"closed_for":["other"]', '--confirm-primary=b --cluster-id=a'],
])('a closed record from %s says how to open it', (_, fields, expected) => {
  const text = `{"format":1,"epoch":5,"primary":"b","standby":"a","cause":"promotion","open":false${fields}}`;
  expect(describeClosed(decodePrimaryRecord(Buffer.from(text))!)).toContain(expected);
});
