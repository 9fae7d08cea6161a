import { readHasGrace } from '../../client-apps/inherited-leases/grace.ts';
import type { LeaseReport } from '../../client-apps/inherited-leases/report.ts';
import { Grace } from '../../client-apps/inherited-leases/running-grace.ts';
import { errorText } from '../../base/errors/errors.ts';
import { inParallel } from '../../base/util/in-parallel.ts';
import { retry } from '../../base/util/retry.ts';
import type { Context } from '../../config/context.ts';
import { keyFilterOf } from '../../config/key-filter.ts';
import { leaseIds, leaseKeys } from '../../etcd/client/leases.ts';
import { ClusterReader } from './cluster-reader.ts';
import { unfinishedGrace } from './plan.ts';

const LOOKUPS_IN_FLIGHT = 64;

/**
 * Gives the promoted cluster's leases what is left of --lease-grace after a failback. That ends the
 * promotion and deletes its state, so the options and the leases are read from the cluster.
 */
export class ContinuedGrace implements Disposable {
  /** Resolves once every lease that gets the grace is being renewed, or none can be. */
  readonly started: Promise<void>;
  readonly #context: Context;
  readonly #stopped = new AbortController();
  #grace: Grace | undefined;

  /** @param context of the direction whose source is the promoted cluster */
  constructor(context: Context) {
    this.#context = context;
    this.started = new Promise(resolve => {
      void this.#run(resolve)
        .catch((error: unknown) => {
          if (this.#stopped.signal.aborted) return;
          context.logger.warn({ reason: errorText(error) }, 'could not continue any --lease-grace');
        })
        .finally(resolve);
    });
  }

  get status(): LeaseReport['lease_grace'] {
    return this.#grace?.status;
  }

  [Symbol.dispose](): void {
    this.#stopped.abort();
  }

  async #run(onStarted: () => void): Promise<void> {
    const { config, logger } = this.#context;
    using reader = new ClusterReader(this.#context);
    const { source, destination } = await this.#retry(() => reader.readBoth());
    const rest = unfinishedGrace({ old: destination, promoted: source });
    if (rest === undefined) return;
    const client = await reader.client('source');
    const filter = keyFilterOf(config);
    using grace = new Grace(client, logger, performance.now() + rest.leaseGrace * 1_000, rest);
    this.#grace = grace;
    await inParallel(await this.#retry(() => leaseIds(client)), LOOKUPS_IN_FLIGHT, async id => {
      const keys = await this.#retry(() => leaseKeys(client, id));
      const replicated = keys?.filter(key => filter.map(key) !== undefined);
      // A lease without replicated keys may be an election's or a stopwatch lease, which must run out.
      if (replicated?.length === 0) return;
      const lease = { id, keys: replicated ?? [] };
      if (await this.#retry(() => readHasGrace(client, rest, lease))) grace.add(id);
    });
    onStarted();
    await grace.finish(this.#stopped.signal);
  }

  #retry<T>(attempt: () => Promise<T>): Promise<T> {
    const { signal } = this.#stopped;
    const what = 'look for leases with a running --lease-grace';
    return retry(attempt, { logger: this.#context.logger, signal, what });
  }
}
