import { type Message, MessageType } from '../etcd/wire/types.ts';

/** Time after which an answer counts as lost: longer than any round trip, shorter than what makes an operator look. */
const LOST_AFTER_MS = 3_000;
/**
 * The longer limit while entries or a snapshot come without a pause, since the leader's replies queue behind them. In
 * this time the leader is asked twice for its commit index, and its reply shows that our messages arrive.
 */
const LOST_AFTER_BUSY_MS = 15_000;
const PAUSE_MS = 1_000;

/**
 * Notices that answers sent to a leader do not arrive. A heartbeat carries the lower of
 * what the leader knows to be acknowledged and its commit index (raft.go sendHeartbeat): when it
 * stays below what we acknowledged and the leader committed, the acknowledgement was lost. A leader that
 * hears a rejection goes back, so one that has to be repeated for long was lost as well.
 *
 * From etcd 3.5 on a member does not notice that the stream on which it reads our answers is dead
 * (its dial function overrides the read timeout), so somebody else has to.
 */
export class AckWatch {
  #term = 0;
  #acknowledged = 0;
  #committed = 0;
  #heartbeatCommit = 0;
  #behindSinceMs: number | undefined;
  #arrivingMs = Number.NEGATIVE_INFINITY;
  /** The append that is being rejected, and since when; Infinity once rejections were found to be lost. */
  #rejected: { readonly index: number; sinceMs: number } | undefined;

  /** Part of an append or of a snapshot has come. */
  arriving(nowMs: number): void {
    this.#arrivingMs = nowMs;
  }

  /** A message that is about to be sent; true when rejections are being lost. */
  sent(message: Message, nowMs: number): boolean {
    if (message.type !== MessageType.AppResp) return false;
    this.#admit(message.term);
    if (message.term !== this.#term) return false;
    if (message.reject) return this.#rejection(message.index, nowMs);
    this.#acknowledged = Math.max(this.#acknowledged, message.index);
    this.#rejected = undefined;
    return false;
  }

  /** A message that came from the member; true when acknowledgements to it are being lost. */
  received(message: Message, nowMs: number): boolean {
    if (message.type === MessageType.ReadIndexResp) this.#questionArrived(nowMs);
    if (message.type === MessageType.App) {
      this.#admit(message.term);
      this.#committed = Math.max(this.#committed, message.commit);
      if (message.index < (this.#rejected?.index ?? 0)) this.#rejected = undefined;
      return false;
    }
    if (message.type !== MessageType.Heartbeat || message.term !== this.#term) return false;
    return this.#heartbeat(message.commit, nowMs);
  }

  /**
   * Returns true when a rejection seems lost, but only once until something is acknowledged: a leader also does not go
   * back while it sends a snapshot, or (from 3.6 on) when it is asked for entries that our log has lost.
   */
  #rejection(index: number, nowMs: number): boolean {
    const isTold = this.#rejected?.sinceMs === Number.POSITIVE_INFINITY;
    if (this.#rejected === undefined || (this.#rejected.index !== index && !isTold)) {
      this.#rejected = { index, sinceMs: nowMs };
    }
    if (!this.#isLost(this.#rejected.sinceMs, nowMs)) return false;
    this.#rejected.sinceMs = Number.POSITIVE_INFINITY;
    return true;
  }

  #heartbeat(commit: number, nowMs: number): boolean {
    const isBehind = commit < Math.min(this.#acknowledged, this.#committed);
    const hasMoved = commit > this.#heartbeatCommit;
    this.#heartbeatCommit = commit;
    if (!isBehind) {
      this.#behindSinceMs = undefined;
      return false;
    }
    if (this.#behindSinceMs === undefined || hasMoved) {
      this.#behindSinceMs = nowMs;
      return false;
    }
    if (!this.#isLost(this.#behindSinceMs, nowMs)) return false;
    this.#behindSinceMs = nowMs;
    return true;
  }

  #isLost(sinceMs: number, nowMs: number): boolean {
    const isBusy = nowMs - this.#arrivingMs < PAUSE_MS;
    return nowMs - sinceMs >= (isBusy ? LOST_AFTER_BUSY_MS : LOST_AFTER_MS);
  }

  /** Restarts the clocks: a question of ours has arrived, and our other messages travel the same way. */
  #questionArrived(nowMs: number): void {
    if (this.#behindSinceMs !== undefined) this.#behindSinceMs = nowMs;
    const { sinceMs } = this.#rejected ?? {};
    if (this.#rejected !== undefined && sinceMs !== Number.POSITIVE_INFINITY)
      this.#rejected.sinceMs = nowMs;
  }

  /** A new leader starts to count from nothing. */
  #admit(term: number): void {
    if (term <= this.#term) return;
    this.#term = term;
    this.#acknowledged = 0;
    this.#committed = 0;
    this.#heartbeatCommit = 0;
    this.#behindSinceMs = undefined;
    this.#rejected = undefined;
  }
}
