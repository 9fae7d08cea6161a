import { replyJson } from '../../base/http/reply.ts';
import type { Logger } from '../../base/logger.ts';
import { formatSeconds } from '../../base/util/units.ts';
import type { Route } from '../http/routes.ts';
import { History, type Throughput, type Traffic } from './history.ts';
import type { Status, Verdict } from './status.ts';

const EVERY_MS = 1_000;

/**
 * Samples the status once a second, keeps the last hour for /v1/history, and logs when problems
 * start and end.
 */
export class Recorder {
  readonly #history = new History();
  readonly #log: VerdictLog;
  readonly #status: () => Status;
  readonly #traffic: () => Traffic;
  #timer: NodeJS.Timeout | undefined;

  constructor(status: () => Status, traffic: () => Traffic, logger: Logger) {
    this.#log = new VerdictLog(logger);
    this.#status = status;
    this.#traffic = traffic;
  }

  get throughput(): Throughput {
    return this.#history.throughput;
  }

  get route(): Route {
    return {
      method: 'GET',
      path: '/v1/history',
      access: 'open',
      handle: (request, response) => {
        const { searchParams } = new URL(request.url ?? '', 'http://localhost');
        replyJson(response, this.#history.since(Number(searchParams.get('since')) || 0));
      },
    };
  }

  start(): void {
    this.#timer = setInterval(() => this.#note(), EVERY_MS);
    this.#timer.unref();
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  #note(): void {
    const status = this.#status();
    const { lag } = status;
    this.#log.note(status, Date.now());
    this.#history.note(
      {
        lagEntries: lag.entries,
        lagBytes: lag.bytes,
        lagSeconds: lag.seconds,
        ...this.#traffic(),
      },
      performance.now(),
      Date.now() / 1_000,
    );
  }
}

/** Problems that clear sooner than this, such as the restart of a source member, are not logged. */
const SHORT_MS = 5_000;
/** The interval between "still running" log lines. */
const ALIVE_MS = 3_600_000;

/**
 * Logs when a problem starts and ends, and once an hour that the process is still running. Call
 * `record` with every sample.
 */
export class VerdictLog {
  readonly #logger: Logger;
  /** The start time of the most recently logged problem; undefined while replication is healthy. */
  #told: string | undefined;
  /** The start time of the first problem since replication was last healthy. */
  #beganMs = 0;
  /** The time and confirmed index at the last "still running" line. */
  #alive: { readonly ms: number; readonly confirmed: number } | undefined;

  constructor(logger: Logger) {
    this.#logger = logger;
  }

  note({ verdict, lag, positions: { confirmed } }: Status, nowMs: number): void {
    if (verdict === undefined) return;
    if (verdict.state === 'bad') this.#trouble(verdict, nowMs);
    else if (verdict.state === 'good') this.#calm(verdict, nowMs);
    this.#alive ??= { ms: nowMs, confirmed };
    if (nowMs - this.#alive.ms < ALIVE_MS) return;
    const entries = confirmed - this.#alive.confirmed;
    this.#logger.info({ entries, lag_seconds: lag.seconds }, `still running: ${verdict.text}`);
    this.#alive = { ms: nowMs, confirmed };
  }

  #trouble({ text, since = '', code }: Verdict, nowMs: number): void {
    const sinceMs = Date.parse(since);
    if (since === this.#told || nowMs - sinceMs < SHORT_MS) return;
    if (this.#told === undefined) this.#beganMs = sinceMs;
    this.#told = since;
    this.#logger.warn({ since, ...(code === undefined ? {} : { code }) }, text);
  }

  #calm({ text }: Verdict, nowMs: number): void {
    if (this.#told === undefined) return;
    const seconds = Math.round((nowMs - this.#beganMs) / 1_000);
    this.#logger.info({ seconds }, `recovered after ${formatSeconds(seconds)}: ${text}`);
    this.#told = undefined;
  }
}
