/** With batches of 512 KiB, this keeps about 8 MiB in flight at most. */
const MAX_IN_FLIGHT = 16;
/**
 * Batches this far apart almost always stay in order at the server, which handles each request in
 * its own goroutine.
 */
const MIN_GAP_MS = 4;
const MAX_GAP_MS = 32;
/** The largest gap as a fraction of the response time. A larger one would leave the server idle. */
const MAX_GAP_FRACTION = 0.6;
/** A widened gap is halved again after this many batches have arrived in order. */
const NARROW_AFTER = 32;
/** Two, so that the server has the next batch ready when it finishes one. */
const MIN_IN_FLIGHT = 2;
/**
 * How long a measured round-trip time is used. After that, one batch is sent alone to measure it
 * again.
 */
const REMEASURE_MS = 1_000;
/** The response time of a batch up to this size is the round trip, not the server's work. */
export const MAX_PROBE_OPS = 64;

/** A committed batch. */
interface Sample {
  readonly tookMs: number;
  readonly ops: number;
  /** True if nothing else was in flight when the batch was sent, so it was not queued. */
  readonly wasAlone: boolean;
}

/**
 * Decides when the next batch may be sent to the destination while others are in flight. It allows
 * as many as fit into one round trip, a few milliseconds apart: one or two on a fast link, several
 * over a long distance. More would only queue at the server. Without a gap they would overtake each
 * other, and a batch that arrives out of order is refused and must be resent. The caller supplies
 * the time.
 */
export class Pacing {
  #gapMs = MIN_GAP_MS;
  #sentMs = Number.NEGATIVE_INFINITY;
  /** Response time of the last batch that was sent alone, whatever its size. */
  #responseMs = 0;
  #roundTripMs = 0;
  #measuredMs = Number.NEGATIVE_INFINITY;
  #inOrder = 0;

  /** Milliseconds until the next batch may be sent; Infinity if a response must arrive first. */
  waitMs(inFlight: number, nowMs: number): number {
    if (inFlight === 0) return 0;
    if (inFlight >= this.#window(nowMs)) return Number.POSITIVE_INFINITY;
    const maxGapMs = Math.max(MIN_GAP_MS, MAX_GAP_FRACTION * this.#responseMs);
    return Math.max(0, this.#sentMs + Math.min(this.#gapMs, maxGapMs) - nowMs);
  }

  /**
   * True if the next batch will measure the round trip, and so should have at most MAX_PROBE_OPS
   * operations. A larger one makes the destination seem further away than it is.
   */
  isProbeDue(nowMs: number): boolean {
    return nowMs - this.#measuredMs > REMEASURE_MS;
  }

  onSent(nowMs: number): void {
    this.#sentMs = nowMs;
  }

  onCommitted({ tookMs, ops, wasAlone }: Sample, nowMs: number): void {
    if (wasAlone) this.#responseMs = tookMs;
    if (wasAlone && (ops <= MAX_PROBE_OPS || this.isProbeDue(nowMs))) {
      this.#roundTripMs = tookMs;
      this.#measuredMs = nowMs;
    }
    this.#inOrder += 1;
    if (this.#inOrder < NARROW_AFTER) return;
    this.#inOrder = 0;
    this.#gapMs = Math.max(MIN_GAP_MS, this.#gapMs / 2);
  }

  /** Widens the gap after a batch has overtaken another. */
  onOvertaken(): void {
    this.#inOrder = 0;
    this.#gapMs = Math.min(MAX_GAP_MS, this.#gapMs * 2);
  }

  #window(nowMs: number): number {
    if (this.isProbeDue(nowMs)) return 1;
    // One batch is being applied, and the rest are on their way.
    const fitting = 1 + Math.round(this.#roundTripMs / this.#gapMs);
    return Math.max(MIN_IN_FLIGHT, Math.min(MAX_IN_FLIGHT, fitting));
  }
}
