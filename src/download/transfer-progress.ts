import type { Logger } from '../base/logger.ts';
import { describeBytes, type Progress } from '../server/status/fields/phase.ts';

const LOG_INTERVAL_MS = 5_000;
/**
 * A transfer has stalled once it has not advanced for this many of its last intervals, within these
 * bounds. On a slow link, one page of keys takes many seconds.
 */
const STALL = { intervals: 3, minMs: 5_000, maxMs: 30_000 };

interface ProgressLog {
  readonly logger: Logger;
  /** Begins each line. */
  readonly what: string;
}

/** The progress of one snapshot transfer, for the status and the log. */
export class TransferProgress {
  readonly #log: ProgressLog | undefined;
  #startedMs = performance.now();
  #loggedMs = this.#startedMs;
  #advancedMs = this.#startedMs;
  #intervalMs = 0;
  #done = 0;
  #total = 0;

  /** @param log undefined if the transfer already logs its progress */
  constructor(log?: ProgressLog) {
    this.#log = log;
  }

  get current(): Progress & { readonly step: 'saving' } {
    const seconds = (performance.now() - this.#startedMs) / 1_000;
    const counts = { done: this.#done, total: this.#total, writes: 0 };
    return {
      step: 'saving',
      index: 0,
      ...counts,
      seconds,
      ...(this.isStalled && { stalled: true }),
    };
  }

  /** False before the first data and after the last, when there is no remaining time anyway. */
  get isStalled(): boolean {
    if (this.#done === 0 || this.#done === this.#total) return false;
    const { intervals, minMs, maxMs } = STALL;
    const limitMs = Math.min(maxMs, Math.max(minMs, intervals * this.#intervalMs));
    return performance.now() - this.#advancedMs > limitMs;
  }

  /** Counts uncompressed bytes, or keys. A lower count than before means a restart. */
  report(bytes: number, totalBytes: number): void {
    const nowMs = performance.now();
    if (bytes < this.#done) this.#startedMs = nowMs;
    if (bytes !== this.#done) {
      this.#intervalMs = nowMs - this.#advancedMs;
      this.#advancedMs = nowMs;
    }
    this.#done = bytes;
    this.#total = Math.max(bytes, totalBytes);
    if (this.#log === undefined || nowMs - this.#loggedMs < LOG_INTERVAL_MS) return;
    this.#loggedMs = nowMs;
    const { logger, what } = this.#log;
    logger.info({ bytes, total: this.#total }, `${what}: ${describeBytes(this.current)}`);
  }
}
