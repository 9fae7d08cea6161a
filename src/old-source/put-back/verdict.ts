import { digestOf } from '../../history/undo/plan.ts';

/* Decides whether the primary's clients have written a key that a save has too. Pure. */

/** Identifies what a key holds, without keeping its value in memory. */
export interface Content {
  readonly digest: number;
  readonly length: number;
  readonly lease: bigint;
}

export interface Version extends Content {
  readonly createRevision: number;
  readonly modRevision: number;
}

/** A key as it was at the fork. It is `present` if only its value is unknown. */
export type KeyAtFork = Content | 'absent' | 'present' | 'unknown';

/** What is known about one key that a save would change. */
export interface Evidence {
  atFork: KeyAtFork;
  /** As the primary has it now. */
  live: Version | undefined;
  /** The last change after the fork that the primary's history shows; 0 if there is none. */
  laterRevision: number;
}

export type Verdict = 'untouched' | 'written' | 'unknown';

export function contentOf({ value, lease }: { value: Uint8Array; lease: bigint }): Content {
  return { digest: digestOf(value), length: value.length, lease };
}

export function isSame(one: KeyAtFork | undefined, other: Content | undefined): boolean {
  if (typeof one !== 'object' || other === undefined) return one === other;
  return one.digest === other.digest && one.length === other.length && one.lease === other.lease;
}

/** False if the primary's version of the key is from before the fork. */
export function mayHaveChanged({ live }: Evidence, forkRevision: number | undefined): boolean {
  return live === undefined || live.modRevision > (forkRevision ?? 0);
}

/**
 * A key that was only written again with its value counts as untouched, because a mirror's promotion
 * and a replica's failback do that too.
 *
 * @param forkRevision the primary's last revision before its clients wrote, if that is known
 */
export function verdictOf(
  { atFork, live, laterRevision }: Evidence,
  forkRevision: number | undefined,
): Verdict {
  if (laterRevision > 0) return 'written';
  if (live === undefined) {
    if (atFork === 'unknown') return 'unknown';
    return atFork === 'absent' ? 'untouched' : 'written';
  }
  if (live.modRevision <= (forkRevision ?? 0) || isSame(atFork, live)) return 'untouched';
  const isComparable =
    forkRevision !== undefined || atFork === 'absent' || typeof atFork === 'object';
  return isComparable ? 'written' : 'unknown';
}
