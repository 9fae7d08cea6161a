import type { ErrorLog } from '../../../base/errors/error-log.ts';
import type { Logger } from '../../../base/logger.ts';
import { startTicking } from '../../../base/util/pause.ts';
import { type Stall, StallDetector, type StallSample, stallError } from './stall.ts';

const SAMPLE_MS = 1_000;

/** Samples the progress of replication, and logs when a stall begins and ends. */
export class StallMonitor {
  readonly #detector = new StallDetector();
  readonly #sample: () => StallSample;
  readonly #errors: ErrorLog;
  readonly #logger: Logger;

  constructor(sample: () => StallSample, errors: ErrorLog, logger: Logger) {
    this.#sample = sample;
    this.#errors = errors;
    this.#logger = logger;
  }

  get stall(): Stall | undefined {
    return this.#detector.stall;
  }

  /** Samples until the signal is aborted. */
  start(signal: AbortSignal): void {
    const ticker = startTicking(() => this.#check(), SAMPLE_MS);
    signal.addEventListener('abort', ticker.stop);
  }

  #check(): void {
    const before = this.stall;
    this.#detector.sample(this.#sample(), performance.now());
    const { stall } = this;
    if (before === undefined && stall !== undefined) {
      const sinceMs = Date.now() - 1_000 * stall.seconds - SAMPLE_MS;
      const cause = this.#errors.recent.findLast(({ at }) => Date.parse(at) >= sinceMs);
      this.#errors.report(stallError(stall, cause));
    } else if (before !== undefined && stall === undefined) {
      this.#logger.info({ seconds: before.seconds }, 'replication is making progress again');
    }
  }
}
