import { expect, test } from 'vitest';
import { failoverWith } from '../../../src/promotion/options.ts';
import type { ReadinessFacts } from '../../../src/mirror/promote/facts.ts';
import { extendTarget, revisionWarnings } from '../../../src/mirror/promote/revisions.ts';

const RAISED: Partial<ReadinessFacts> = {
  received: 9,
  committed: 9,
  confirmed: 9,
  endedAt: 9,
  revision: 17_000,
  recordedHighestRevision: 17_000,
  destinationRevision: 23_001,
  isRaised: true,
  isSourceAnswering: false,
  sourceRate: 500,
  msSinceCaughtUp: 10_000,
};

test.each<[Partial<ReadinessFacts>, RegExp]>([
  [{ preparationMs: 2_000 }, /^$/],
  [{ preparationMs: 6_000 }, /about revision 26,000/],
  [{ preparationMs: 6_000, sourceRate: 10, destinationRevision: 18_101 }, /^$/],
  [{ preparationMs: 48_000 }, /about revision 47,000/],
  [{ preparationMs: 48_000, coversOutage: true }, /about revision 47,000/],
  [{ preparationMs: 48_000, sourceRate: 0 }, /^$/],
  [{ preparationMs: 48_000, isSourceAnswering: true }, /^$/],
])('a source that is cut off can overtake a slow promotion: %j', (facts, expected) => {
  const warnings = revisionWarnings({ ...RAISED, ...facts } as ReadinessFacts, failoverWith({}));
  expect(warnings.map(({ text }) => text).join()).toMatch(expected);
});

const WORK = { revisions: 20_000, keys: 0, hasOldRevisions: false, rates: undefined };
const SLOW = { ...RAISED, destinationRevision: 3_000, work: WORK } as ReadinessFacts;
const PATIENT = failoverWith({ bump_limit: 300 });
const PROGRESS = { target: 23_000, seconds: 20, speed: 1_000 };

test.each([0, 30])('the target outruns the source, with %i s of keys to rewrite', keySeconds => {
  const work = { ...WORK, keys: 4_000 * keySeconds, rates: { revisions: 1_000, keys: 4_000 } };
  const facts = { ...SLOW, work };
  const target = extendTarget(facts, PATIENT, PROGRESS) ?? 0;
  const seconds = PROGRESS.seconds + (target - PROGRESS.target) / PROGRESS.speed;
  expect(target).toBeGreaterThan(17_000 + 500 * (10 + seconds + keySeconds));
  expect(extendTarget(facts, PATIENT, { ...PROGRESS, target, seconds })).toBeUndefined();
  const ended = { destinationRevision: target + 1, preparationMs: 1_000 * (seconds + keySeconds) };
  expect(revisionWarnings({ ...facts, ...ended }, PATIENT)).toEqual([]);
});

test.each([
  ['the failover is quick', {}, { seconds: 1 }],
  ['the source is idle', { sourceRate: 0 }, { target: 18_000 }],
  ['the source answers', { isSourceAnswering: true }, {}],
  ['the destination is far ahead', { destinationRevision: 1e9 }, {}],
  ['the source is faster', {}, { speed: 400 }],
  ['it would exceed --bump-limit', {}, { speed: 520 }],
  ['it would fill the quota', { mayCompact: false }, { speed: 600 }],
])('the target stays if %s', (_, facts, progress) => {
  expect(
    extendTarget({ ...SLOW, ...facts }, PATIENT, { ...PROGRESS, ...progress }),
  ).toBeUndefined();
});

test.each([
  [1_000, false],
  [400, true],
])('a dry run at %i writes per second predicts a short skip: %s', (speed, warns) => {
  const work = { ...WORK, rates: { revisions: speed, keys: speed } };
  const warnings = revisionWarnings({ ...SLOW, endedAt: undefined, work }, PATIENT);
  expect(warnings.some(({ code }) => code === 'DEST_REVISION_LOW')).toBe(warns);
});
