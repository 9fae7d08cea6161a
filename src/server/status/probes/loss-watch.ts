import { errorText } from '../../../base/errors/errors.ts';
import { orAborted } from '../../../base/util/or-aborted.ts';
import { startRepeating, withTimeout } from '../../../base/util/pause.ts';
import { sourceCluster } from '../../../clusters/cluster.ts';
import type { Context } from '../../../config/context.ts';
import type { Config } from '../../../config/options.ts';
import type { Loss } from '../../../promotion/types.ts';
import { hasLearner } from '../figures.ts';
import { situationOf } from '../situation.ts';
import type { Status } from '../status.ts';

const TICK_MS = 500;
const TIMEOUT_MS = 2_000;
const MAX_PROBE_DELAY_MS = 10_000;
/** A process whose samples are this far apart was frozen or suspended. */
const FROZEN_MS = 5_000;
/** Replication that keeps up is confirmed to be caught up every five seconds. */
const BEHIND_SECONDS = 15;

/** What this process has observed, in Unix milliseconds. */
export interface Observed {
  /** Since when it has run without interruption. */
  readonly runningSinceMs: number;
  /** When the source last served clients while the learner heard nothing from it. */
  readonly servedMs: number | undefined;
}

/**
 * Returns why a source that is down now may have taken more than its last moment's writes with it.
 * Returns undefined only if this process saw it stop together with replication. Pure.
 */
export function findLoss(
  status: Status,
  { runningSinceMs, servedMs = 0 }: Observed,
): Loss | undefined {
  const { caught_up_at, source, log_full } = status;
  const caughtUpMs = caught_up_at === undefined ? 0 : Date.parse(caught_up_at);
  const behindSeconds = (source.caught_up_seconds ?? 0) - source.silent_seconds;
  if (log_full) return 'known';
  if (servedMs > caughtUpMs || (hasLearner(status) && behindSeconds > BEHIND_SECONDS))
    return 'cut-off';
  return caughtUpMs < runningSinceMs ? 'unwatched' : undefined;
}

/** What a probe reads from the server. */
export interface ServiceView {
  readonly facts: () => Status;
  readonly currentConfig: () => Promise<Config>;
}

/**
 * Observes how the source is lost. It asks the client ports as soon as heartbeats are overdue, long
 * before the status reports an outage, because a source that is cut off may fail seconds later.
 * Nothing is stored: the source may have come and gone while no process was running.
 */
export class LossWatch {
  readonly #context: Context;
  readonly #service: ServiceView;
  #sampledMs = Date.now();
  #runningSinceMs = this.#sampledMs;
  #servedMs: number | undefined;
  #probeDueMs = 0;

  constructor(context: Context, service: ServiceView) {
    this.#context = context;
    this.#service = service;
  }

  /** See `findLoss`. */
  lossIn(status: Status): Loss | undefined {
    this.sample(Date.now());
    return findLoss(status, { runningSinceMs: this.#runningSinceMs, servedMs: this.#servedMs });
  }

  /** Call it every second. */
  sample(nowMs: number): void {
    if (nowMs - this.#sampledMs > FROZEN_MS) this.#runningSinceMs = nowMs;
    this.#sampledMs = nowMs;
  }

  start(): AsyncDisposable {
    return startRepeating(signal => this.#probeIfSilent(signal), TICK_MS);
  }

  async #probeIfSilent(signal: AbortSignal): Promise<void> {
    const { config, logger } = this.#context;
    const status = this.#service.facts();
    const { cluster_id, silent_seconds } = status.source;
    const isFollowing =
      hasLearner(status) && ['following', 'rehearsing'].includes(situationOf(status));
    if (!isFollowing || cluster_id === '0' || silent_seconds < config.sourceElectionTimeout) {
      this.#probeDueMs = 0;
      return;
    }
    if (performance.now() < this.#probeDueMs || this.lossIn(status) !== undefined) return;
    this.#probeDueMs = performance.now() + Math.min(MAX_PROBE_DELAY_MS, 500 * silent_seconds);
    const askedMs = Date.now();
    try {
      const serving = this.#isServing(BigInt(`0x${cluster_id}`), signal);
      if (await orAborted(serving, signal)) this.#servedMs = askedMs;
    } catch (error) {
      logger.debug({ reason: errorText(error) }, "could not probe the primary's client ports");
    }
  }

  /** One member is no evidence, because it takes a while to notice that its quorum is gone. */
  async #isServing(clusterId: bigint, signal: AbortSignal): Promise<boolean> {
    const source = sourceCluster({ ...this.#context, config: await this.#service.currentConfig() });
    const search = { requiresLeader: true, signal: withTimeout(signal, TIMEOUT_MS) };
    const asked = source.endpoints.map(url => source.revisionAt(url, clusterId, search));
    const answers = await Promise.all(asked);
    return 2 * answers.filter(answer => answer !== undefined).length > answers.length;
  }
}
