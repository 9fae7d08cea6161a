import { errorText } from '../../base/errors/errors.ts';
import { type GraceOptions, remainingGrace } from '../../clusters/inherited-leases/grace.ts';
import type { Context } from '../../config/context.ts';
import { type PromotedCluster, PromotedLeases } from '../promote/promoted-leases.ts';
import {
  readPromotionFacts,
  type StoredGrace,
  storePromotionFacts,
} from '../records/promotion-facts.ts';

/**
 * Owns the service's --lease-grace. The grace outlasts the promotion's session, and even its
 * direction, so that a failback need not wait for it. No method rejects.
 */
export class GraceKeeper {
  #leases: PromotedLeases | undefined;

  get remaining(): PromotedLeases['remaining'] {
    return this.#leases?.remaining;
  }

  /** Call this before a member can be elected. A resumed promotion gets the stored options. */
  async begin(
    context: Context,
    cluster: PromotedCluster,
    requested: GraceOptions,
  ): Promise<PromotedLeases> {
    const options = requested.leaseGrace > 0 ? requested : ((await read(context)) ?? requested);
    const { leaseGrace, leaseGracePrefixes } = options;
    if (leaseGrace > 0) {
      const started = { atMs: Date.now(), clusterId: cluster.clusterId.toString(16) };
      const grace = { leaseGrace, leaseGracePrefixes, started };
      await storePromotionFacts(context, stored => ({ ...stored, grace }));
    }
    this.stop();
    this.#leases = new PromotedLeases(context, cluster, options);
    return this.#leases;
  }

  /** Continues a grace that an earlier process or another instance began. */
  async resume(context: Context & { readonly signal: AbortSignal }): Promise<void> {
    const grace = await read(context);
    if (grace?.started === undefined || this.#leases !== undefined || context.signal.aborted)
      return;
    const { atMs, clusterId } = grace.started;
    const rest = remainingGrace(grace, atMs);
    if (rest.leaseGrace === 0) return;
    this.#leases = new PromotedLeases(context, { clusterId: BigInt(`0x${clusterId}`) }, rest);
  }

  stop(): void {
    this.#leases?.[Symbol.dispose]();
    this.#leases = undefined;
  }
}

async function read({ config, logger }: Context): Promise<StoredGrace | undefined> {
  try {
    return (await readPromotionFacts(config.dataDir)).grace;
  } catch (error) {
    logger.warn({ reason: errorText(error) }, "could not read the promotion's --lease-grace");
    return undefined;
  }
}
