import { existsSync } from 'node:fs';
import { isAboutSource } from '../base/errors/error-codes.ts';
import { errorText, type SyncerError } from '../base/errors/errors.ts';
import { backoffMs } from '../base/util/backoff.ts';
import { withTimeout } from '../base/util/pause.ts';
import type { Checkpoint } from '../checkpoint/types.ts';
import type { ModeContext } from '../server/mode.ts';
import { State } from '../storage/state/state.ts';
import { LeaseHold } from './guards/lease-hold.ts';

/** Exponential back-off between attempts, similar to a supervisor's. */
const BACKOFF = { firstMs: 10_000, maxMs: 300_000 };

interface SourceFailuresOptions {
  /** Returns true if a promotion is waiting for replication to start again. */
  readonly isPromotionWaiting: () => boolean;
  /** Called when the process stays up without replicating. */
  readonly onWaiting: () => void;
}

/**
 * Keeps leased keys at the destination from expiring after a source error has stopped replication.
 * Their owners still talk to the source, so only etcd-syncer renews those leases.
 *
 * Normally the process renews the leases and exits, so each restart by a supervisor renews them
 * again. With a ZooKeeper source, the leased keys are a service registry that clients already read
 * at the destination. It must not depend on a supervisor, so the process stays up for as long as
 * there are leased keys.
 */
export class SourceFailures {
  readonly #context: ModeContext;
  readonly #options: SourceFailuresOptions;
  #failures = 0;
  #resumedMs = 0;

  constructor(context: ModeContext, options: SourceFailuresOptions) {
    this.#context = context;
    this.#options = options;
  }

  /**
   * Returns true if replication should start again, and false if the process should exit with the
   * failure. The caller must hold the data directory's lock, and must have closed the state.
   * Rejects if the process is asked to stop while it waits.
   */
  async handle(failure: SyncerError): Promise<boolean> {
    const { config, errors, logger, signal } = this.#context;
    // SEAT_LEFT means that an operator removed the learner with `leave`, so replication has ended
    // on purpose.
    if (signal.aborted || !isAboutSource(failure.code) || failure.code === 'SEAT_LEFT')
      return false;
    const hold = await this.#readLeases();
    if (hold === undefined) return false;
    if (config.source !== 'zookeeper' || !hold.protectsKeys) {
      await hold.renewOnce(signal);
      return false;
    }
    this.#options.onWaiting();
    errors.report(failure);
    logger.warn('replication has stopped; staying up to renew the leases of the sessions');
    const mayResume = await this.#wait(hold, failure.code === 'SOURCE_HISTORY_DIVERGED');
    signal.throwIfAborted();
    this.#resumedMs = performance.now();
    return mayResume;
  }

  /**
   * Renews the leases until an operator requests a promotion or a resync. Also returns when it is
   * time to try the source again, unless its history has diverged, which only an operator can
   * resolve.
   */
  async #wait(hold: LeaseHold, isDiverged: boolean): Promise<boolean> {
    const { config, signal } = this.#context;
    const { isPromotionWaiting } = this.#options;
    // `resync`, which an operator runs after a restore of the source, gives the checkpoint a new
    // `history`, or a `successor` if the cluster ID has changed.
    const history = (await config.dataDir.history.read()) ?? 0;
    const shouldStopWaiting = (checkpoint: Checkpoint): boolean => {
      const isResynced =
        (checkpoint.history ?? 0) !== history || checkpoint.successor !== undefined;
      // Under --ha, a divergence recorded in the checkpoint halts the election. Stop waiting here,
      // and wait with the other instances instead.
      const isHalted = config.ha && isDiverged && checkpoint.diverged !== undefined;
      return isResynced || isHalted || isPromotionWaiting();
    };
    // Under --ha, the instance must rejoin the others even if the divergence could not be recorded.
    const until = isDiverged && !config.ha ? signal : withTimeout(signal, this.#nextDelayMs());
    return await hold.keepUntil(until, shouldStopWaiting);
  }

  #nextDelayMs(): number {
    if (performance.now() - this.#resumedMs > BACKOFF.maxMs) this.#failures = 0;
    this.#failures += 1;
    return backoffMs(this.#failures, BACKOFF);
  }

  /** Returns undefined if the data directory has no readable state. */
  async #readLeases(): Promise<LeaseHold | undefined> {
    const { config, environment, logger } = this.#context;
    try {
      const clusterId = await config.dataDir.clusterId();
      if (clusterId === undefined || !existsSync(config.dataDir.state)) return undefined;
      const state = await State.open(config.dataDir.state, clusterId);
      try {
        return new LeaseHold({ config, environment, logger, clusterId }, state.confirmedReader);
      } finally {
        await state.close();
      }
    } catch (error) {
      logger.warn(
        { reason: errorText(error) },
        'could not read the leases from the data directory',
      );
      return undefined;
    }
  }
}
