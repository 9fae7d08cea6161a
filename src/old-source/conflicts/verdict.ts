import { digestOf } from '../../history/undo/plan.ts';
import type { ForkBounds } from './fork.ts';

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
  readonly version: number;
}

/** A key as it was at the fork. It is `present` if only its value is unknown. */
export type KeyAtFork = Content | 'absent' | 'present' | 'unknown';

/** What is known about one key that a save would change. */
export interface KeyEvidence {
  /** Only a failback's save shows it. */
  atFork: KeyAtFork;
  /** As the primary has it now. */
  live: Version | undefined;
  /** The last change after the earliest fork that the primary's history shows; 0 if there is none. */
  laterRevision: number;
  /** Why the saved state may be older than the primary's, even if no client has written the key. */
  doubt: string | undefined;
}

/** What is known about the primary's writes in general. */
export interface PrimaryEvidence {
  readonly fork: ForkBounds;
  /** The revisions in which etcd-syncer wrote an untouched key again, for its watchers. */
  readonly rewrites: ReadonlySet<number>;
  /** Why some deletions after the earliest fork are unknown, if they are. */
  readonly blindSpot: string | undefined;
}

export type Verdict =
  { readonly is: 'untouched' | 'written' } | { readonly is: 'unknown'; readonly reason: string };

export function contentOf({ value, lease }: { value: Uint8Array; lease: bigint }): Content {
  return { digest: digestOf(value), length: value.length, lease };
}

export function isSame(one: KeyAtFork | undefined, other: Content | undefined): boolean {
  if (typeof one !== 'object' || other === undefined) return one === other;
  return one.digest === other.digest && one.length === other.length && one.lease === other.lease;
}

/**
 * A value can only show that a key was written, because a client may write the same one again, or
 * change it back. Only a revision proves that a key is untouched, and for a missing key only an
 * unbroken record of the primary's deletions.
 */
export function verdictOf(
  { atFork, live, laterRevision, doubt }: KeyEvidence,
  { fork, rewrites, blindSpot }: PrimaryEvidence,
): Verdict {
  if (laterRevision > fork.latest || hasChanged(atFork, live)) return { is: 'written' };
  if (live === undefined) {
    if (laterRevision > 0) return unknown(`it was deleted in revision ${laterRevision}`);
    if (blindSpot !== undefined) return unknown('a client may have deleted it');
  } else if (live.modRevision > fork.earliest && !rewrites.has(live.modRevision)) {
    // etcd-syncer's own rewrites keep the value, and are not all listed.
    if (live.modRevision > fork.latest && !isSame(atFork, live)) return { is: 'written' };
    return unknown(`a client may have written it in revision ${live.modRevision}`);
  }
  return doubt === undefined ? { is: 'untouched' } : unknown(doubt);
}

function hasChanged(atFork: KeyAtFork, live: Version | undefined): boolean {
  if (atFork === 'unknown') return false;
  if (atFork === 'absent' || live === undefined)
    return (atFork === 'absent') !== (live === undefined);
  return atFork !== 'present' && atFork.digest !== live.digest;
}

function unknown(reason: string): Verdict {
  return { is: 'unknown', reason };
}
