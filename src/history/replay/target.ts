import { SyncerError } from '../../base/errors/errors.ts';
import type { Base } from '../store/layout.ts';
import { CLOCK_WAS_AHEAD, isInFuture, type TimeMarks } from '../store/time-marks.ts';
import type { Timeline } from './timeline.ts';

/* Finds a target in the history, or else says which targets come closest. */

/** A running service marks the time every second, so "now" is always a little beyond its end. */
const END_TOLERANCE_MS = 1_500;

/**
 * A revision stands for the last moment at which the cluster had it, and Infinity for the newest.
 * A time is in Unix milliseconds.
 */
export interface Target {
  readonly kind: 'revision' | 'index' | 'time';
  readonly at: number;
}

export interface Position extends Target {
  readonly kind: 'revision' | 'index';
}

export interface Located {
  readonly timeline: Timeline;
  readonly base: Base;
  readonly position: Position;
}

/**
 * Returns the newest base at or before a target. Only a replay shows whether its timeline reaches
 * the position. Throws HISTORY_RANGE.
 */
export async function locate(timelines: readonly Timeline[], target: Target): Promise<Located> {
  const { kind, at } = target;
  if (kind === 'time') requireTimes(timelines);
  const isBefore = (base: Base): boolean => valueAt(base, kind) <= at;
  const timeline = timelines.findLast(({ start }) => isBefore(start));
  if (timeline === undefined) throw outOfRange(timelines, target);
  const base = timeline.bases.findLast(isBefore) ?? timeline.start;
  if (kind !== 'time') {
    requireUnique(timelines, timeline, { kind, at });
    return { timeline, base, position: { kind, at } };
  }

  const { endMs = 0 } = timeline;
  if (isInFuture(endMs)) throw new SyncerError('HISTORY_RANGE', CLOCK_WAS_AHEAD);
  const tolerance = timeline.endsInGap || timeline.isArchived ? 0 : END_TOLERANCE_MS;
  if (at > endMs + tolerance) throw outOfRange(timelines, target, { timeline, at: endMs });
  const marks = await marksAround(timeline, base, at);
  const gap = marks.gapAt(at);
  if (gap !== undefined) {
    const before = (gap.fromMs ?? 0) >= timeline.start.timeMs ? gap.fromMs : undefined;
    const text = `etcd-syncer was disconnected or catching up at ${describe(target)}. It has the writes of that period, but not their times, so choose a revision with \`etcd-syncer history\`. ${nearest(kind, [before, gap.toMs])}`;
    throw new SyncerError('HISTORY_RANGE', text);
  }
  const index = Math.max(base.index, marks.indexAt(at));
  return { timeline, base, position: { kind: 'index', at: index } };
}

/** Goes back from `base` only as far as a gap at that time does. */
async function marksAround(timeline: Timeline, base: Base, timeMs: number): Promise<TimeMarks> {
  const marks = await timeline.marks(base, timeMs);
  const gap = marks.gapAt(timeMs);
  const earlier = timeline.bases[timeline.bases.indexOf(base) - 1];
  const mayBeginEarlier = gap !== undefined && gap.fromMs === undefined;
  return earlier && mayBeginEarlier ? await marksAround(timeline, earlier, timeMs) : marks;
}

/**
 * Throws HISTORY_RANGE if another timeline may have the same position with other data. A source
 * that was restored or replaced counts its entries from the start, and may reuse revisions.
 */
export function requireUnique(
  timelines: readonly Timeline[],
  chosen: Timeline,
  position: Position,
): void {
  const { kind, at } = position;
  const rival = timelines.find(other => {
    // An archive keeps the start of each later timeline, so none of them had the position.
    if (other.id > chosen.id) return !other.isArchived && other.start.index < chosen.lastIndex;
    const mayHaveIt = other.start[kind] <= at && at <= upperBound(other, kind);
    return other.id < chosen.id && chosen.start.index < other.lastIndex && mayHaveIt;
  });
  if (rival === undefined) return;
  const text = `${describe(position)} is ambiguous, because the primary was restored or replaced between timelines ${rival.id} and ${chosen.id}: choose with --timeline, as \`etcd-syncer history\` shows them`;
  throw new SyncerError('HISTORY_RANGE', text, { isAmbiguous: true });
}

/** Bounds a timeline's last position without a replay: an entry adds at most one revision. */
export function upperBound({ start, bases, lastIndex }: Timeline, kind: Position['kind']): number {
  const newest = bases.at(-1) ?? start;
  return newest[kind] + Math.max(0, lastIndex - newest.index);
}

export function requireTimes(timelines: readonly Timeline[]): void {
  if (timelines.every(({ endMs }) => endMs !== undefined)) return;
  const text = 'only --history-retention records times: use revisions with this input';
  throw new SyncerError('CONFIG_INVALID', text);
}

/** @param end where the last timeline before the target ends, if there is one */
export function outOfRange(
  timelines: readonly Timeline[],
  target: Target,
  end?: { readonly timeline: Timeline; readonly at: number },
): SyncerError {
  const { kind } = target;
  const later = timelines.filter(({ id }) => id > (end?.timeline.id ?? 0));
  const next = later.map(({ start }) => valueAt(start, kind)).sort((a, b) => a - b)[0];
  const beyond = end?.timeline.endsInGap ? 'in a gap' : 'after the end';
  const text = `${describe(target)} is ${end ? beyond : 'before the start'} of the history. ${nearest(kind, [end?.at, next])}`;
  return rangeError(text, end?.timeline);
}

/** For a target beyond the end of a timeline. Names the cause of the gap there, if it is known. */
export function rangeError(text: string, timeline: Timeline | undefined): SyncerError {
  const cause = timeline?.gapError;
  if (cause === undefined) return new SyncerError('HISTORY_RANGE', text);
  return new SyncerError(cause.code, `${cause.message}.\n${text}`, cause.details);
}

function nearest(kind: Target['kind'], values: readonly (number | undefined)[]): string {
  const targets = values.flatMap(at => (at === undefined ? [] : describe({ kind, at })));
  return `The nearest that can be restored: ${targets.join(' and ')}.`;
}

function describe({ kind, at }: Target): string {
  return kind === 'time' ? new Date(at).toISOString() : `${kind} ${at}`;
}

function valueAt(base: Base, kind: Target['kind']): number {
  return kind === 'time' ? base.timeMs : base[kind];
}
