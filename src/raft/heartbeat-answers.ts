/** After this long without part of an append, none is on its way. More than a round trip plus queueing. */
const QUIET_MS = 300;
/** Longest time between answers if we may be a voter. Less than etcd's election timeout, in which a leader must hear one. */
const LONGEST_MS = 800;
/** etcd promotes a learner that has so much of the leader's log (readyPercentThreshold). */
const PROMOTABLE = 0.9;

/**
 * Decides which heartbeats a learner answers. A leader that probes a member resends its next append, up to 1 MiB, for
 * each answer (raft.go stepLeader, MsgHeartbeatResp), even while the first copy is on its way. If an append takes longer
 * over the link than the heartbeat interval, the copies pile up in front of all that follows. So no heartbeat is answered
 * until the append is here and acknowledged, or has stopped coming: then it was lost and must be sent again.
 *
 * A learner's answers count for nothing else. One that may have been promoted, and does not know it yet, is still heard in time.
 */
export class HeartbeatAnswers {
  #underWayMs = Number.NEGATIVE_INFINITY;
  #answeredMs = Number.NEGATIVE_INFINITY;
  #leaderIndex = 0;

  /** Notes that an append is on its way: a part of it came, or we have just sent an answer that triggers one. */
  underWay(nowMs: number): void {
    this.#underWayMs = nowMs;
  }

  /** Notes that answers which waited for the disk have gone out. Once acknowledged, a leader sends the rest unasked, once. */
  sent(): void {
    this.#underWayMs = Number.NEGATIVE_INFINITY;
  }

  /** The leader's log reaches so far at least. */
  leaderHas(index: number): void {
    this.#leaderIndex = Math.max(this.#leaderIndex, index);
  }

  /** True when a learner whose log ends at `lastIndex` should answer a heartbeat now. */
  allow(nowMs: number, lastIndex: number): boolean {
    const isQuiet = nowMs - this.#underWayMs >= QUIET_MS;
    const mayVote = lastIndex >= PROMOTABLE * this.#leaderIndex;
    if (!isQuiet && !(mayVote && nowMs - this.#answeredMs >= LONGEST_MS)) return false;
    this.#answeredMs = nowMs;
    // This answer makes the leader send the entries that we lack.
    if (lastIndex < this.#leaderIndex) this.#underWayMs = nowMs;
    return true;
  }
}
