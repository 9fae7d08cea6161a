import { SyncerError } from '../../base/errors/errors.ts';
import { type Located, locate, requireUnique } from '../replay/target.ts';
import type { Timeline } from '../replay/timeline.ts';
import { ALWAYS, type Interval, type Intervals, overlaps, type Selection } from '../selection.ts';
import type { Base } from '../store/layout.ts';

/** What to read of one timeline. */
export interface SpanPart {
  readonly timeline: Timeline;
  readonly base: Base;
  /** The entries within the selection's times. */
  readonly indexes: Interval;
}

/** From the newest base before the selected writes to the end of their run. Never empty. */
export type Span = readonly SpanPart[];

/**
 * Without revisions and times, the span is the whole history. Throws HISTORY_RANGE if the history
 * lacks the beginning, has a gap in the selection, or does not know which entries a time separates.
 */
export async function findSpan(
  timelines: readonly Timeline[],
  selection: Selection,
): Promise<Span> {
  const { revisions, times = ALWAYS } = selection;
  const [since, until] = await Promise.all(
    [times.from - 1, times.to].map(at =>
      at > 0 && Number.isFinite(at) ? locate(timelines, { kind: 'time', at }) : undefined,
    ),
  );
  const first = revisions ? timelineFor(timelines, revisions) : (since?.timeline ?? timelines[0]);
  const last = until?.timeline ?? (revisions ? first : timelines.at(-1));
  const run = requireOneRun(
    timelines,
    [first, since?.timeline, last].filter(each => each !== undefined),
  );
  const read = run.filter(({ id }) => id >= (first?.id ?? 0));
  if (revisions !== undefined) requireUncompacted(read, selection);
  return read.map((timeline, i) => {
    const from = since === undefined ? 0 : indexIn(timeline, since) + 1;
    const to = until === undefined ? ALWAYS.to : indexIn(timeline, until);
    const isBefore = ({ revision, index }: Base): boolean =>
      i === 0 && (revision < (revisions?.from ?? 0) || index < from);
    const base = timeline.bases.findLast(isBefore) ?? timeline.start;
    return { timeline, base, indexes: { from, to } };
  });
}

/** Returns the unbroken run of timelines that has all of `needed`. Throws HISTORY_RANGE. */
export function requireOneRun(
  timelines: readonly Timeline[],
  needed: readonly Timeline[],
): Timeline[] {
  const run = runsOf(timelines).find(each => needed.every(timeline => each.includes(timeline)));
  if (run !== undefined) return run;
  const text = `the selection spans a gap: undo one timeline at a time with --timeline, the newest first. \`etcd-syncer history\` shows them`;
  throw new SyncerError('HISTORY_RANGE', text, { isAmbiguous: true });
}

/** Returns the first time from which writes can be selected, if `times` begins before the history. */
export async function earliestTime(
  [first]: readonly Timeline[],
  times: Interval | undefined,
): Promise<number | undefined> {
  if (first === undefined || !times?.from || times.from > first.start.timeMs) return undefined;
  const { start } = first;
  // The entries that arrived while catching up may be older than `times`.
  const marks = await first.marks(start, start.timeMs);
  return (marks.gapAt(start.timeMs)?.toMs ?? start.timeMs) + 1;
}

/** Returns the revisions that etcd compacted between one snapshot and the next. */
export function compactedBetween(timelines: readonly Timeline[]): Interval[] {
  return timelines.flatMap(({ rowsUpTo }, i) => {
    const to = timelines[i + 1]?.start.revision ?? 0;
    return rowsUpTo !== undefined && rowsUpTo < to ? { from: rowsUpTo + 1, to } : [];
  });
}

/** True if the selection has all of a compacted range, and its deletes are inferred. */
export function infersDeletesIn(
  { infersDeletes, revisions = ALWAYS }: Selection,
  range: Interval,
): boolean {
  const { parts = [revisions] }: Intervals = revisions;
  return (
    infersDeletes === true && parts.some(({ from, to }) => from <= range.from && range.to <= to)
  );
}

function requireUncompacted(timelines: readonly Timeline[], selection: Selection): void {
  const lost = compactedBetween(timelines).find(
    range => overlaps(selection.revisions ?? ALWAYS, range) && !infersDeletesIn(selection, range),
  );
  if (lost === undefined) return;
  const text = `etcd has compacted revisions ${lost.from} to ${lost.to}. Those before and after them can be undone.`;
  throw new SyncerError('HISTORY_RANGE', text);
}

/** The last entry of a timeline that is not after a moment, which may lie in another. */
function indexIn({ id }: Timeline, { timeline, position }: Located): number {
  if (id === timeline.id) return position.at;
  return id < timeline.id ? ALWAYS.to : 0;
}

/** Groups the timelines that continue each other, or that are successive snapshots of one cluster. */
function runsOf(timelines: readonly Timeline[]): Timeline[][] {
  const runs: Timeline[][] = [];
  for (const [i, timeline] of timelines.entries()) {
    const previous = timelines[i - 1];
    if (previous?.isContinued || previous?.rowsUpTo !== undefined) runs.at(-1)?.push(timeline);
    else runs.push([timeline]);
  }
  return runs;
}

function timelineFor(timelines: readonly Timeline[], { from }: Interval): Timeline {
  const timeline = timelines.findLast(({ start }) => start.revision < from);
  if (timeline !== undefined) {
    requireUnique(timelines, timeline, { kind: 'revision', at: from });
    return timeline;
  }
  const first = Math.min(...timelines.map(({ start }) => start.revision + 1));
  const isCompacted = timelines.some(({ rowsUpTo }) => rowsUpTo !== undefined);
  const text = `revision ${from} is before the start of the history${isCompacted ? ', because etcd has compacted it' : ''}. The first that can be undone is ${first}.`;
  throw new SyncerError('HISTORY_RANGE', text);
}
