import type { Entry, Message } from '../../etcd/wire/types.ts';
import type { PlacesRecord, Run } from './log-map.ts';
import type { Progress } from './progress.ts';
import type { PromotionRecord } from './promotion-state.ts';

/** The leader's state that has to be on disk before it takes effect. */
export interface LeaderRecord extends PromotionRecord {
  /** The highest term that we have campaigned in, or led. */
  readonly term: number;
  /** undefined = not known: the members need a database. */
  readonly places: PlacesRecord | undefined;
}

export type LeaderEvent =
  | { readonly kind: 'leading'; readonly term: number }
  /** Another process leads, or a member was on its own for a day. */
  | { readonly kind: 'stepped-down'; readonly term: number }
  /** A majority of the members is connected, and follows somebody else. */
  | { readonly kind: 'led-elsewhere' }
  /** The standby was given away, and real members lead it: our members only vote. */
  | { readonly kind: 'given-away' }
  /** Members have committed entries that are not in our log: all members get a new snapshot. */
  | { readonly kind: 'unknown-history'; readonly member: bigint | undefined }
  | { readonly kind: 'read-index'; readonly member: bigint; readonly context: Uint8Array }
  | { readonly kind: 'proposal'; readonly member: bigint; readonly entries: readonly Entry[] };

/** The shell's work after a step: write `record` and call `recorded`, send `messages`, then call `next`. */
export interface LeaderReady {
  readonly record: LeaderRecord | undefined;
  readonly messages: readonly Message[];
  readonly events: readonly LeaderEvent[];
}

/** Entries to read and send. */
export interface Batch {
  readonly session: number;
  readonly first: number;
  readonly run: Run;
}

export type MemberView = Readonly<Pick<Progress, 'id' | 'state' | 'match' | 'next' | 'committed'>>;
