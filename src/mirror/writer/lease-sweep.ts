import { setTimeout as sleep } from 'node:timers/promises';
import { errorText } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { leaseIds } from '../../etcd/client/leases.ts';
import type { LeaseKeeper } from './lease-keeper.ts';

const EVERY_MS = 30_000;

interface LeaseSweepOptions {
  readonly client: EtcdClient;
  readonly leases: LeaseKeeper;
  readonly logger: Logger;
  readonly signal: AbortSignal;
  /**
   * True when we hold all leases of the source that we are to keep, and still replicate: once replication has ended,
   * clients grant leases of their own.
   */
  readonly isDue: () => boolean;
  /** Time between two sweeps. */
  readonly everyMs?: number;
}

/**
 * Revokes the leases that an earlier process left behind, as long as we write: a grant that it sent may reach the
 * destination minutes later, and a grant cannot be conditional. A lease is revoked when two sweeps in a row find that
 * we do not hold it, it has no keys, and its TTL looks like ours; a grant of our own is known by the second sweep.
 */
export class LeaseSweep {
  readonly #options: LeaseSweepOptions;

  constructor(options: LeaseSweepOptions) {
    this.#options = options;
  }

  /** Sweeps until the signal is aborted. A failure is logged, and does not stop the next sweep. */
  async run(): Promise<void> {
    const { signal, everyMs = EVERY_MS, logger, isDue } = this.#options;
    let before: ReadonlySet<bigint> = new Set();
    while (!signal.aborted) {
      try {
        before = isDue() ? await this.#look(before) : new Set();
      } catch (error) {
        logger.debug({ reason: errorText(error) }, 'could not look for leases that were left over');
      }
      await sleep(everyMs, undefined, { signal, ref: false }).catch(() => undefined);
    }
  }

  /** Sweeps once, and returns the destination's leases that are not ours. */
  async #look(before: ReadonlySet<bigint>): Promise<ReadonlySet<bigint>> {
    const { client, leases, logger } = this.#options;
    const foreign = (await leaseIds(client)).filter(id => !leases.has(id));
    const revoked = await leases.revokeAbandoned(new Set(foreign.filter(id => before.has(id))));
    if (revoked > 0) logger.info({ leases: revoked }, 'revoked leases that were left over');
    return new Set(foreign);
  }
}
