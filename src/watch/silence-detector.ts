import { backoffMs } from '../base/util/backoff.ts';

/** A stream that is behind the source and receives nothing for this long is reopened. The wait doubles each time. */
const TIMEOUT = { firstMs: 10_000, maxMs: 160_000 };
/** Events that are in flight get this long to arrive before their range is read. */
const READ_AFTER_MS = 200;
/** Reads of a range take at most 1/READ_SHARE of the time, to limit the load on the source. */
const READ_SHARE = 10;

/** `read` = read the range to find out whether it has changed; `reopen` = the stream is broken. */
export type SilenceAction = 'wait' | 'read' | 'reopen';

/**
 * Decides what to do about a watch that is behind the source and receives nothing. A member answers a progress request
 * even when no key has changed, so its silence means a broken stream. A proxy does not, so the range has to be read to
 * tell a quiet range from a broken stream. Pure.
 */
export class SilenceDetector {
  #lastBytes: number | undefined;
  #silentSinceMs = 0;
  #reopens = 0;
  #readStartedMs: number | undefined;
  #nextReadMs = 0;
  /** A read has shown that the range has changed, so the stream should deliver events. */
  #isChanged = false;

  /**
   * Returns the action to take now.
   *
   * @param bytes received on the stream; undefined = nothing is expected from it at the moment
   * @param answersProgress false when progress requests are known to go unanswered
   */
  next(bytes: number | undefined, answersProgress: boolean, nowMs: number): SilenceAction {
    if (bytes === undefined || bytes !== this.#lastBytes) {
      this.#lastBytes = bytes;
      this.#silentSinceMs = nowMs;
      this.#isChanged = false;
      return 'wait';
    }
    if (this.#readStartedMs !== undefined) return 'wait';
    const silentMs = nowMs - this.#silentSinceMs;
    // When reopening has not helped, the stream may go through a proxy that was not recognized.
    const needsRead = !answersProgress || this.#reopens > 0;
    if (needsRead && !this.#isChanged) {
      if (silentMs < READ_AFTER_MS || nowMs < this.#nextReadMs) return 'wait';
      this.#readStartedMs = nowMs;
      return 'read';
    }
    if (silentMs < backoffMs(this.#reopens + 1, TIMEOUT)) return 'wait';
    this.#reopens += 1;
    this.#lastBytes = undefined;
    return 'reopen';
  }

  /** Records the result of the read that `next` asked for. */
  readFinished(isChanged: boolean, nowMs: number): void {
    this.#nextReadMs = nowMs + (READ_SHARE - 1) * (nowMs - (this.#readStartedMs ?? nowMs));
    this.#readStartedMs = undefined;
    this.#isChanged = isChanged;
    if (!isChanged) this.#silentSinceMs = nowMs;
  }

  /** Records that the stream has delivered events or progress, so it works. */
  delivered(): void {
    this.#reopens = 0;
  }

  /** Lifts the rate limit on reads once, for a waiting promotion. */
  allowImmediateRead(): void {
    this.#nextReadMs = 0;
  }
}
