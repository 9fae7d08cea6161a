import type { Logger } from '../logger.ts';
import type { Metrics } from '../metrics.ts';
import type { NextStep } from '../model/next-step.ts';
import { Condition } from '../util/condition.ts';
import type { SyncerError } from './errors.ts';

const MAX_RECENT = 20;

/** An error as /status shows it. */
export interface RecordedError {
  readonly at: string;
  readonly code: string;
  readonly message: string;
  /** Present if the error knows more than its code's advice. */
  readonly next_step?: NextStep;
}

/** Records recent errors for /status, and counts all errors by code in the metrics. */
export class ErrorLog {
  readonly #logger: Logger;
  readonly #metrics: Metrics;
  readonly #recent: RecordedError[] = [];
  readonly #recorded = new Condition();

  constructor(logger: Logger, metrics: Metrics) {
    this.#logger = logger;
    this.#metrics = metrics;
  }

  get recent(): readonly RecordedError[] {
    return this.#recent;
  }

  /** Records an error without logging it. A repeated error replaces its earlier occurrence. */
  record(error: SyncerError): SyncerError {
    const { code, message, next } = error;
    this.#metrics.add('etcd_syncer_errors_total', 1, { code });
    const existingIndex = this.#recent.findIndex(
      entry => entry.code === code && entry.message === message,
    );
    if (existingIndex >= 0) this.#recent.splice(existingIndex, 1);
    this.#recent.push({
      at: new Date().toISOString(),
      code,
      message,
      ...(next && { next_step: next }),
    });
    if (this.#recent.length > MAX_RECENT) this.#recent.shift();
    this.#recorded.notify();
    return error;
  }

  /** Resolves with true once an error with this code is recorded, or with false at the timeout. */
  recurs(code: string, timeoutMs: number): Promise<boolean> {
    const before = new Set(this.#recent);
    const hasRecurred = () => this.#recent.some(each => each.code === code && !before.has(each));
    return this.#recorded.until(hasRecurred, { timeoutMs });
  }

  /** Records and logs an error that does not stop the process. */
  report(error: SyncerError): void {
    this.record(error);
    this.#logger.error({ code: error.code, ...error.details }, error.message);
  }
}
