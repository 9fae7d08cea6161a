import { setTimeout as sleep } from 'node:timers/promises';
import * as z from 'zod';
import type { ErrorLog } from '../../base/errors/error-log.ts';
import { SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import type { Metrics } from '../../base/metrics.ts';
import { aligned } from '../../base/util/pause.ts';
import { NATURAL } from '../../base/util/stored-json.ts';
import { Check, defaultCheckOptions } from '../../check/check.ts';
import { type CheckReport, resultOf, STALE_MESSAGE } from '../../check/report.ts';
import type { Difference } from '../../check/types.ts';
import { destinationCluster, sourceCluster } from '../../clusters/cluster.ts';
import type { RunContext } from '../../config/context.ts';
import type { CheckStatus } from '../../server/status/status.ts';
import { type Evidence, evidenceFile } from '../../storage/data-dir/evidence-file.ts';

/** Number of differences named in the error message. */
const MAX_NAMED = 3;
/**
 * Fraction of the interval to wait before the first check, so that a crash-looping process does not
 * read everything on each start.
 */
const FIRST_DELAY_FRACTION = 0.1;
const MAX_FIRST_DELAY_MS = 600_000;
const POLL_MS = 500;
/** A repair is a series of requests, which has ended once they pause for this long. */
const REPAIR_QUIET_MS = 2_000;
/** Differences may also be repaired by other means, so they are checked again before the interval ends. */
const RECHECK = { minMs: 60_000, durations: 10 };

const STORED_CHECK = z.object({
  last: z.object({
    at: z.iso.datetime(),
    keys: NATURAL,
    differences: NATURAL,
    seconds: z.number(),
  }),
  counts: z.record(z.string(), NATURAL),
  run: NATURAL,
});
export type StoredCheck = z.infer<typeof STORED_CHECK>;

export interface ScheduledCheckOptions {
  readonly intervalSeconds: number;
  /** Returns true once replication has caught up. Checks wait for that. */
  readonly isReplicating: () => boolean;
  /** Runs one comparison. `run` selects its sample, which stays the same while it has differences. */
  readonly compare: (run: number, signal: AbortSignal) => Promise<CheckReport>;
  /** Called by `stop`, after the last comparison has finished. */
  readonly close: () => void;
  readonly evidence: Evidence<StoredCheck>;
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
  #run = 0;
  #repairedMs: number | undefined;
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
        evidence: evidenceFile(config.dataDir.evidence('lastCheck'), STORED_CHECK, logger),
        intervalSeconds: config.checkInterval,
        compare: (run, signal) =>
          new Check({
            ...defaultCheckOptions(config),
            source,
            destination,
            share: config.checkSample / 100,
            seed: run,
            isScheduled: true,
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

  /** Has the differences checked again, including those of a comparison that is running. */
  noteRepair(): void {
    this.#repairedMs = performance.now();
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
    let dueMs = performance.now() + Math.min(intervalMs * FIRST_DELAY_FRACTION, MAX_FIRST_DELAY_MS);
    await this.#restore();
    try {
      for (;;) {
        dueMs = Math.min(dueMs, performance.now() + this.#recheckMs);
        while (!((performance.now() >= dueMs || this.#isRepaired) && isReplicating()))
          await pause(aligned(POLL_MS));
        this.#repairedMs = undefined;
        await this.#checkOnce(signal);
        dueMs = performance.now() + intervalMs;
      }
    } catch (error) {
      if (!signal.aborted) throw error;
    }
  }

  get #recheckMs(): number {
    if (!this.#last?.differences) return Number.POSITIVE_INFINITY;
    return Math.max(RECHECK.minMs, RECHECK.durations * this.#last.seconds * 1_000);
  }

  get #isRepaired(): boolean {
    if (!this.#last?.differences || this.#repairedMs === undefined) return false;
    return performance.now() - this.#repairedMs >= REPAIR_QUIET_MS;
  }

  /** Differences stand until a check no longer finds them. A clean result says nothing about today. */
  async #restore(): Promise<void> {
    const stored = await this.#options.evidence.load();
    if (stored?.last.differences) this.#show(stored);
  }

  #show({ last, counts, run }: StoredCheck): void {
    this.#last = last;
    this.#run = run;
    for (const [kind, count] of Object.entries(counts))
      this.#options.metrics.set('etcd_syncer_check_differences', count, { kind });
  }

  async #checkOnce(signal: AbortSignal): Promise<void> {
    const { compare, metrics, errors } = this.#options;
    try {
      await this.#publish(await compare(this.#run, signal));
    } catch (error) {
      if (signal.aborted) return;
      metrics.add('etcd_syncer_check_failures_total');
      if (this.#last !== undefined) {
        this.#last = { ...this.#last, failed_at: new Date().toISOString() };
      }
      errors.report(toSyncerError(error));
    }
    if (!this.#last?.differences) this.#run += 1;
  }

  /**
   * Publishes the result. Throws CHECK_NO_PAIR if it is inconclusive: every difference may be a
   * change in flight (`unsettled`), or replication has stalled.
   */
  async #publish(report: CheckReport): Promise<void> {
    const { evidence, metrics, errors, logger } = this.#options;
    const { keys, values, leases, total, unsettled, counts, first, seconds } = report;
    // A user that may not list the leases is a supported set-up, so what was skipped is no failure here.
    if (resultOf({ ...report, skipped: [] }) === 'unknown') {
      const names = namesOf(report.firstUnsettled);
      const text = `${unsettled} differences in leases, users or roles may be changes still in flight, such as ${names}`;
      throw new SyncerError('CHECK_NO_PAIR', unsettled > 0 ? text : STALE_MESSAGE);
    }
    const last = { at: new Date().toISOString(), keys, differences: total, seconds };
    const result = { last, counts, run: this.#run };
    if (total > 0 || this.#last?.differences) await evidence.save(result);
    this.#show(result);
    metrics.set('etcd_syncer_check_keys', keys);
    metrics.set('etcd_syncer_check_coverage_ratio', keys === 0 ? 1 : values / keys);
    metrics.set('etcd_syncer_check_last_success_timestamp_seconds', Date.now() / 1_000);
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
