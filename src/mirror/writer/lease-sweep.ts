import { setTimeout as sleep } from 'node:timers/promises';
import { errorText } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { leaseIds } from '../../etcd/client/leases.ts';
import type { LeaseKeeper } from './lease-keeper.ts';

const SWEEP_INTERVAL_MS = 30_000;

interface LeaseSweepOptions {
  readonly client: EtcdClient;
  readonly leases: LeaseKeeper;
  readonly logger: Logger;
  readonly signal: AbortSignal;
  /**
   * True while all needed leases of the source are tracked and replication is still running. After
   * it ends, clients grant leases of their own.
   */
  readonly isDue: () => boolean;
  readonly intervalMs?: number;
}

/**
 * Periodically revokes leases left by an earlier process. A grant that it sent may reach the
 * destination minutes later, and grants cannot be made conditional.
 *
 * A lease is revoked if it is untracked in two consecutive sweeps, has no keys, and has a TTL that
 * etcd-syncer would grant. A grant by this process is tracked by the second sweep.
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
