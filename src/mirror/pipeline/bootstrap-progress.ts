import type { Logger } from '../../base/logger.ts';
import { TransferProgress } from '../../download/transfer-progress.ts';
import type { Progress } from '../../server/status/fields/phase.ts';
import { describeProgress } from '../../server/status/fields/phase.ts';

const LOG_INTERVAL_MS = 5_000;

/**
 * Tracks the progress of a bootstrap (loading a snapshot and writing it to the destination) for
 * /status, the metrics and the progress bar. Also logs it at a fixed interval, even while the
 * destination is not responding.
 */
export class BootstrapProgress {
  readonly #logger: Logger;
  #current: Progress | undefined;
  #startedMs = 0;
  #transfer = new TransferProgress();
  #timer: NodeJS.Timeout | undefined;

  constructor(logger: Logger) {
    this.#logger = logger;
  }

  /** undefined unless a bootstrap is running. */
  get current(): Progress | undefined {
    const current = this.#current;
    return current && this.#transfer.isStalled ? { ...current, stalled: true } : current;
  }

  /** Starts a step. `total` is 0 if unknown. */
  start(step: Progress['step'], index: number, total: number): void {
    this.#startedMs = performance.now();
    this.#transfer = new TransferProgress();
    this.#current = { step, index, done: 0, total, writes: 0, seconds: 0 };
    this.#timer ??= setInterval(() => this.#log(), LOG_INTERVAL_MS);
  }

  /** @param total the new total, if it has become known */
  report(done: number, writes: number, total = this.#current?.total ?? 0): void {
    if (this.#current !== undefined) {
      this.#transfer.report(done, total);
      this.#current = { ...this.#current, done, total, writes, seconds: this.#seconds() };
    }
  }

  /** Runs work that reports its steps here, and clears the progress when the work ends or fails. */
  async track<T>(work: () => Promise<T>): Promise<T> {
    try {
      return await work();
    } finally {
      clearInterval(this.#timer);
      this.#timer = undefined;
      this.#current = undefined;
    }
  }

  #log(): void {
    this.#current &&= { ...this.#current, seconds: this.#seconds() };
    const { current } = this;
    if (current === undefined) return;
    this.#logger.info({ index: current.index }, `bootstrapping: ${describeProgress(current)}`);
  }

  #seconds(): number {
    return (performance.now() - this.#startedMs) / 1000;
  }
}
