/** Number of rejections of the same previous index that are sent without delay. */
const BURST_REJECTIONS = 3;
const INTERVAL_MS = 1_000;

/**
 * Rate-limits the learner's rejections of appends. From 3.6 on, a leader never backs up below the
 * index that it considers acknowledged. If the local log has lost that entry, append and rejection
 * repeat more than ten thousand times a second. The first few rejections of an index are let
 * through, then one per second, which still lets the leader send a snapshot eventually.
 */
export class RejectThrottle {
  #index = -1;
  #count = 0;
  #lastMs = Number.NEGATIVE_INFINITY;

  /** True if a rejection of `index` may be sent now. */
  allow(index: number, nowMs: number): boolean {
    if (index !== this.#index) {
      this.#index = index;
      this.#count = 0;
    }
    if (this.#count >= BURST_REJECTIONS && nowMs - this.#lastMs < INTERVAL_MS) return false;
    this.#count += 1;
    this.#lastMs = nowMs;
    return true;
  }

  reset(): void {
    this.#index = -1;
    this.#count = 0;
  }
}
