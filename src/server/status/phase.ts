/** The phases of the replicator. */
export const PHASES = [
  'starting',
  'standby',
  'seating',
  'catching-up',
  'bootstrapping',
  'replicating',
  'stalled',
  'promoting',
  'promoted',
  'draining',
  'stopped',
] as const;

export type Phase = (typeof PHASES)[number];

/**
 * The progress of a bootstrap or a check. A bootstrap first loads the snapshot into a new state, then brings the
 * destination to it; a watch reads all keys of the source before that.
 */
export interface Progress {
  readonly step:
    | 'reading'
    | 'loading'
    | 'comparing'
    | 'checking'
    | 'checking leases'
    | 'writing'
    | 'saving';
  /** Index of the snapshot. */
  readonly index: number;
  /** Rows read, keys compared, or bytes saved. */
  readonly done: number;
  /** 0 = not known yet. */
  readonly total: number;
  /** Puts and deletes sent so far. */
  readonly writes: number;
  readonly seconds: number;
}

/** "comparing 120000 of 1000000, 12.0 %, 24000/s, 37 s left, 300 writes". */
export function describeProgress({ step, done, total, writes, seconds }: Progress): string {
  const rate = seconds > 0 ? done / seconds : 0;
  const parts = [total > 0 ? `${step} ${done} of ${total}` : `${step} ${done}`];
  if (total > 0) parts.push(`${((100 * done) / total).toFixed(1)} %`);
  if (rate > 0) parts.push(`${Math.round(rate)}/s`);
  if (rate > 0 && total > done) parts.push(`${Math.ceil((total - done) / rate)} s left`);
  if (step === 'comparing' || writes > 0) parts.push(`${writes} writes`);
  return parts.join(', ');
}
