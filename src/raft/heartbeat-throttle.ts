/**
 * An append counts as no longer in flight after this long without data. Longer than a round trip
 * plus queueing.
 */
const QUIET_MS = 300;
/**
 * Maximum time between responses while this node might be a voter. Shorter than etcd's election
 * timeout, within which a leader must hear from its quorum.
 */
const MAX_INTERVAL_MS = 800;
/**
 * etcd allows a learner to be promoted once it has this share of the leader's log
 * (readyPercentThreshold).
 */
const PROMOTABLE_RATIO = 0.9;

/**
 * Decides which heartbeats the learner responds to. While a leader is probing a member, every
 * heartbeat response makes it resend the next append, up to 1 MiB, even if that append is still in
 * flight (raft.go stepLeader, MsgHeartbeatResp). On a link where an append takes longer than the
 * heartbeat interval, the copies pile up and delay everything else. Responses are therefore
 * withheld until the append has arrived and been acknowledged, or until data stops arriving, which
 * means that it was lost and must be resent.
 *
 * This is safe because a learner does not count toward the leader's quorum. A learner that is
 * nearly caught up may have been promoted to voter without knowing it yet, so it still responds
 * once per election timeout.
 */
export class HeartbeatThrottle {
  #inFlightMs = Number.NEGATIVE_INFINITY;
  #respondedMs = Number.NEGATIVE_INFINITY;
  #leaderIndex = 0;

  /**
   * Records that an append is in flight: part of it has arrived, or a response that triggers one
   * has just been sent.
   */
  markAppendInFlight(nowMs: number): void {
    this.#inFlightMs = nowMs;
  }

  /**
   * Records that the responses waiting for an fsync have been sent. After an acknowledgement, the
   * leader sends the remaining entries once, without prompting.
   */
  markResponsesSent(): void {
    this.#inFlightMs = Number.NEGATIVE_INFINITY;
  }

  /** Records a lower bound on the leader's last index. */
  observeLeaderIndex(index: number): void {
    this.#leaderIndex = Math.max(this.#leaderIndex, index);
  }

  /** True if a learner whose log ends at `lastIndex` should respond to a heartbeat now. */
  allow(nowMs: number, lastIndex: number): boolean {
    const isQuiet = nowMs - this.#inFlightMs >= QUIET_MS;
    const mayBeVoter = lastIndex >= PROMOTABLE_RATIO * this.#leaderIndex;
    if (!isQuiet && !(mayBeVoter && nowMs - this.#respondedMs >= MAX_INTERVAL_MS)) return false;
    this.#respondedMs = nowMs;
    // This response makes the leader send the missing entries.
    if (lastIndex < this.#leaderIndex) this.#inFlightMs = nowMs;
    return true;
  }
}
