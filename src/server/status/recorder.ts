import { queryOf, replyJson } from '../../base/http/reply.ts';
import type { Logger } from '../../base/logger.ts';
import { formatSeconds } from '../../base/util/units.ts';
import type { Verdict } from '../../status/assessment.ts';
import type { Route } from '../http/routes.ts';
import { isLagKnown } from './figures.ts';
import { History, type Throughput, type Traffic } from './history.ts';
import type { AssessedStatus } from './status.ts';

/** Keeps the last hour's samples for /v1/history, and logs when problems start and end. */
export class Recorder {
  readonly #history = new History();
  readonly #log: VerdictLog;

  constructor(logger: Logger) {
    this.#log = new VerdictLog(logger);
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
        replyJson(response, this.#history.since(Number(queryOf(request).get('since')) || 0));
      },
    };
  }

  /** Call once a second. */
  record(status: AssessedStatus, traffic: Traffic): void {
    const { lag } = status;
    this.#log.record(status, Date.now());
    this.#history.record(
      {
        lagEntries: lag.entries,
        lagBytes: lag.bytes,
        lagSeconds: lag.seconds,
        isLagUnknown: !isLagKnown(status),
        ...traffic,
      },
      performance.now(),
      Date.now() / 1_000,
    );
  }
}

/** Problems that clear sooner than this, such as the restart of a source member, are not logged. */
const MIN_PROBLEM_MS = 5_000;
/** The interval between "still running" log lines. */
const HEARTBEAT_MS = 3_600_000;

/**
 * Logs when a problem starts and ends, according to the status's verdict, and once an hour that the
 * process is still running. Call `record` with every sample.
 */
export class VerdictLog {
  readonly #logger: Logger;
  /** The start time of the most recently logged problem; undefined while replication is healthy. */
  #loggedSince: string | undefined;
  /** The start time of the first problem since replication was last healthy. */
  #beganMs = 0;
  /** The time and confirmed index at the last "still running" line. */
  #lastHeartbeat: { readonly ms: number; readonly confirmed: number } | undefined;

  constructor(logger: Logger) {
    this.#logger = logger;
  }

  record({ verdict, lag, positions: { confirmed } }: AssessedStatus, nowMs: number): void {
    if (verdict.state === 'bad') this.#logProblem(verdict, nowMs);
    else if (verdict.state === 'good') this.#logRecovery(verdict, nowMs);
    this.#lastHeartbeat ??= { ms: nowMs, confirmed };
    if (nowMs - this.#lastHeartbeat.ms < HEARTBEAT_MS) return;
    const entries = confirmed - this.#lastHeartbeat.confirmed;
    this.#logger.info({ entries, lag_seconds: lag.seconds }, `still running: ${verdict.text}`);
    this.#lastHeartbeat = { ms: nowMs, confirmed };
  }

  #logProblem({ text, since = '', code }: Verdict, nowMs: number): void {
    const sinceMs = Date.parse(since);
    if (since === this.#loggedSince || nowMs - sinceMs < MIN_PROBLEM_MS) return;
    if (this.#loggedSince === undefined) this.#beganMs = sinceMs;
    this.#loggedSince = since;
    this.#logger.warn({ since, ...(code === undefined ? {} : { code }) }, text);
  }

  #logRecovery({ text }: Verdict, nowMs: number): void {
    if (this.#loggedSince === undefined) return;
    const seconds = Math.round((nowMs - this.#beganMs) / 1_000);
    this.#logger.info({ seconds }, `recovered after ${formatSeconds(seconds)}: ${text}`);
    this.#loggedSince = undefined;
  }
}
