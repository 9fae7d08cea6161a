import { expect, test } from 'vitest';
import { objectionTo } from '../../../src/old-source/put-back/plan.ts';
import type { SavedKey } from '../../../src/old-source/put-back/saved-keys.ts';
import { contentOf, verdictOf } from '../../../src/old-source/put-back/verdict.ts';
import { isWrittenByBoth } from '../../../src/old-source/put-back/written-by-both.ts';
import { findFork } from '../../../src/replica/failback/fork.ts';

const FORK = 10;
const content = (value: string, lease = 0n) => contentOf({ value: Buffer.from(value), lease });
const at = (modRevision: number, value: string, lease = 0n) => ({
  ...content(value, lease),
  createRevision: 2,
  modRevision,
});
const OLD = content('old');

function keyWith(facts: Partial<SavedKey>): SavedKey {
  const saved = {
    saved: content('lost'),
    isLeased: false,
    hasClientWrite: true,
    order: 1,
    revision: 0,
  };
  return { ...saved, atFork: 'unknown', live: undefined, laterRevision: 0, ...facts };
}

test.for<[string, Partial<SavedKey>, number | undefined, string]>([
  ['last written at the fork', { live: at(10, 'old') }, FORK, 'untouched'],
  ['written just after it', { live: at(11, 'old') }, FORK, 'written'],
  ['rewritten with its value', { atFork: OLD, live: at(11, 'old') }, FORK, 'untouched'],
  ['changed and back', { atFork: OLD, live: at(12, 'old'), laterRevision: 11 }, FORK, 'written'],
  ['given a lease', { atFork: OLD, live: at(11, 'old', 1n) }, FORK, 'written'],
  ['deleted', { atFork: OLD }, FORK, 'written'],
  ['deleted, with a compacted value', { atFork: 'present' }, FORK, 'written'],
  ['never created', { atFork: 'absent' }, FORK, 'untouched'],
  ['created and deleted', { atFork: 'absent', laterRevision: 12 }, FORK, 'written'],
  ['missing, without a past', {}, FORK, 'unknown'],
  ['equal, at other revisions', { atFork: OLD, live: at(99, 'old') }, undefined, 'untouched'],
  ['changed, at other revisions', { atFork: OLD, live: at(2, 'new') }, undefined, 'written'],
  ['created, at other revisions', { atFork: 'absent', live: at(2, 'new') }, undefined, 'written'],
  ['compacted, at other revisions', { atFork: 'present', live: at(2, 'x') }, undefined, 'unknown'],
])('a key that is %s', ([, facts, fork, verdict]) => {
  expect(verdictOf(keyWith(facts), fork)).toBe(verdict);
});

test("without evidence, only the service's saves restore a key, and none replaces one", () => {
  const isLeftAlone = (facts: Partial<SavedKey>) =>
    (['failback', 'catch-up', 'overwrite'] as const).map(
      kind => objectionTo(keyWith(facts), undefined, kind).conflict !== undefined,
    );
  expect(isLeftAlone({})).toEqual([true, false, false]);
  expect(isLeftAlone({ live: at(2, 'x') })).toEqual([true, true, true]);
  expect(isLeftAlone({ laterRevision: 3 })).toEqual([true, true, true]);
});

test('a lease at either cluster keeps a key from being written', () => {
  for (const facts of [{ isLeased: true }, { live: at(2, 'x', 1n) }])
    expect(objectionTo(keyWith(facts), FORK, 'failback').obstacle?.action).toBe('leased');
});

test('both primaries wrote a key with equal values or a lease, but not one that is gone or only expired', () => {
  const both = (facts: Partial<SavedKey>) =>
    isWrittenByBoth(keyWith({ atFork: OLD, ...facts }), FORK);
  expect(both({ live: at(11, 'lost') })).toBe(true);
  expect(both({ live: at(11, 'new', 1n), isLeased: true })).toBe(true);
  expect(both({ live: at(11, 'new'), saved: undefined, hasClientWrite: false })).toBe(false);
  expect(both({ saved: undefined })).toBe(false);
});

test("a replica's fork is the promotion's, unless the operator or the primary record knows better", () => {
  const facts = { commonRevision: 7, openRevision: 1_007, uncommittedEntries: 2 };
  const fork = (planned: number, recorded?: number) =>
    Object.values(findFork(planned, facts, recorded));
  expect(fork(7)).toEqual([7, 1_007]);
  expect(fork(7, 9)).toEqual([7, 1_007]);
  expect(fork(7, 52)).toEqual([50, 50]);
  expect(fork(3, 52)).toEqual([3, 3]);
  expect(fork(0, 52)).toEqual([0, 52]);
});

test("the service's saves have no exact fork, so they never prove that both primaries wrote a key", () => {
  const conflictOf = (fork: number | undefined, kind: 'failback' | 'overwrite') =>
    objectionTo(keyWith({ live: at(11, 'old') }), fork, kind).conflict;
  expect(conflictOf(FORK, 'overwrite')).toBe(conflictOf(undefined, 'failback'));
  expect(conflictOf(FORK, 'overwrite')).not.toBe(conflictOf(FORK, 'failback'));
});
