import { setTimeout as sleep } from 'node:timers/promises';
import { errorText } from '../../../base/errors/errors.ts';
import type { Logger } from '../../../base/logger.ts';
import type { EtcdClient } from '../../../etcd/client/etcd-client.ts';
import { leaseIds } from '../../../etcd/client/leases.ts';
import type { LeaseKeeper } from './lease-keeper.ts';

const SWEEP_INTERVAL_MS = 30_000;

interface LeaseSweepOptions {
  readonly client: EtcdClient;
  readonly leases: LeaseKeeper;
  readonly logger: Logger;
  readonly signal: AbortSignal;
  /**
   * Returns true if a sweep is safe: LeaseKeeper, which renews the replicated leases, tracks all of
   * the source's leases, and no promotion has begun. After a promotion, clients grant leases of
   * their own.
   */
  readonly isDue: () => boolean;
  readonly intervalMs?: number;
}

/**
 * Periodically revokes leases that an earlier etcd-syncer process left at the destination. Checking
 * once at startup is not enough: a grant that it sent may arrive minutes later, and grants cannot
 * be made conditional.
 *
 * A lease is revoked if it has no keys, has a TTL that etcd-syncer would grant, and is unknown to
 * LeaseKeeper in two consecutive sweeps. The second sweep spares a lease whose grant by this
 * process was still in flight during the first.
 */
export class LeaseSweep {
  readonly #options: LeaseSweepOptions;

  constructor(options: LeaseSweepOptions) {
    this.#options = options;
  }

  /** Sweeps until the signal is aborted. A failure is logged, and does not stop the next sweep. */
  async run(): Promise<void> {
    const { signal, intervalMs = SWEEP_INTERVAL_MS, logger, isDue } = this.#options;
    let previous: ReadonlySet<bigint> = new Set();
    while (!signal.aborted) {
      try {
        previous = isDue() ? await this.#sweep(previous) : new Set();
      } catch (error) {
        logger.debug({ reason: errorText(error) }, 'could not check for orphaned leases');
      }
      await sleep(intervalMs, undefined, { signal, ref: false }).catch(() => undefined);
    }
  }

  /** Sweeps once, and returns the destination's untracked leases. */
  async #sweep(previous: ReadonlySet<bigint>): Promise<ReadonlySet<bigint>> {
    const { client, leases, logger } = this.#options;
    const untracked = (await leaseIds(client)).filter(id => !leases.has(id));
    const revoked = await leases.revokeAbandoned(new Set(untracked.filter(id => previous.has(id))));
    if (revoked > 0) logger.info({ leases: revoked }, 'revoked orphaned leases');
    return new Set(untracked);
  }
}
