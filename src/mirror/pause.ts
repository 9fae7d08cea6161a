import { existsSync } from 'node:fs';
import { errorText, isDiskFull, type SyncerError } from '../base/errors/errors.ts';
import { backoffMs } from '../base/util/backoff.ts';
import { withTimeout } from '../base/util/pause.ts';
import type { Checkpoint } from '../checkpoint/types.ts';
import type { ModeContext } from '../server/mode.ts';
import { SpaceWait } from '../storage/data-dir/space-wait.ts';
import { State } from '../storage/state/state.ts';
import { LeaseHold } from './guards/lease-hold.ts';

/** Exponential back-off between attempts, similar to a supervisor's. */
const BACKOFF = { firstMs: 10_000, maxMs: 300_000 };

/**
 * Keeps leased keys at the destination from expiring after an error has stopped replication. Their
 * owners still talk to the source, so only etcd-syncer renews those leases.
 *
 * After an error at the source, the process normally renews the leases and exits, so each restart by
 * a supervisor renews them again. With a ZooKeeper source, the leased keys are a service registry
 * that clients already read at the destination. It must not depend on a supervisor, so the process
 * stays up for as long as there are leased keys. It also stays up while its disk is full.
 */
export class Pause {
  readonly #context: ModeContext;
  readonly #isPromotionWaiting: () => boolean;
  readonly #space = new SpaceWait();
  #failures = 0;
  #resumedMs = 0;

  constructor(context: ModeContext, isPromotionWaiting: () => boolean) {
    this.#context = context;
    this.#isPromotionWaiting = isPromotionWaiting;
  }

  /**
   * Resolves when replication should start again, and rejects with `cause` if the process should
   * exit. The state must be closed.
   */
  async wait(cause: SyncerError): Promise<void> {
    if (isDiskFull(cause)) await this.#waitForSpace(cause);
    else if (!(await this.#waitForSource(cause))) throw cause;
    this.#resumedMs = performance.now();
  }

  async #waitForSpace(cause: SyncerError): Promise<void> {
    const { config, errors, logger, signal } = this.#context;
    errors.report(cause);
    logger.warn('the disk is full: replication resumes once it has space');
    const ended = new AbortController();
    const hold = await this.#readLeases();
    const holding = hold?.keepUntil(AbortSignal.any([signal, ended.signal]));
    try {
      await this.#space.wait(config.dataDir.path, signal, this.#isPromotionWaiting);
    } finally {
      ended.abort();
      await holding;
    }
  }

  async #waitForSource(cause: SyncerError): Promise<boolean> {
    const { config, errors, logger, signal } = this.#context;
    const hold = await this.#readLeases();
    if (hold === undefined) return false;
    if (config.source !== 'zookeeper' || !hold.protectsKeys) {
      await hold.renewOnce(signal);
      return false;
    }
    errors.report(cause);
    logger.warn('replication has stopped; staying up to renew the leases of the sessions');
    return await this.#keep(hold, cause.code === 'SOURCE_HISTORY_DIVERGED');
  }

  /**
   * Renews the leases until an operator requests a promotion or a resync. Also returns when it is
   * time to try the source again, unless its history has diverged, which only an operator can
   * resolve.
   */
  async #keep(hold: LeaseHold, isDiverged: boolean): Promise<boolean> {
    const { config, signal } = this.#context;
    // `resync`, which an operator runs after a restore of the source, gives the checkpoint a new
    // `history`, or a `successor` if the cluster ID has changed.
    const history = (await config.dataDir.history.read()) ?? 0;
    const shouldStopWaiting = (checkpoint: Checkpoint): boolean => {
      const isResynced =
        (checkpoint.history ?? 0) !== history || checkpoint.successor !== undefined;
      // Under --ha, a divergence recorded in the checkpoint halts the election. Stop waiting here,
      // and wait with the other instances instead.
      const isHalted = config.ha && isDiverged && checkpoint.diverged !== undefined;
      return isResynced || isHalted || this.#isPromotionWaiting();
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
