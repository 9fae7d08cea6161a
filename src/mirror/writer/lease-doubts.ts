import { errorText } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import { inParallel } from '../../base/util/in-parallel.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { leaseTimes } from '../../etcd/client/leases.ts';

const QUESTIONS_IN_FLIGHT = 64;

/** A lease's times as reported by the destination, in seconds. */
export interface LeaseSeen {
  readonly granted: number;
  /** 0 or less if the lease no longer exists. */
  readonly left: number;
  /** The TTL in the response to its last keepalive; undefined if there was no response. */
  readonly answered: number | undefined;
}

interface LeaseDoubtsOptions {
  readonly client: Pick<EtcdClient, 'leaseTimeToLive'>;
  readonly logger: Logger;
  readonly onSeen: (id: bigint, seen: LeaseSeen) => void;
}

/**
 * Queries the TTL of leases whose keepalive got no response, or a response that does not prove a
 * renewal.
 */
export class LeaseDoubts {
  readonly #options: LeaseDoubtsOptions;
  #doubted = new Map<bigint, number | undefined>();
  #isAsking = false;

  constructor(options: LeaseDoubtsOptions) {
    this.#options = options;
  }

  /** Queues a lease for the next `poll`. */
  add(id: bigint, answered?: number): void {
    this.#doubted.set(id, answered);
  }

  /**
   * Queries the queued leases. Call on every tick. Only one round runs at a time, and a failed
   * request ends it.
   */
  async ask(): Promise<void> {
    if (this.#doubted.size === 0 || this.#isAsking) return;
    const { client, logger, onSeen } = this.#options;
    this.#isAsking = true;
    const doubted = [...this.#doubted];
    this.#doubted = new Map();
    try {
      await inParallel(doubted, QUESTIONS_IN_FLIGHT, async ([id, answered]) => {
        onSeen(id, { ...(await leaseTimes(client, id)), answered });
      });
    } catch (error) {
      // The next keepalives will reveal the state of these leases.
      logger.debug({ reason: errorText(error) }, 'could not query the TTL of leases');
    } finally {
      this.#isAsking = false;
    }
  }
}
