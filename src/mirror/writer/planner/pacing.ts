/** At most eight megabytes in flight. */
const MAX_UNDER_WAY = 16;
/**
 * Batches this far apart almost always stay in order at the server, which handles each request in
 * its own goroutine.
 */
const LEAST_GAP_MS = 4;
const MAX_GAP_MS = 32;
/**
 * The largest gap as a fraction of the round-trip time. A larger one would leave the server idle.
 */
const MAX_GAP_SHARE = 0.6;
/** A widened gap is halved again after this many batches have arrived in order. */
const NARROW_AFTER = 32;
/** Two, so that the server has the next batch ready when it finishes one. */
const LEAST_UNDER_WAY = 2;
/**
 * How long a measured round-trip time is used. After that, one batch is sent alone to measure it
 * again.
 */
const MEASURE_AGAIN_MS = 1_000;

/**
 * Decides when the next batch may be sent while others are in flight. It allows as many as fit into
 * one round trip, a few milliseconds apart: one or two on a fast link, several over a long
 * distance. More would only queue at the server, and without a gap they would overtake each other.
 * The caller supplies the time.
 */
export class Pacing {
  #gapMs = LEAST_GAP_MS;
  #sentMs = Number.NEGATIVE_INFINITY;
  /** Round-trip time of a batch that was sent with nothing in flight, so it excludes queueing. */
  #answerMs = 0;
  #measuredMs = Number.NEGATIVE_INFINITY;
  #inOrder = 0;

  /** Milliseconds until the next batch may be sent; Infinity if a response must arrive first. */
  waitMs(underWay: number, nowMs: number): number {
    if (underWay === 0) return 0;
    if (underWay >= this.#window(nowMs)) return Number.POSITIVE_INFINITY;
    const most = Math.max(LEAST_GAP_MS, MAX_GAP_SHARE * this.#answerMs);
    return Math.max(0, this.#sentMs + Math.min(this.#gapMs, most) - nowMs);
  }

  sent(nowMs: number): void {
    this.#sentMs = nowMs;
  }

  /** @param wasAlone true if nothing else was in flight when the batch was sent */
  answered(tookMs: number, wasAlone: boolean, nowMs: number): void {
    if (wasAlone) {
      this.#answerMs = tookMs;
      this.#measuredMs = nowMs;
    }
    this.#inOrder += 1;
    if (this.#inOrder < NARROW_AFTER) return;
    this.#inOrder = 0;
    this.#gapMs = Math.max(LEAST_GAP_MS, this.#gapMs / 2);
  }

  /** Widens the gap after a batch has overtaken another. */
  overtaken(): void {
    this.#inOrder = 0;
    this.#gapMs = Math.min(MAX_GAP_MS, this.#gapMs * 2);
  }

  #window(nowMs: number): number {
    if (nowMs - this.#measuredMs > MEASURE_AGAIN_MS) return 1;
    const fitting = Math.round(this.#answerMs / this.#gapMs);
    return Math.max(LEAST_UNDER_WAY, Math.min(MAX_UNDER_WAY, fitting));
  }
}
