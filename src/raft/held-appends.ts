import type { Message } from '../etcd/wire/types.ts';

/** Appends held at once; the leader's own window is 512 unacknowledged ones. */
const MAX_HELD = 512;
const MAX_HELD_BYTES = 256 * 1024 * 1024;
/**
 * How long a gap may stay open while nothing closes it. 3.7 sends each batch in reverse: the gap closes with its last append,
 * over a slow link minutes after the first.
 */
const HOLD_MS = 150;
/** A gap may stay open for longer once part of the next append is here: the rest follows on its stream, later after a lost packet. */
const REST_MS = 1_000;
/**
 * After so many rejections in vain the lowest append is dropped, and the next one is rejected instead: a leader ignores a
 * rejection at an index that it believes acknowledged.
 */
const MAX_REJECTIONS = 30;

/**
 * Appends that came before their predecessors. Rejecting them at once would throw the leader back
 * to probing and have everything resent, so they wait for the gap to close; only when it stays open
 * is the lowest one rejected.
 */
export class HeldAppends {
  /** Ascending by prev index. */
  readonly #held: { readonly message: Message; readonly bytes: number }[] = [];
  #bytes = 0;
  #deadlineMs = Number.POSITIVE_INFINITY;
  /** The last append that came was the lowest one: the next may close the gap. */
  #isClosing = false;
  /** How often the lowest held append was rejected. */
  #rejections = 0;
  /** The prev index of the lowest one once it was rejected. */
  #rejectedIndex: number | undefined;

  get size(): number {
    return this.#held.length;
  }

  /** Notes that part of an append has come. Extends the deadline, but only if the last append was the lowest one held. */
  arriving(nowMs: number): void {
    if (this.#isClosing && this.size > 0) this.#deadlineMs = nowMs + REST_MS;
  }

  /**
   * Holds a message; false when the bounds are reached (it is dropped: the leader resends). The highest ones go first:
   * without the lowest no gap would ever close.
   */
  hold(message: Message, nowMs: number): boolean {
    const found = this.#held.findIndex(held => held.message.index >= message.index);
    const at = found < 0 ? this.#held.length : found;
    const next = this.#held[at];
    // A probing leader repeats the append at one index, longer each time: that must not restart the gap's clock.
    const same = next?.message.index === message.index ? next : undefined;
    this.#isClosing = at === 0 && same === undefined;
    if (same !== undefined && same.message.entries.length >= message.entries.length) return true;
    let bytes = 64;
    for (const entry of message.entries) bytes += entry.data.length + 32;
    const more = bytes - (same?.bytes ?? 0);
    while (this.#bytes + more > MAX_HELD_BYTES || (same === undefined && this.#isFull)) {
      const highest = this.#held.length - 1;
      if (highest < at || same !== undefined) return false;
      this.#bytes -= this.#held.pop()?.bytes ?? 0;
    }
    this.#held.splice(at, same === undefined ? 0 : 1, { message, bytes });
    this.#bytes += more;
    if (this.#isClosing) this.#deadlineMs = nowMs + HOLD_MS;
    return true;
  }

  /** Takes the lowest one whose gap is closed, i.e. whose prev is at most `lastIndex`. */
  takeNext(lastIndex: number): Message | undefined {
    const first = this.#held[0];
    if (first === undefined || first.message.index > lastIndex) return undefined;
    this.#removeFirst();
    return first.message;
  }

  /**
   * The lowest one when the gap before it has stayed open for too long: the caller rejects it. It stays held, since the
   * missing entries may still come, until MAX_REJECTIONS were in vain.
   */
  toReject(nowMs: number): Message | undefined {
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
   * Progress was made: the clock starts again. If the gap is still open though its append was rejected, the leader
   * has heard of it and sends everything from there: the rejected one goes, since one more rejection would throw
   * the leader back again (tracker Progress.MaybeDecrTo believes any index above Match).
   */
  progressed(nowMs: number): void {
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
