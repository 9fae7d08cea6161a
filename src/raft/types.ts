import type { Entry, Message } from '../etcd/wire/types.ts';
import type { HardState } from '../storage/log/records.ts';

/**
 * The output of `Learner`, etcd-syncer's raft state machine, after a message or a tick. The caller
 * must, in this order: append `entries`, store `hardState`, send `immediate`. If `needsSync` is
 * set, it must then fsync both and send what `Learner.synced` returns. If the first entry's index
 * is already in the log, the log is truncated from there.
 */
export interface Ready {
  readonly hardState: HardState | undefined;
  readonly entries: readonly Entry[];
  /**
   * Messages that do not depend on an fsync: rejections, and heartbeat responses in an unchanged
   * term.
   */
  readonly immediate: readonly Message[];
  /** True if a response is waiting for an fsync. */
  readonly needsSync: boolean;
  /**
   * The highest index that is both committed and in the local log. Entries up to it may be applied.
   */
  readonly commit: number;
  /**
   * A MsgSnap to install. The caller reports the result with `snapshotInstalled` or
   * `snapshotFailed`.
   */
  readonly install: Message | undefined;
  readonly events: readonly RaftEvent[];
}

/** Events for the operator or for other components. */
export type RaftEvent =
  | { readonly kind: 'leader-changed'; readonly leader: bigint; readonly term: number }
  /**
   * The leader considers more entries acknowledged than the local log has, so the local log has
   * lost entries.
   */
  | { readonly kind: 'lost-log'; readonly acknowledged: number; readonly last: number }
  /** The leader's log contradicts a committed entry, so the source's history was replaced. */
  | { readonly kind: 'diverged'; readonly index: number; readonly commit: number }
  /**
   * The leader appears to be behind the learner: its message reaches only to `leaderIndex`, below
   * the local commit index. Either the message was delayed or the leader has lost entries. The
   * caller finds out which with a ReadIndex.
   */
  | {
      readonly kind: 'behind';
      readonly leaderIndex: number;
      readonly commit: number;
      /**
       * The sender's ID, if its term is older than the local term. The learner does not follow it,
       * so it must be queried directly.
       */
      readonly staleLeader?: bigint;
    }
  | { readonly kind: 'read-index'; readonly context: Uint8Array; readonly index: number }
  | {
      readonly kind: 'vote';
      readonly candidate: bigint;
      readonly term: number;
      readonly granted: boolean;
    }
  | { readonly kind: 'timeout-now-ignored'; readonly from: bigint }
  | { readonly kind: 'malformed'; readonly from: bigint; readonly reason: string };
