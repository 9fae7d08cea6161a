import { errorText } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import { inParallel } from '../../base/util/in-parallel.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { leaseTimes } from '../../etcd/client/leases.ts';

const QUESTIONS_IN_FLIGHT = 64;

/** The times of a lease as the destination reports them, in seconds. */
export interface LeaseSeen {
  readonly granted: number;
  /** 0 or less when it is gone. */
  readonly left: number;
  /** The TTL in the answer to its last keepalive; undefined = there was no answer. */
  readonly answered: number | undefined;
}

interface LeaseDoubtsOptions {
  readonly client: Pick<EtcdClient, 'leaseTimeToLive'>;
  readonly logger: Logger;
  readonly onSeen: (id: bigint, seen: LeaseSeen) => void;
}

/** Queries the TTL of leases whose keepalive had no answer, or an answer that does not prove a renewal. */
export class LeaseDoubts {
  readonly #options: LeaseDoubtsOptions;
  #doubted = new Map<bigint, number | undefined>();
  #isAsking = false;

  constructor(options: LeaseDoubtsOptions) {
    this.#options = options;
  }

  /** Notes a lease for the next round of `ask`. */
  add(id: bigint, answered?: number): void {
    this.#doubted.set(id, answered);
  }

  /** Queries the noted leases; to be called on every tick. One round runs at a time, and a failed request ends it. */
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
      // The next keepalives of these leases will show their state.
      logger.debug({ reason: errorText(error) }, 'could not ask after leases');
    } finally {
      this.#isAsking = false;
    }
  }
}
