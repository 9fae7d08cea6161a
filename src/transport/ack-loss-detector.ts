import { type Message, MessageType } from '../etcd/wire/types.ts';

/**
 * A response counts as lost after this long: longer than any round trip, but before an operator
 * would notice.
 */
const LOST_AFTER_MS = 3_000;
/**
 * A longer limit for when entries or a snapshot are arriving continuously, since the leader's
 * messages queue behind them. The learner sends two of its periodic ReadIndex requests in this
 * time, and a reply to either shows that its messages are getting through.
 */
const LOST_AFTER_BUSY_MS = 15_000;
const BUSY_WINDOW_MS = 1_000;
const HEARTBEAT_WINDOW_MS = 1_000;

/**
 * Detects that the learner's responses are not reaching the source's leader, so that `Peer` can
 * close the dead stream and fall back to POST. From etcd 3.5 on, a member does not notice when the
 * stream that it reads responses from is dead (its dial function overrides the read timeout).
 *
 * A heartbeat carries the lower of the leader's commit index and the index that it has seen
 * acknowledged (raft.go sendHeartbeat). If that stays below an index that is both acknowledged and
 * committed, the acknowledgement was lost. Likewise, a leader backs up when it receives a
 * rejection, so a rejection that keeps being repeated was lost. An idle leader needs no
 * acknowledgements, so the only sign then is that it sends heartbeats but answers no ReadIndex.
 */
export class AckLossDetector {
  #term = 0;
  #acknowledged = 0;
  #committed = 0;
  #heartbeatCommit = 0;
  #heartbeatMs = Number.NEGATIVE_INFINITY;
  #behindSinceMs: number | undefined;
  /** When the oldest unanswered ReadIndex request was sent. */
  #askedMs: number | undefined;
  #arrivingMs = Number.NEGATIVE_INFINITY;
  /**
   * The append that is being rejected, and since when. `sinceMs` is Infinity once the loss has been
   * reported.
   */
  #rejected: { readonly index: number; sinceMs: number } | undefined;

  /** Records that part of an append or snapshot has arrived. */
  markDataArriving(nowMs: number): void {
    this.#arrivingMs = nowMs;
  }

  /** Records an outgoing message. Returns true if rejections or requests are being lost. */
  sent(message: Message, nowMs: number): boolean {
    if (message.type === MessageType.ReadIndex) return this.#checkRequest(nowMs);
    if (message.type !== MessageType.AppResp) return false;
    this.#observeTerm(message.term);
    if (message.term !== this.#term) return false;
    if (message.reject) return this.#checkRejection(message.index, nowMs);
    this.#acknowledged = Math.max(this.#acknowledged, message.index);
    this.#rejected = undefined;
    return false;
  }

  /** Records a message from the member. Returns true if acknowledgements are being lost. */
  received(message: Message, nowMs: number): boolean {
    if (message.type === MessageType.ReadIndexResp) this.#onReadIndexResponse(nowMs);
    if (message.type === MessageType.App) {
      this.#observeTerm(message.term);
      this.#committed = Math.max(this.#committed, message.commit);
      if (message.index < (this.#rejected?.index ?? 0)) this.#rejected = undefined;
      return false;
    }
    if (message.type !== MessageType.Heartbeat) return false;
    this.#heartbeatMs = nowMs;
    if (message.term !== this.#term) return false;
    return this.#checkHeartbeat(message.commit, nowMs);
  }

  /**
   * Returns true if a rejection appears to be lost. Does so only once until the next
   * acknowledgement, because this can be a false alarm: a leader also fails to back up while it is
   * sending a snapshot, or (from 3.6 on) when the local log has lost acknowledged entries.
   */
  #checkRejection(index: number, nowMs: number): boolean {
    const isReported = this.#rejected?.sinceMs === Number.POSITIVE_INFINITY;
    if (this.#rejected === undefined || (this.#rejected.index !== index && !isReported)) {
      this.#rejected = { index, sinceMs: nowMs };
    }
    if (!this.#isLost(this.#rejected.sinceMs, nowMs)) return false;
    this.#rejected.sinceMs = Number.POSITIVE_INFINITY;
    return true;
  }

  #checkRequest(nowMs: number): boolean {
    this.#askedMs ??= nowMs;
    if (!this.#isLost(this.#askedMs, nowMs)) return false;
    this.#askedMs = nowMs;
    return nowMs - this.#heartbeatMs < HEARTBEAT_WINDOW_MS;
  }

  #checkHeartbeat(commit: number, nowMs: number): boolean {
    const isBehind = commit < Math.min(this.#acknowledged, this.#committed);
    const hasAdvanced = commit > this.#heartbeatCommit;
    this.#heartbeatCommit = commit;
    if (!isBehind) {
      this.#behindSinceMs = undefined;
      return false;
    }
    if (this.#behindSinceMs === undefined || hasAdvanced) {
      this.#behindSinceMs = nowMs;
      return false;
    }
    if (!this.#isLost(this.#behindSinceMs, nowMs)) return false;
    this.#behindSinceMs = nowMs;
    return true;
  }

  #isLost(sinceMs: number, nowMs: number): boolean {
    const isBusy = nowMs - this.#arrivingMs < BUSY_WINDOW_MS;
    return nowMs - sinceMs >= (isBusy ? LOST_AFTER_BUSY_MS : LOST_AFTER_MS);
  }

  /**
   * Restarts the timers. The reply proves that the leader received a ReadIndex request, which
   * travels the same path as the acknowledgements.
   */
  #onReadIndexResponse(nowMs: number): void {
    this.#askedMs = undefined;
    if (this.#behindSinceMs !== undefined) this.#behindSinceMs = nowMs;
    const { sinceMs } = this.#rejected ?? {};
    if (this.#rejected !== undefined && sinceMs !== Number.POSITIVE_INFINITY)
      this.#rejected.sinceMs = nowMs;
  }

  /** Resets the state in a new term, because a new leader starts with nothing acknowledged. */
  #observeTerm(term: number): void {
    if (term <= this.#term) return;
    this.#term = term;
    this.#askedMs = undefined;
    this.#acknowledged = 0;
    this.#committed = 0;
    this.#heartbeatCommit = 0;
    this.#behindSinceMs = undefined;
    this.#rejected = undefined;
  }
}
