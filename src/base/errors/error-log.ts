import type { Logger } from '../logger.ts';
import type { Metrics } from '../metrics.ts';
import type { SyncerError } from './errors.ts';

const KEPT = 20;

/** An error as /status shows it. */
export interface NotedError {
  readonly at: string;
  readonly code: string;
  readonly message: string;
}

/** Records recent errors for /status, and counts all errors by code in the metrics. */
export class ErrorLog {
  readonly #logger: Logger;
  readonly #metrics: Metrics;
  readonly #recent: NotedError[] = [];

  constructor(logger: Logger, metrics: Metrics) {
    this.#logger = logger;
    this.#metrics = metrics;
  }

  get recent(): readonly NotedError[] {
    return this.#recent;
  }

  /** Records an error without logging it. A repeated error replaces its earlier occurrence. */
  note(error: SyncerError): SyncerError {
    const { code, message } = error;
    this.#metrics.add('etcd_syncer_errors_total', 1, { code });
    const before = this.#recent.findIndex(last => last.code === code && last.message === message);
    if (before >= 0) this.#recent.splice(before, 1);
    this.#recent.push({ at: new Date().toISOString(), code, message });
    if (this.#recent.length > KEPT) this.#recent.shift();
    return error;
  }

  /** Records and logs an error that does not stop the process. */
  report(error: SyncerError): void {
    this.note(error);
    this.#logger.error({ code: error.code, ...error.details }, error.message);
  }
}
