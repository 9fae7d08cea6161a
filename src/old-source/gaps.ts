import type { RevisionRange, SavedChanges } from '../status/old-source-status.ts';

const MAX_GAPS = 100;

/** Keeps the list sorted and short. Merging may overstate what is missing, but never hides it. */
export function withGap(
  gaps: readonly RevisionRange[],
  gap: RevisionRange,
): readonly RevisionRange[] {
  const last = gaps.at(-1);
  if (last === undefined || (last.to + 1 < gap.from && gaps.length < MAX_GAPS))
    return [...gaps, gap];
  const merged = { from: Math.min(last.from, gap.from), to: Math.max(last.to, gap.to) };
  return withGap(gaps.slice(0, -1), merged);
}

/** Returns the highest revision in a range that was not saved; undefined if all were. */
export function lastUnsaved(
  range: RevisionRange,
  saved: Pick<SavedChanges, 'common_revision' | 'revision' | 'gaps'> | undefined,
): number | undefined {
  const { common_revision = 0, revision = 0, gaps = [] } = saved ?? {};
  return [{ from: 0, to: common_revision }, ...gaps, { from: revision + 1, to: range.to }]
    .map(({ from, to }) => ({ from: Math.max(from, range.from), to: Math.min(to, range.to) }))
    .findLast(({ from, to }) => from <= to)?.to;
}
