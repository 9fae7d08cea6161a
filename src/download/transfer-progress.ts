import type { Logger } from '../base/logger.ts';
import { describeBytes, type Progress } from '../server/status/phase.ts';

const LOG_INTERVAL_MS = 5_000;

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
  #done = 0;
  #total = 0;

  /** @param log undefined if the transfer already logs its progress */
  constructor(log?: ProgressLog) {
    this.#log = log;
  }

  get current(): Progress & { readonly step: 'saving' } {
    const seconds = (performance.now() - this.#startedMs) / 1_000;
    return { step: 'saving', index: 0, done: this.#done, total: this.#total, writes: 0, seconds };
  }

  /** Counts uncompressed bytes. A lower count than before means that the transfer has restarted. */
  report(bytes: number, totalBytes: number): void {
    const nowMs = performance.now();
    if (bytes < this.#done) this.#startedMs = nowMs;
    this.#done = bytes;
    this.#total = Math.max(bytes, totalBytes);
    if (this.#log === undefined || nowMs - this.#loggedMs < LOG_INTERVAL_MS) return;
    this.#loggedMs = nowMs;
    const { logger, what } = this.#log;
    logger.info({ bytes, total: this.#total }, `${what}: ${describeBytes(this.current)}`);
  }
}
