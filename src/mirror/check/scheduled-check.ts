import { setTimeout as sleep } from 'node:timers/promises';
import type { ErrorLog } from '../../base/errors/error-log.ts';
import { SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import type { Metrics } from '../../base/metrics.ts';
import { destinationCluster, sourceCluster } from '../../clusters/cluster.ts';
import type { RunContext } from '../../config/context.ts';
import type { CheckStatus } from '../../server/status/status.ts';
import { Check, defaultCheckOptions } from './check.ts';
import { type CheckReport, resultOf, STALE_MESSAGE } from './report.ts';
import type { Difference } from './types.ts';

/** Number of differences named in the error message. */
const MAX_NAMED = 3;
/**
 * Fraction of the interval to wait before the first check, so that a crash-looping process does not
 * read everything on each start.
 */
const FIRST_DELAY_FRACTION = 0.1;
const MAX_FIRST_DELAY_MS = 600_000;
const POLL_MS = 500;

export interface ScheduledCheckOptions {
  readonly intervalSeconds: number;
  /** Returns true once replication has caught up. Checks wait for that. */
  readonly isReplicating: () => boolean;
  /** Runs one comparison. `run` is the number of earlier ones. */
  readonly compare: (run: number, signal: AbortSignal) => Promise<CheckReport>;
  /** Called by `stop`, after the last comparison has finished. */
  readonly close: () => void;
  readonly metrics: Metrics;
  readonly errors: ErrorLog;
  readonly logger: Logger;
}

interface CheckedPipeline {
  readonly isReplicating: () => boolean;
  readonly confirmedIndex: () => number;
  readonly lagSeconds: () => number;
}

/**
 * Compares the destination with the source every --check-interval while `run` replicates, starting
 * soon after replication does. Differences are reported through metrics and as CHECK_DIFFERENT. A
 * failed check is reported too. Neither stops replication.
 */
export class ScheduledCheck {
  readonly #options: ScheduledCheckOptions;
  readonly #abort = new AbortController();
  readonly #running: Promise<void>;
  #runs = 0;
  #last: CheckStatus | undefined;

  constructor(options: ScheduledCheckOptions) {
    this.#options = options;
    options.metrics.set('etcd_syncer_check_interval_seconds', options.intervalSeconds);
    this.#running = this.#loop();
  }

  /** Returns undefined if --check-interval is not set. */
  static async start(
    context: RunContext,
    options: CheckedPipeline,
  ): Promise<ScheduledCheck | undefined> {
    const { config, logger, metrics, errors } = context;
    if (config.checkInterval === 0) return undefined;
    // Checks have their own clients: a slow read must not make the writer fail over to another endpoint.
    const source = await sourceCluster(context).connect({ usesHttp2: true });
    try {
      const destination = await destinationCluster(context).connect();
      return new ScheduledCheck({
        isReplicating: options.isReplicating,
        metrics,
        errors,
        logger,
        intervalSeconds: config.checkInterval,
        compare: (run, signal) =>
          new Check({
            ...defaultCheckOptions(config),
            source,
            destination,
            share: config.checkSample / 100,
            // A different sample each time.
            seed: run,
            maxRate: config.checkMaxRate,
            maxLoad: config.checkMaxLoad / 100,
            isBehind: async () =>
              config.checkMaxLag > 0 && options.lagSeconds() > config.checkMaxLag,
            limit: MAX_NAMED,
            confirmedIndex: async () => options.confirmedIndex(),
            logger,
            signal,
          }).run(),
        close: () => {
          source.close();
          destination.close();
        },
      });
    } catch (error) {
      source.close();
      throw error;
    }
  }

  /** The result of the last completed check, if there is one. */
  get last(): CheckStatus | undefined {
    return this.#last;
  }

  /** Cancels a running check, and resolves when it has stopped. */
  async stop(): Promise<void> {
    const { metrics, close } = this.#options;
    metrics.set('etcd_syncer_check_interval_seconds', 0);
    this.#abort.abort();
    await this.#running;
    close();
  }

  async #loop(): Promise<void> {
    const { intervalSeconds, isReplicating } = this.#options;
    const { signal } = this.#abort;
    const pause = (delayMs: number): Promise<void> => sleep(delayMs, undefined, { signal });
    const intervalMs = intervalSeconds * 1_000;
    try {
      await pause(Math.min(intervalMs * FIRST_DELAY_FRACTION, MAX_FIRST_DELAY_MS));
      for (;;) {
        while (!isReplicating()) await pause(POLL_MS);
        await this.#checkOnce(signal);
        await pause(intervalMs);
      }
    } catch (error) {
      if (!signal.aborted) throw error;
    }
  }

  async #checkOnce(signal: AbortSignal): Promise<void> {
    const { compare, metrics, errors } = this.#options;
    const run = this.#runs;
    this.#runs += 1;
    try {
      this.#publish(await compare(run, signal));
    } catch (error) {
      if (signal.aborted) return;
      metrics.add('etcd_syncer_check_failures_total');
      if (this.#last !== undefined) {
        this.#last = { ...this.#last, failed_at: new Date().toISOString() };
      }
      errors.report(toSyncerError(error));
    }
  }

  /**
   * Publishes the result. Throws CHECK_NO_PAIR if it is inconclusive: every difference may be a
   * change in flight (`unsettled`), or replication has stalled.
   */
  #publish(report: CheckReport): void {
    const { metrics, errors, logger } = this.#options;
    const { keys, values, leases, total, unsettled, counts, first, seconds } = report;
    if (resultOf(report) === 'unknown') {
      const names = namesOf(report.firstUnsettled);
      const text = `${unsettled} differences in leases, users or roles may be changes still in flight, such as ${names}`;
      throw new SyncerError('CHECK_NO_PAIR', unsettled > 0 ? text : STALE_MESSAGE);
    }
    for (const [kind, count] of Object.entries(counts)) {
      metrics.set('etcd_syncer_check_differences', count, { kind });
    }
    metrics.set('etcd_syncer_check_keys', keys);
    metrics.set('etcd_syncer_check_coverage_ratio', keys === 0 ? 1 : values / keys);
    metrics.set('etcd_syncer_check_last_success_timestamp_seconds', Date.now() / 1_000);
    this.#last = { at: new Date().toISOString(), keys, differences: total, seconds };
    logger.info({ keys, leases, differences: total, unsettled, seconds }, 'checked');
    if (total === 0) return;
    const kinds = Object.entries(counts).filter(([, count]) => count > 0);
    const text = kinds.map(([kind, count]) => `${count} ${kind}`).join(', ');
    errors.report(new SyncerError('CHECK_DIFFERENT', `${text}; for example ${namesOf(first)}`));
  }
}

function namesOf(differences: readonly Difference[]): string {
  return differences.map(({ subject }) => JSON.stringify(subject)).join(', ');
}
