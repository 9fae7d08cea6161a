import { errorText } from '../../../base/errors/errors.ts';
import type { Logger } from '../../../base/logger.ts';
import { inParallel } from '../../../base/util/in-parallel.ts';
import type { EtcdClient } from '../../../etcd/client/etcd-client.ts';
import { leaseTimes } from '../../../etcd/client/leases.ts';

const LOOKUPS_IN_FLIGHT = 64;

/** A lease's times as reported by the destination, in seconds. */
export interface LeaseObservation {
  readonly granted: number;
  /** 0 or less if the lease no longer exists. */
  readonly left: number;
  /** The TTL in the response to its last keepalive; undefined if there was no response. */
  readonly keepaliveTtl: number | undefined;
}

interface LeaseVerifierOptions {
  readonly client: Pick<EtcdClient, 'leaseTimeToLive'>;
  readonly logger: Logger;
  readonly onObserved: (id: bigint, observation: LeaseObservation) => void;
}

/**
 * Queries the TTL of leases whose keepalive got no response, or a response that does not prove a
 * renewal.
 */
export class LeaseVerifier {
  readonly #options: LeaseVerifierOptions;
  #queued = new Map<bigint, number | undefined>();
  #isPolling = false;

  constructor(options: LeaseVerifierOptions) {
    this.#options = options;
  }

  /** Queues a lease for the next `poll`. */
  add(id: bigint, keepaliveTtl?: number): void {
    this.#queued.set(id, keepaliveTtl);
  }

  /**
   * Queries the queued leases. Call on every tick. Only one round runs at a time, and a failed
   * request ends it.
   */
  async poll(): Promise<void> {
    if (this.#queued.size === 0 || this.#isPolling) return;
    const { client, logger, onObserved } = this.#options;
    this.#isPolling = true;
    const queued = [...this.#queued];
    this.#queued = new Map();
    try {
      await inParallel(queued, LOOKUPS_IN_FLIGHT, async ([id, keepaliveTtl]) => {
        onObserved(id, { ...(await leaseTimes(client, id)), keepaliveTtl });
      });
    } catch (error) {
      // The next keepalives will reveal the state of these leases.
      logger.debug({ reason: errorText(error) }, 'could not query the TTL of leases');
    } finally {
      this.#isPolling = false;
    }
  }
}
