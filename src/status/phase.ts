import { formatBytes, formatCount, formatSeconds } from '../base/util/units.ts';

/**
 * The phases of the process, as reported in /status and the metrics. `seating` means connecting to
 * the source.
 */
export const PHASES = [
  'starting',
  'passive',
  'seating',
  'catching-up',
  'bootstrapping',
  'replicating',
  'stalled',
  'promoting',
  'promoted',
  'rehearsing',
  'draining',
  'stopped',
] as const;

export type Phase = (typeof PHASES)[number];

/**
 * The progress of a bootstrap, which brings the destination to a snapshot of the source. It first
 * loads the snapshot into etcd-syncer's local copy of the data, then writes the differences to the
 * destination. With --source=watch, it reads all source keys before that.
 */
export interface Progress {
  readonly step: 'reading' | 'loading' | 'comparing' | 'saving';
  /** The index of the snapshot. */
  readonly index: number;
  /** Rows read, keys compared, or bytes saved. */
  readonly done: number;
  /** 0 = not known yet. */
  readonly total: number;
  /** Puts and deletes sent so far. */
  readonly writes: number;
  readonly seconds: number;
  /** Present while `done` has stopped growing. No remaining time can be estimated then. */
  readonly stalled?: true;
}

/** Formats the progress of a transfer as "12.0 MiB of 48.0 MiB (25 %), 2.0 MiB/s, 18.0 s left". */
export function describeBytes(progress: Progress): string {
  return describeAmount(progress, formatBytes);
}

/** Formats a count of keys or rows as "1,200 of 4,800 (25 %), 200/s, 18.0 s left". */
export function describeCount(progress: Progress): string {
  return describeAmount(progress, count => formatCount(Math.ceil(count)));
}

/** A total is an estimate: a live cluster's log, for example, grows while it is read. */
function totalOf({ done, total }: Progress): number {
  return total > 0 ? Math.max(done, total) : 0;
}

function describeAmount(progress: Progress, format: (amount: number) => string): string {
  const { done, seconds, stalled } = progress;
  const total = totalOf(progress);
  const rate = seconds > 0 ? done / seconds : 0;
  const share = total > 0 ? ` of ${format(total)} (${Math.floor((100 * done) / total)} %)` : '';
  const parts = [`${format(done)}${share}`];
  if (stalled) return `${parts[0]}, stalled`;
  if (rate > 0) parts.push(`${format(rate)}/s`);
  if (rate > 0 && total > done) parts.push(`${formatSeconds((total - done) / rate)} left`);
  return parts.join(', ');
}
