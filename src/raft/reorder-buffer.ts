import type { Message } from '../etcd/wire/types.ts';

/** Maximum number of buffered appends. The leader allows 512 unacknowledged ones. */
const MAX_HELD = 512;
const MAX_HELD_BYTES = 256 * 1024 * 1024;
/**
 * How long a gap may stay open without progress. 3.7 sends each batch in reverse order, so the gap
 * closes only with the last append, which on a slow link can be minutes after the first.
 */
const HOLD_MS = 150;
/**
 * A longer limit for when part of the next append has arrived. The rest follows on the same stream,
 * but packet loss can delay it.
 */
const PARTIAL_APPEND_MS = 1_000;
/**
 * After this many rejections without effect, the lowest append is dropped and the next one is
 * rejected instead. A leader ignores a rejection at an index that it considers acknowledged.
 */
const MAX_REJECTIONS = 30;

/**
 * Buffers the leader's appends (MsgApp) that reach the learner before their predecessors. Rejecting
 * one immediately would put the leader back into probing and make it resend everything. So they
 * wait for the "gap", the missing entries between the end of the local log and the lowest buffered
 * append, to be filled. Only if the gap stays open is the lowest append rejected.
 */
export class ReorderBuffer {
  /** Sorted by previous index, ascending. */
  readonly #held: { readonly message: Message; readonly bytes: number }[] = [];
  #bytes = 0;
  #deadlineMs = Number.POSITIVE_INFINITY;
  /**
   * True if the latest append became the lowest one. The gap is then shrinking, and the next append
   * may close it.
   */
  #isClosing = false;
  /** How many times the lowest append has been rejected. */
  #rejections = 0;
  /** The previous index of the lowest append, once it has been rejected. */
  #rejectedIndex: number | undefined;

  get size(): number {
    return this.#held.length;
  }

  /**
   * Records that part of an append has arrived. Extends the deadline only if the gap is closing.
   */
  markPartialAppend(nowMs: number): void {
    if (this.#isClosing && this.size > 0) this.#deadlineMs = nowMs + PARTIAL_APPEND_MS;
  }

  /**
   * Buffers an append. When the buffer is full, the highest appends are evicted first, because the
   * gap cannot close without the lowest. Returns false if this append was dropped; the leader will
   * resend it.
   */
  hold(message: Message, nowMs: number): boolean {
    const found = this.#held.findIndex(held => held.message.index >= message.index);
    const at = found < 0 ? this.#held.length : found;
    const next = this.#held[at];
    // A probing leader repeats the append at the same index, longer each time. That must not extend
    // the deadline.
    const duplicate = next?.message.index === message.index ? next : undefined;
    this.#isClosing = at === 0 && duplicate === undefined;
    if (duplicate !== undefined && duplicate.message.entries.length >= message.entries.length)
      return true;
    let bytes = 64;
    for (const entry of message.entries) bytes += entry.data.length + 32;
    const addedBytes = bytes - (duplicate?.bytes ?? 0);
    while (this.#bytes + addedBytes > MAX_HELD_BYTES || (duplicate === undefined && this.#isFull)) {
      const highest = this.#held.length - 1;
      if (highest < at || duplicate !== undefined) return false;
      this.#bytes -= this.#held.pop()?.bytes ?? 0;
    }
    this.#held.splice(at, duplicate === undefined ? 0 : 1, { message, bytes });
    this.#bytes += addedBytes;
    if (this.#isClosing) this.#deadlineMs = nowMs + HOLD_MS;
    return true;
  }

  /**
   * Removes and returns the lowest append if its gap has closed, that is, if its previous index is
   * at most `lastIndex`.
   */
  takeNext(lastIndex: number): Message | undefined {
    const first = this.#held[0];
    if (first === undefined || first.message.index > lastIndex) return undefined;
    this.#removeFirst();
    return first.message;
  }

  /**
   * Returns the lowest append, for the caller to reject, if the gap before it has been open too
   * long. It stays buffered for up to MAX_REJECTIONS, since the missing entries may still arrive.
   */
  nextToReject(nowMs: number): Message | undefined {
    if (nowMs < this.#deadlineMs) return undefined;
    this.#deadlineMs = nowMs + HOLD_MS;
    if (this.#rejections >= MAX_REJECTIONS && this.#held.length > 1) this.#removeFirst();
    this.#rejections += 1;
    this.#rejectedIndex = this.#held[0]?.message.index;
    return this.#held[0]?.message;
  }

  clear(): void {
    this.#held.length = 0;
    this.#rejections = 0;
    this.#bytes = 0;
    this.#rejectedIndex = undefined;
    this.#deadlineMs = Number.POSITIVE_INFINITY;
  }

  /**
   * Restarts the deadline after the log has advanced. If the gap is still open and its append was
   * already rejected, the leader has seen the rejection and is resending from there. That append is
   * dropped, because another rejection would set the leader back again (tracker
   * Progress.MaybeDecrTo accepts any index above Match).
   */
  markProgress(nowMs: number): void {
    if (this.#rejectedIndex !== undefined && this.#held[0]?.message.index === this.#rejectedIndex) {
      this.#removeFirst();
    }
    this.#deadlineMs = this.#held.length === 0 ? Number.POSITIVE_INFINITY : nowMs + HOLD_MS;
  }

  get #isFull(): boolean {
    return this.#held.length >= MAX_HELD;
  }

  #removeFirst(): void {
    this.#bytes -= this.#held.shift()?.bytes ?? 0;
    this.#rejections = 0;
    this.#rejectedIndex = undefined;
    if (this.#held.length === 0) this.#deadlineMs = Number.POSITIVE_INFINITY;
  }
}
