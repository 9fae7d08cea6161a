import { errorText } from '../../../base/errors/errors.ts';
import type { Logger } from '../../../base/logger.ts';
import { inParallel } from '../../../base/util/in-parallel.ts';
import type { EtcdClient } from '../../../etcd/client/etcd-client.ts';
import { type LeaseDetails, leaseDetails } from '../../../etcd/client/leases.ts';
import type { LeaseScope } from './lease-scope.ts';

const LOOKUPS_IN_FLIGHT = 64;
const RETRY_MS = 500;

/**
 * What to do with a lease that is due for a keepalive:
 *
 * - `renew`: it carries replicated keys, or no keys at all
 * - `leave`: it carries only foreign keys, whose owner renews it or lets it expire
 * - `gone`: it has ended at the destination, and no replicated key was deleted with it
 */
export type LeaseAction = 'renew' | 'leave' | 'gone';

interface SharedLeasesOptions {
  readonly client: Pick<EtcdClient, 'leaseTimeToLive'>;
  readonly scope: LeaseScope;
  readonly logger: Logger;
  readonly onDecided: (id: bigint, action: LeaseAction) => void;
}

/**
 * Decides whether this pair may renew or revoke each lease at a shared destination. Other pairs
 * that replicate other prefixes, or clients of a prefix that was already promoted, may use the same
 * lease IDs.
 *
 * A lease is in use from the moment a replicated key is bound to it until it ends at the source.
 * Such a lease is renewed without further requests. Any other lease is looked up before each
 * keepalive. Without a filter, every lease of the source is in use.
 */
export class SharedLeases {
  readonly #options: SharedLeasesOptions;
  readonly #inUse = new Set<bigint>();
  /** Leases that were seen with only foreign keys. They are not looked up again. */
  readonly #foreign = new Set<bigint>();
  /**
   * For each lease that this process granted and no other client has renewed: the time of its last
   * grant or renewal.
   */
  readonly #soleRenewalMs = new Map<bigint, number>();
  readonly #queued = new Set<bigint>();
  /** Leases that a lookup found without keys. Each may get one keepalive before the next lookup. */
  readonly #mayRenewOnce = new Set<bigint>();
  #isLookingUp = false;
  #retryAtMs = 0;

  constructor(options: SharedLeasesOptions) {
    this.#options = options;
  }

  isInUse(id: bigint): boolean {
    return !this.#options.scope.isFiltered || this.#inUse.has(id);
  }

  /**
   * True if the lease's last keepalive was withheld, because it had only foreign keys or is waiting
   * for a lookup.
   */
  isOverdue(id: bigint): boolean {
    return this.#foreign.has(id) || this.#queued.has(id);
  }

  markInUse(id: bigint): void {
    this.forget(id);
    this.#inUse.add(id);
  }

  onGranted(id: bigint): void {
    this.#foreign.delete(id);
    if (!this.isInUse(id)) this.#soleRenewalMs.set(id, performance.now());
  }

  onRenewed(id: bigint): void {
    if (this.#soleRenewalMs.has(id)) this.#soleRenewalMs.set(id, performance.now());
  }

  forget(id: bigint): void {
    this.#inUse.delete(id);
    this.#foreign.delete(id);
    this.#soleRenewalMs.delete(id);
    this.#queued.delete(id);
    this.#mayRenewOnce.delete(id);
  }

  /** Returns true when a keepalive may be sent now. Otherwise `onDecided` reports what to do. */
  requestRenewal(id: bigint): boolean {
    if (this.isInUse(id) || this.#mayRenewOnce.delete(id)) return true;
    if (this.#foreign.has(id)) this.#options.onDecided(id, 'leave');
    else this.#queued.add(id);
    return false;
  }

  /** Looks up the leases that wait for a keepalive. Called on every tick; one round runs at a time. */
  async lookUpQueued(): Promise<void> {
    if (this.#queued.size === 0 || this.#isLookingUp || performance.now() < this.#retryAtMs) return;
    const { logger, onDecided } = this.#options;
    this.#isLookingUp = true;
    try {
      await inParallel([...this.#queued], LOOKUPS_IN_FLIGHT, async id => {
        const details = await this.#lookUp(id);
        // A lease that has left the queue in the meantime is now in use, or has ended at the
        // source.
        if (this.#queued.delete(id)) onDecided(id, this.#decide(id, details));
      });
    } catch (error) {
      // The remaining leases stay queued.
      this.#retryAtMs = performance.now() + RETRY_MS;
      logger.debug({ reason: errorText(error) }, 'could not look up the keys of leases');
    } finally {
      this.#isLookingUp = false;
    }
  }

  /**
   * Returns true if the lease may be revoked. The caller must have deleted or unbound its own keys,
   * so any remaining key is foreign. A lease that this pair never used is revoked only if there is
   * no sign of another user, because a client of a promoted prefix may hold it without keys and
   * bind one at any moment. A lease that is not revoked expires by itself.
   */
  async mayRevoke(id: bigint): Promise<boolean> {
    const isCandidate = (): boolean => this.isInUse(id) || this.#soleRenewalMs.has(id);
    if (!isCandidate()) return false;
    const details = await this.#lookUp(id);
    return details?.keys.length === 0 && isCandidate();
  }

  async #lookUp(id: bigint): Promise<LeaseDetails | undefined> {
    const requestedMs = performance.now();
    const details = await leaseDetails(this.#options.client, id);
    const ownMs = this.#soleRenewalMs.get(id);
    if (ownMs !== undefined && !isUntouchedSince(details, ownMs, requestedMs)) {
      this.#soleRenewalMs.delete(id);
    }
    return details;
  }

  #decide(id: bigint, details: LeaseDetails | undefined): LeaseAction {
    if (details?.granted === 0) return 'gone';
    // The destination may be ahead of the local state, which then does not know of these keys yet.
    if (details?.keys.some(key => this.#options.scope.covers(key))) this.markInUse(id);
    else if (details?.keys.length === 0) this.#mayRenewOnce.add(id);
    else this.#foreign.add(id);
    return this.#foreign.has(id) ? 'leave' : 'renew';
  }
}

/**
 * True when a lease has no keys and was not renewed after `sinceMs`. etcd rounds the remaining time down to whole seconds,
 * so a renewal within one second after `sinceMs` may go unnoticed.
 */
function isUntouchedSince(
  details: LeaseDetails | undefined,
  sinceMs: number,
  requestedMs: number,
): boolean {
  if (details === undefined || details.keys.length > 0) return false;
  const earliestRenewalMs = requestedMs - (details.granted - details.left) * 1_000;
  return earliestRenewalMs <= sinceMs;
}
