import type { SourceProgress } from '../../../status/source-stats.ts';

/**
 * Compares the commit index that a source reports with the last index received, to tell whether
 * entries are missing and when etcd-syncer was last caught up. Subclasses obtain the reports.
 */
export abstract class ProgressTracker implements SourceProgress {
  readonly #localIndex: () => number;
  readonly #rateDecay: number;
  #index = 0;
  #isMissing = false;
  #reportedMs: number | undefined;
  #caughtUpMs: number | undefined;
  #rate = 0;

  /**
   * @param localIndex returns the last index that is stored locally
   * @param rateDecay the factor by which the peak rate decays with each report
   */
  protected constructor(localIndex: () => number, rateDecay: number) {
    this.#localIndex = localIndex;
    this.#rateDecay = rateDecay;
  }

  get index(): number {
    return this.#index;
  }

  get isMissing(): boolean {
    return this.#isMissing;
  }

  get msSinceCaughtUp(): number | undefined {
    this.#checkCaughtUp();
    return this.#caughtUpMs === undefined ? undefined : performance.now() - this.#caughtUpMs;
  }

  get rate(): number {
    return this.#rate;
  }

  /** Updates the peak rate from the distance to the previous report. Call it before `record`. */
  protected measureRate(index: number, atMs: number): void {
    if (this.#reportedMs === undefined || atMs <= this.#reportedMs) return;
    const rate = (1_000 * Math.max(0, index - this.#index)) / (atMs - this.#reportedMs);
    this.#rate = Math.max(rate, this.#rateDecay * this.#rate);
  }

  /** Records that the source was at `index` at time `atMs`, by performance.now(). */
  protected record(index: number, atMs: number): void {
    this.#checkCaughtUp();
    this.#isMissing = this.#localIndex() < this.#index;
    this.#index = index;
    this.#reportedMs = atMs;
  }

  /** Records, between two reports, that entries up to `index` exist and have not arrived. */
  protected recordMissing(index: number): void {
    this.#index = Math.max(this.#index, index);
    this.#isMissing = true;
  }

  #checkCaughtUp(): void {
    if (this.#localIndex() >= this.#index) this.#caughtUpMs = this.#reportedMs;
  }
}
