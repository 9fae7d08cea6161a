import type { Entry, Message } from '../../etcd/wire/types.ts';
import type { LogMapRecord, Run } from './log-map.ts';
import type { Progress } from './progress.ts';
import type { PendingSkip, PromotionRecord } from './promotion-state.ts';

/*
 * The inputs and outputs of `Leader` (leader.ts), the state machine with which etcd-syncer leads
 * the standby. Real members are the standby's etcd servers; virtual members are played by
 * etcd-syncer.
 */

export interface LeaderOptions {
  /** The virtual member that acts as the leader. */
  readonly id: bigint;
  /** The real members that vote and count towards the commit index, until `setMembers`. */
  readonly members: readonly bigint[];
  /** Further real members, which only receive the log. */
  readonly nonVoters?: readonly bigint[];
  readonly record: LeaderRecord | undefined;
  readonly claim?: Claim | undefined;
  /** Returns true while the members follow this instance's `Takeover`, which they may abandon. */
  readonly holdsTakeover?: (() => boolean) | undefined;
  /** Returns a random number between 0 and 1. */
  readonly random: () => number;
}

/** The leader's persistent state. A change takes effect only once it is on disk. */
export interface LeaderRecord extends PromotionRecord {
  /** The highest term in which etcd-syncer has campaigned or led. */
  readonly term: number;
  /**
   * The log map (log-map.ts), which says what each index of the standby's log holds. `places` is
   * its name on disk. undefined if it is unknown, in which case the members need a snapshot.
   */
  readonly places: LogMapRecord | undefined;
}

/** An entry that etcd-syncer adds to the standby's log between the source's entries. */
export interface InjectedEntry {
  readonly type: number;
  readonly data: Uint8Array;
  /** For the entries that skip revisions during a failover: what is left after their round. */
  readonly remainingSkip?: PendingSkip;
  /** Source entries without effect, in whose place the standby gets this entry. */
  readonly replaces?: SourceRange;
}

/** Consecutive source entries. */
export interface SourceRange {
  readonly first: number;
  readonly last: number;
}

/**
 * Makes a leader take over a cluster that a switchover has fenced. Until `endClaim`, it needs no
 * source, does not wait for the members' election timeout, and never replaces their log.
 */
export interface Claim {
  /** The source entry that corresponds to the end of the members' log. */
  readonly sourceIndex: number;
  /** The first entries of each leadership. */
  readonly entries: readonly InjectedEntry[];
}

export type LeaderEvent =
  | { readonly kind: 'leading'; readonly term: number }
  /**
   * A member has a higher term: another process leads, or the member kept campaigning on its own
   * for about a day.
   */
  | { readonly kind: 'stepped-down'; readonly term: number }
  /** A majority of the members is connected but follows another leader. */
  | { readonly kind: 'led-elsewhere' }
  /** A member of a claimed cluster has entries beyond the claim. The leader stops campaigning. */
  | { readonly kind: 'claim-refused' }
  /** After a promotion, a real member has taken over as leader. The virtual members only vote. */
  | { readonly kind: 'given-away' }
  /**
   * Members have committed entries that are not in the leader's log, so all members get a new
   * snapshot of the source.
   */
  | { readonly kind: 'unknown-history'; readonly member: bigint | undefined }
  | { readonly kind: 'read-index'; readonly member: bigint; readonly context: Uint8Array }
  | { readonly kind: 'proposal'; readonly member: bigint; readonly entries: readonly Entry[] };

/**
 * The output of one step. The caller persists `record` and then calls `recorded`, sends `messages`,
 * and calls `next` for entries to send.
 */
export interface LeaderReady {
  readonly record: LeaderRecord | undefined;
  readonly messages: readonly Message[];
  readonly events: readonly LeaderEvent[];
}

/** Entries to read and send to one member, starting at standby index `first`. */
export interface Batch {
  readonly session: number;
  readonly first: number;
  readonly run: Run;
}

export type MemberView = Readonly<
  Pick<Progress, 'id' | 'isVoter' | 'state' | 'match' | 'next' | 'committed'>
>;
