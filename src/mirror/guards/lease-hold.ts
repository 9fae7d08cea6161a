import { errorText } from '../../base/errors/errors.ts';
import { utf8ToByteString } from '../../base/model/bytes.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { pause, withTimeout } from '../../base/util/pause.ts';
import { retry } from '../../base/util/retry.ts';
import {
  checkpointKey,
  type FoundCheckpoint,
  readCheckpoint,
} from '../../checkpoint/checkpoint.ts';
import { promotionOf } from '../../checkpoint/stage.ts';
import type { Checkpoint } from '../../checkpoint/types.ts';
import { destinationCluster } from '../../clusters/cluster.ts';
import type { Context } from '../../config/context.ts';
import { keyFilterOf } from '../../config/key-filter.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { unlessDenied } from '../../etcd/client/grpc-errors.ts';
import { LeaseKeeper } from '../writer/leases/lease-keeper.ts';
import type { ConfirmedState } from '../writer/leases/lease-recovery.ts';
import { LeaseScope } from '../writer/leases/lease-scope.ts';

const DEADLINE_MS = 2_000;
/**
 * How often the checkpoint is read, to notice a promotion. A keepalive that is sent just before the
 * destination opens to clients would pass for a client's.
 */
const POLL_MS = 500;
/** Limits how long the final renewal can delay the exit. Enough for about 100,000 leases. */
const RENEW_TIMEOUT_MS = 15_000;
/** A healthy source responds sooner, so a normal start does not pay for reading all leases. */
const HOLD_DELAY_MS = 500;

type Found = Partial<Pick<FoundCheckpoint, 'checkpoint' | 'answeredBy'>>;

export interface LeaseHoldOptions extends Context {
  readonly clusterId: bigint;
}

/**
 * Keeps the replicated leases alive at the destination while replication is stopped, so that their
 * keys do not expire there. It only sends keepalives, and never grants, revokes or writes.
 *
 * It polls the checkpoint, and stops once that key records a promotion: the leases then belong to
 * the destination's clients. A missing checkpoint is no reason to stop, since a destination that was
 * restored or has failed over may still have the leases.
 */
export class LeaseHold {
  readonly #options: LeaseHoldOptions;
  /**
   * `ttl` is the TTL at the source. `hasKeys` is true if replicated keys are bound to the lease.
   */
  readonly #leases: readonly { id: bigint; ttl: number; hasKeys: boolean }[];

