import { SyncerError } from '../../base/errors/errors.ts';
import { type Message, MessageType } from '../../etcd/wire/types.ts';

/** Far longer than a leader needs to start a snapshot, or to repeat one that it knows has failed. */
const STALLED_AFTER_MS = 15_000;

/** What the learner knows when the leader has answered a poll for its commit index. */
export interface StallFacts {
  /** True if entries that the leader had committed at the previous poll have not arrived. */
  readonly isMissing: boolean;
  readonly isReceivingSnapshot: boolean;
  /** True if a member has a stream open to the peer port. */
  readonly isServing: boolean;
}

/**
 * Detects a leader that is stuck sending a snapshot on a dead connection. etcd sets no timeout for
 * that. Until its kernel gives up, which can take 15 minutes, the leader sends the learner only
 * heartbeats, and does not compact its log.
 *
 * In any other state, a leader answers a lagging member's heartbeat response with an append or a
 * snapshot (raft.go stepLeader). Their absence therefore shows the stall, even to a process that
 * was started after the transfer. Pure.
 */
export class SnapshotStallDetector {
  #hasResponded = false;
  #isUnfinished = false;
  #quietSinceMs: number | undefined;
  #polledMs = 0;

  /** As of the last poll, unless something has arrived since. */
  get isStalled(): boolean {
    return this.#polledMs - (this.#quietSinceMs ?? this.#polledMs) >= STALLED_AFTER_MS;
  }

  /** True from the start of a transfer until it is complete, or the leader sends something else. */
  get isUnfinished(): boolean {
    return this.#isUnfinished;
  }

  sent(messages: readonly Message[]): void {
    this.#hasResponded ||= messages.some(({ type }) => type === MessageType.HeartbeatResp);
  }

  /** Call when part of an append has arrived, or a snapshot is complete. */
  markProgress(): void {
    this.#isUnfinished = false;
    this.#quietSinceMs = undefined;
  }

  /**
   * Call when the stream of appends has broken, since the leader may have sent some. Also call it
   * after refusing a snapshot, which stays unfinished because the refusal may not reach the leader.
   */
  restartWait(): void {
    this.#quietSinceMs = undefined;
  }

  markTransferStarted(): void {
    this.#isUnfinished = true;
    this.#quietSinceMs = undefined;
  }

  /** Call after each poll that the leader has answered. */
  poll({ isMissing, isReceivingSnapshot, isServing }: StallFacts, nowMs: number): void {
    // A leader that cannot connect at all sends nothing either, but a new learner would not help.
    const couldConnect = isServing || this.#isUnfinished;
    const isQuiet = isMissing && this.#hasResponded && couldConnect && !isReceivingSnapshot;
    this.#hasResponded = false;
    this.#quietSinceMs = isQuiet ? (this.#quietSinceMs ?? nowMs) : undefined;
    this.#polledMs = nowMs;
  }
}

export function snapshotStalled(isReplaced: boolean): SyncerError {
  const remedy = isReplaced
    ? 'replacing the learner, which makes the leader start again'
    : 'restart etcd-syncer with --join and --source-endpoints, or change the leader of the primary';
  const text = `the primary's leader is sending a snapshot on a dead connection; ${remedy}`;
  return new SyncerError('SNAPSHOT_STALLED', text);
}
