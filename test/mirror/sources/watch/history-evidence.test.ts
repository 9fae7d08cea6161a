import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { findContradiction, updateHistoryRecord } from '../../../../src/watch/history-evidence.ts';

const seen = (revision: number, index: number | undefined, term = 5, memberId = 'a') => ({
  revision,
  term,
  memberId,
  raft: index === undefined ? undefined : { revision, index, memberId },
});
const recorded = (observation: ReturnType<typeof seen>) =>
  updateHistoryRecord(undefined, observation, observation);
const known = { record: recorded(seen(1_000, 1_200)), revisions: [1_000, 0] };

test.each([
  ['a lower revision', seen(999, 1_300), 'had already reached 1000'],
  ['a lower term', seen(2_000, undefined, 2), 'raft term 2'],
  ['a revision bump', seen(1e9, 6), 'restored'],
  ['a bump that the raft index has since overtaken', seen(1e9, 50_000), 'restored'],
  ['a restore without a bump that has passed the known revision', seen(1_100, 210), 'restored'],
  ['a restore at exactly the known revision', seen(1_000, 6), 'restored'],
])('%s indicates a different history', (_, observation, reason) => {
  expect(findContradiction(known, observation)).toContain(reason);
});

test.each([
  ['a long gap', seen(1e9, 1e9 + 200)],
  ['an older term from another member', seen(1_000, 1_200, 4, 'b')],
  ['the status of a lagging member', { ...seen(1_100, 0), raft: { revision: 900, index: 950 } }],
  [
    'a member that lags only by entries that create no revision',
    { ...seen(1_000, 0), raft: { revision: 1_000, index: 1_190, memberId: 'b' } },
  ],
  [
    'a lower index from /metrics, which may come from a lagging member',
    { ...seen(1_000, 0), raft: { revision: 1_000, index: 1_190 } },
  ],
  ['a source that hides its raft index', seen(1e9, undefined)],
])('%s does not indicate a different history', (_, observation) => {
  expect(findContradiction(known, observation)).toBeUndefined();
});

test("without a record, the destination's revision reveals a new bump but not an earlier one", () => {
  const bumped = seen(1e9 + 100, 120);
  expect(findContradiction({ record: undefined, revisions: [0, 500] }, bumped)).toContain(
    'restored',
  );
  expect(
    findContradiction({ record: undefined, revisions: [0, 1e9 + 50] }, bumped),
  ).toBeUndefined();
});

test('no two observations of one history contradict each other', async () => {
  // Each entry may or may not create a revision. Successive requests see the log at increasing
  // indexes.
  const log = fc.array(fc.boolean(), { minLength: 1, maxLength: 40 });
  const moments = fc.array(fc.nat(40), { minLength: 5, maxLength: 5 });
  const property = fc.property(fc.nat(1e9), log, moments, (base, writes, unsorted) => {
    const [a = 0, b = 0, c = 0, d = 0, e = 0] = unsorted.toSorted((x, y) => x - y);
    const revisionAt = (index: number) => base + 1 + writes.slice(0, index).filter(Boolean).length;
    const record = updateHistoryRecord(
      undefined,
      seen(revisionAt(a), b),
      seen(revisionAt(c), undefined),
    );
    const revisions = [revisionAt(a), revisionAt(d)];
    expect(findContradiction({ record, revisions }, seen(revisionAt(d), e))).toBeUndefined();
  });
  await fc.assert(property, { seed: 1 });
});
