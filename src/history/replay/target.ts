import { SyncerError } from '../../base/errors/errors.ts';
import type { Base } from '../store/layout.ts';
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
 * Returns the newest base at or before a target. A restored source reuses revisions, which then
 * refer to the newest timeline. Only a replay shows whether the timeline reaches the position.
 * Throws HISTORY_RANGE.
 */
export async function locate(timelines: readonly Timeline[], target: Target): Promise<Located> {
  const { kind, at } = target;
  if (kind === 'time') requireTimes(timelines);
  const isBefore = (base: Base): boolean => valueAt(base, kind) <= at;
  const timeline = timelines.findLast(({ start }) => isBefore(start));
  if (timeline === undefined) throw outOfRange(timelines, target);
  const base = timeline.bases.findLast(isBefore) ?? timeline.start;
  if (kind !== 'time') return { timeline, base, position: { kind, at } };

  const { endMs = 0 } = timeline;
  const tolerance = timeline === timelines.at(-1) ? END_TOLERANCE_MS : 0;
  if (at > endMs + tolerance) throw outOfRange(timelines, target, { timeline, at: endMs });
  const marks = await timeline.marks(timeline.start);
  const gap = marks.gapAt(at);
  if (gap !== undefined) {
    const before = (gap.fromMs ?? 0) >= timeline.start.timeMs ? gap.fromMs : undefined;
    const text = `etcd-syncer was disconnected or catching up at ${describe(target)}. It has the writes of that period, but not their times, so choose a revision with \`etcd-syncer history\`. ${nearest(kind, [before, gap.toMs])}`;
    throw new SyncerError('HISTORY_RANGE', text);
  }
  const index = Math.max(base.index, marks.indexAt(at));
  return { timeline, base, position: { kind: 'index', at: index } };
}

export function requireTimes(timelines: readonly Timeline[]): void {
  if (timelines.every(({ endMs }) => endMs !== undefined)) return;
  const text = 'only --history-retention records times: use revisions with this log';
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
  const place = end === undefined ? 'before the start' : next ? 'in a gap' : 'after the end';
  const hasOlder = kind !== 'time' && end !== undefined && end.timeline !== timelines[0];
  const hint = hasOlder ? ' If the source was restored since, name an older --timeline.' : '';
  const text = `${describe(target)} is ${place} of the history. ${nearest(kind, [end?.at, next])}${hint}`;
  return new SyncerError('HISTORY_RANGE', text);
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
