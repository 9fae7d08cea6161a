import { type GraceOptions, remainingGrace } from '../../client-apps/inherited-leases/grace.ts';
import type { Context } from '../../config/context.ts';
import { type PromotedCluster, PromotedLeases } from '../promote/promoted-leases.ts';
import type { DirectionStore } from '../records/direction-store.ts';
import { readGrace, type StoredGrace, storePromotionFacts } from '../records/promotion-facts.ts';

/**
 * Owns the service's --lease-grace. The grace outlasts the promotion's session, and even its
 * direction, so that a failback need not wait for it. No method rejects.
 */
export class GraceKeeper {
  #leases: PromotedLeases | undefined;
  /** When the promotion that `#leases` follows began its grace, as Unix time. */
  #startedMs = 0;

  get remaining(): PromotedLeases['remaining'] {
    return this.#leases?.remaining;
  }

  /**
   * Call this before a member can be elected, and again if a repeated command changes the grace.
   *
   * @param atMs when the grace began, as Unix time
   */
  async begin(
    context: Context,
    cluster: PromotedCluster,
    { leaseGrace, leaseGracePrefixes }: GraceOptions,
    atMs = Date.now(),
  ): Promise<PromotedLeases> {
    const rest = remainingGrace({ leaseGrace, leaseGracePrefixes }, atMs);
    if (leaseGrace > 0) {
      const started = { atMs, clusterId: cluster.clusterId.toString(16) };
      const grace = { leaseGrace, leaseGracePrefixes, started };
      await storePromotionFacts(context, stored => ({ ...stored, grace }));
    }
    return this.#replace(new PromotedLeases(context, cluster, rest), atMs);
  }

  /** Continues a grace that an earlier process or another instance began in this direction. */
  async resume(context: Context, signal: AbortSignal): Promise<void> {
    const grace = await readGrace(context);
    if (grace?.started === undefined || signal.aborted) return;
    this.#continue(context, { clusterId: BigInt(`0x${grace.started.clusterId}`) }, grace);
  }

  /** Continues the grace of an earlier direction. Its leases are now those of the source. */
  resumeAfterFailback(store: DirectionStore): void {
    const { grace, last } = store.record;
    if (grace === undefined || last === undefined) return;
    this.#continue(store.current, { clusterId: last.standby.clusterId, isSource: true }, grace);
  }

  stop(): void {
    this.#leases?.[Symbol.dispose]();
    this.#leases = undefined;
    this.#startedMs = 0;
  }

  /** Does nothing if this grace is over, or if it or a later one is being kept already. */
  #continue(context: Context, cluster: PromotedCluster, grace: StoredGrace): void {
    const atMs = grace.started?.atMs ?? 0;
    const rest = remainingGrace(grace, atMs);
    if (rest.leaseGrace > 0 && atMs > this.#startedMs)
      this.#replace(new PromotedLeases(context, cluster, rest), atMs);
  }

  #replace(leases: PromotedLeases, startedMs: number): PromotedLeases {
    this.stop();
    this.#leases = leases;
    this.#startedMs = startedMs;
    return leases;
  }
}
