import { existsSync } from 'node:fs';
import type { ErrorCode } from '../../base/errors/error-codes.ts';
import { errorText, type SyncerError } from '../../base/errors/errors.ts';
import { backoffMs } from '../../base/util/backoff.ts';
import { withTimeout } from '../../base/util/pause.ts';
import { DESTINATION_FAILOVER_WRITER } from '../../checkpoint/stage.ts';
import type { Checkpoint } from '../../checkpoint/types.ts';
import type { ModeContext } from '../../server/mode.ts';
import { SpaceWait } from '../../storage/data-dir/space-wait.ts';
import { State } from '../../storage/state/state.ts';
import { LeaseHold } from '../guards/lease-hold.ts';
import type { PauseStep } from './role.ts';

/** Exponential back-off between attempts, similar to a supervisor's. */
const BACKOFF = { firstMs: 10_000, maxMs: 300_000 };

/** A destination's successor ends these. */
const RESOLVED_BY_DESTINATION_FAILOVER: readonly ErrorCode[] = [
  'DEST_CHECKPOINT_LOST',
  'DEST_CHECKPOINT_OLDER',
  'DEST_NOT_PRIMARY',
];

/**
 * Keeps leased keys at the destination from expiring after an error has stopped replication. Their
 * owners still talk to the source, so only etcd-syncer renews those leases.
 * role.ts chooses the steps.
 */
export class Pause {
  readonly #context: ModeContext;
  readonly #isPromotionWaiting: () => boolean;
  readonly #space = new SpaceWait();
  #hold: LeaseHold | undefined;
  #failures = 0;
  #resumedMs = 0;

  constructor(context: ModeContext, isPromotionWaiting: () => boolean) {
    this.#context = context;
    this.#isPromotionWaiting = isPromotionWaiting;
  }

  /** See `Facts.holdsRegistry`. */
  get holdsRegistry(): boolean {
    return this.#context.config.source === 'zookeeper' && this.#hold?.protectsKeys === true;
  }

  /** The state must be closed. */
  async perform(step: PauseStep, cause: SyncerError): Promise<void> {
    const { signal } = this.#context;
    switch (step) {
      case 'reading leases':
        this.#hold = await this.#readLeases();
        return;
      case 'renewing once':
        return await this.#hold?.renewOnce(signal);
      case 'waiting for space':
        await this.#waitForSpace(cause);
        break;
      case 'waiting to retry':
        await this.#keep(cause, withTimeout(signal, this.#nextDelayMs()));
        break;
      case 'waiting for an operator':
        await this.#keep(cause, signal);
    }
    this.#hold = undefined;
    this.#resumedMs = performance.now();
  }

  async #waitForSpace(cause: SyncerError): Promise<void> {
    const { config, errors, logger, signal } = this.#context;
    errors.report(cause);
    logger.warn('the disk is full: replication resumes once it has space');
    const ended = new AbortController();
    const holding = this.#hold?.keepUntil(AbortSignal.any([signal, ended.signal]));
    try {
      await this.#space.wait(config.dataDir.path, signal, this.#isPromotionWaiting);
    } finally {
      ended.abort();
      await holding;
    }
  }

  /**
   * Renews the leases until the signal is aborted, or an operator requests a promotion or a resync.
   * Rejects with `cause` if they can no longer be renewed.
   */
  async #keep(cause: SyncerError, until: AbortSignal): Promise<void> {
    const { config, errors, logger } = this.#context;
    errors.report(cause);
    logger.warn('replication has stopped; staying up to renew the leases of the sessions');
    const isDiverged = cause.code === 'SOURCE_HISTORY_DIVERGED';
    // `resync`, which an operator runs after a restore of the source, gives the checkpoint a new
    // `history`, or a `successor` if the cluster ID has changed.
    const history = (await config.dataDir.history.read()) ?? 0;
    const shouldStopWaiting = (checkpoint: Checkpoint | undefined): boolean => {
      if (checkpoint === undefined) return this.#isPromotionWaiting();
      if (
        checkpoint.writer === DESTINATION_FAILOVER_WRITER &&
        RESOLVED_BY_DESTINATION_FAILOVER.includes(cause.code)
      )
        return true;
      const isResynced =
        (checkpoint.policy.history ?? 0) > history || checkpoint.successor !== undefined;
      // Under --ha, a divergence recorded in the checkpoint halts the election. Stop waiting here,
      // and wait with the other instances instead.
      const isHalted = config.ha && isDiverged && checkpoint.diverged !== undefined;
      return isResynced || isHalted || this.#isPromotionWaiting();
    };
    if (!(await this.#hold?.keepUntil(until, shouldStopWaiting))) throw cause;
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