  /** @param state only read by the constructor, so the caller may close it afterwards */
  constructor(options: LeaseHoldOptions, state: ConfirmedState) {
    const scope = new LeaseScope(keyFilterOf(options.config), undefined);
    this.#options = options;
    this.#leases = [...state.leases()].map(([id, { ttl }]) => ({
      id,
      ttl,
      hasKeys: scope.hasReplicatedKeys(id, state),
    }));
  }

  /** True if any of the leases has replicated keys, which would expire without renewals. */
  get protectsKeys(): boolean {
    return this.#leases.some(({ hasKeys }) => hasKeys);
  }

  /**
   * Renews every lease once, so that each has its full TTL. Failures are only logged, so that they
   * cannot mask the reason why replication stopped.
   */
  async renewOnce(signal: AbortSignal): Promise<void> {
    if (this.#leases.length === 0) return;
    await this.#withClient(signal, async (client, keeper) => {
      if (!this.#adoptAll(keeper, await this.#readCheckpoint(client))) return;
      const ids = this.#leases.map(({ id }) => id);
      await keeper.renew(ids, withTimeout(signal, RENEW_TIMEOUT_MS));
      const leasesWithKeys = this.#leases.filter(({ id, hasKeys }) => hasKeys && keeper.has(id));
      if (leasesWithKeys.length === 0) return;
      const seconds = leasesWithKeys.reduce(
        (shortest, { id, ttl }) => Math.min(shortest, keeper.ttlOf(id, ttl)),
        Number.POSITIVE_INFINITY,
      );
      this.#options.logger.warn(
        { leases: leasesWithKeys.length, seconds },
        `renewed the leases at the standby: leased keys will start to expire in ${seconds} s unless etcd-syncer is restarted`,
      );
    });
  }

  /**
   * Keeps the leases alive until the signal is aborted or `isDone` accepts the checkpoint, and then
   * returns true. Retries while the destination is down. Returns false if it had to stop earlier,
   * because of a promotion or a permanent error.
   */
  async keepUntil(
    signal: AbortSignal,
    isDone: (checkpoint: Checkpoint | undefined) => boolean = () => false,
  ): Promise<boolean> {
    const { logger } = this.#options;
    let endedCleanly = false;
    await this.#withClient(signal, async (client, keeper) => {
      const retryOptions = { logger, signal, what: 'read the checkpoint', maxDelayMs: POLL_MS };
      const read = () =>
        orAborted(
          retry(() => this.#readCheckpoint(client), retryOptions),
          signal,
        );
      let found = await read();
      if (!this.#adoptAll(keeper, found)) return;
      keeper.start();
      logger.info({ leases: this.#leases.length }, 'renewing leases while replication is stopped');
      do {
        await pause(POLL_MS, signal);
        found = await read();
      } while (this.#mayRenew(found) && !isDone(found.checkpoint));
      endedCleanly = this.#mayRenew(found);
    });
    return endedCleanly || signal.aborted;
  }

  async #withClient(
    signal: AbortSignal,
    work: (client: EtcdClient, keeper: LeaseKeeper) => Promise<void>,
  ): Promise<void> {
    const { config, logger } = this.#options;
    try {
      const limits = { deadlineMs: DEADLINE_MS };
      using client = await destinationCluster(this.#options).connect(limits);
      // Lost leases need no handling here: they are restored when replication resumes, or by a
      // promotion.
      const keeper = new LeaseKeeper(client, config.leaseTtlFloor, logger, () => undefined);
      try {
        await work(client, keeper);
      } finally {
        keeper.stop();
      }
    } catch (error) {
      if (signal.aborted) return;
      logger.warn({ reason: errorText(error) }, 'could not renew the leases at the standby');
    }
  }

  /** A user that has lost its permission for the checkpoint may still be able to renew. */
  async #readCheckpoint(client: EtcdClient): Promise<Found> {
    const { config, clusterId } = this.#options;
    const key = checkpointKey(utf8ToByteString(config.checkpointPrefix), clusterId);
    return (await unlessDenied(readCheckpoint(client, key))) ?? {};
  }

  /** A rehearsal leaves the leases' owners at the source. The source's own leases are never renewed. */
  #mayRenew({ checkpoint, answeredBy }: Found): boolean {
    if (checkpoint !== undefined) return promotionOf(checkpoint) === undefined;
    const { config, clusterId } = this.#options;
    return config.source === 'zookeeper' || (answeredBy ?? clusterId) !== clusterId;
  }

  /** Hands all leases to the keeper for renewal. Returns false instead if they must not be renewed. */
  #adoptAll(keeper: LeaseKeeper, found: Found): boolean {
    if (!this.#mayRenew(found)) return false;
    keeper.setScope(new LeaseScope(keyFilterOf(this.#options.config), found.checkpoint));
    for (const { id, ttl, hasKeys } of this.#leases) {
      keeper.adopt(id, ttl);
      if (hasKeys) keeper.markInUse(id);
    }
    return true;
  }
}

/**
 * Keeps the leases alive in the background while start-up waits for the source. Dispose of the
 * result before the state is changed or closed.
 */
export function holdLeases(options: LeaseHoldOptions, state: ConfirmedState): Disposable {
  const released = new AbortController();
  const { signal } = released;
  pause(HOLD_DELAY_MS, signal)
    .then(() => new LeaseHold(options, state).keepUntil(signal))
    .catch((error: unknown) => {
      if (signal.aborted) return;
      options.logger.warn(
        { reason: errorText(error) },
        'could not read the leases from the data directory',
      );
    });
  return { [Symbol.dispose]: () => released.abort() };
}
