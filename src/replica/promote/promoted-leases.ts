import type { GraceOptions } from '../../client-apps/inherited-leases/grace.ts';
import { LeaseWatch } from '../../client-apps/inherited-leases/lease-watch.ts';
import type { LeaseReport } from '../../client-apps/inherited-leases/report.ts';
import { errorText } from '../../base/errors/errors.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { pause } from '../../base/util/pause.ts';
import { retry } from '../../base/util/retry.ts';
import { sourceCluster } from '../../clusters/cluster.ts';
import type { Context } from '../../config/context.ts';
import type { PromotionStatus } from '../../promotion/types.ts';
import { toId } from '../../etcd/client/int64.ts';
import { leaseIds } from '../../etcd/client/leases.ts';
import { type DestinationAccess, openVerifiedStandby } from '../observe/standby-client.ts';

const POLL_MS = 50;
const RETRY_MS = 250;
const REJECTED: readonly string[] = ['SOURCE_UNAUTHORISED', 'DEST_UNAUTHORISED'];
/** How long the client ports are tried if there is no grace, and only the report needs them. */
const MIN_CONNECT_SECONDS = 3;

export interface PromotedCluster {
  readonly clusterId: bigint;
  /** The real members, if a virtual one may still be leading. */
  readonly real?: readonly { readonly id: bigint }[];
  /** True once a failback has made it the context's source. */
  readonly isSource?: boolean;
}

/**
 * Runs a `LeaseWatch` at a replica that is being promoted. No lease expires under a virtual leader,
 * so the grace starts when a member is elected.
 */
export class PromotedLeases implements Disposable {
  /** Never rejects. */
  readonly done: Promise<void>;
  readonly #context: Context;
  readonly #options: GraceOptions;
  readonly #stopped = new AbortController();
  #watch: LeaseWatch | undefined;
  #problem: string | undefined;
  #isDone = false;

  constructor(context: Context, cluster: PromotedCluster, options: GraceOptions) {
    this.#context = context;
    this.#options = options;
    this.done = this.#run(cluster)
      .catch(error => this.#onFailure(error))
      .finally(() => {
        this.#isDone = true;
      });
  }

  get remaining(): LeaseReport['lease_grace'] {
    return this.#watch?.report.lease_grace;
  }

  /** Only a grace delays the last step, so that `promote` otherwise exits once clients can switch. */
  addTo(status: PromotionStatus): PromotionStatus {
    const reported = { ...status, ...this.#watch?.report };
    if (this.#options.leaseGrace === 0) return reported;
    const text = `--lease-grace is not in effect (${this.#problem}): correct that and repeat the command, and restart the clients whose registrations have expired`;
    return {
      ...reported,
      step: status.step === 'done' && !this.#isDone ? 'settling leases' : status.step,
      warnings: status.warnings.concat(this.#problem === undefined ? [] : { text }),
    };
  }

  [Symbol.dispose](): void {
    this.#stopped.abort();
  }

  async #run(cluster: PromotedCluster): Promise<void> {
    const { real } = cluster;
    const { logger } = this.#context;
    const { signal } = this.#stopped;
    let failingSinceMs = performance.now();
    const hasFailedFor = (seconds: number): boolean =>
      performance.now() - failingSinceMs > seconds * 1_000;
    const persist = <T>(attempt: () => Promise<T>): Promise<T> =>
      retry(attempt, {
        logger,
        signal,
        what: "list the promoted cluster's leases",
        maxDelayMs: RETRY_MS,
        // Leases expire while a rejected login is repeated, and only the operator can correct it.
        isPermanent: ({ code }) =>
          hasFailedFor(
            MIN_CONNECT_SECONDS + (REJECTED.includes(code) ? 0 : this.#options.leaseGrace),
          ),
        onRetry: ({ message }) => {
          if (hasFailedFor(MIN_CONNECT_SECONDS)) this.#problem = message;
        },
      });
    using access = await persist(() => this.#connect(cluster));
    const { client } = access;
    // A virtual leader would answer for the source's leases.
    while (real !== undefined) {
      const leader = toId((await persist(() => client.status())).leader);
      failingSinceMs = performance.now();
      if (real.some(({ id }) => id === leader)) break;
      await pause(POLL_MS, signal);
    }
    const ids = await persist(() => orAborted(leaseIds(client), signal));
    this.#problem = undefined;
    if (ids.length === 0) return;
    this.#watch = new LeaseWatch(client, logger, signal);
    await orAborted(this.#watch.run(ids, this.#options), signal);
  }

  async #connect({ clusterId, isSource }: PromotedCluster): Promise<DestinationAccess> {
    if (!isSource) return await openVerifiedStandby(this.#context, clusterId);
    const client = await sourceCluster(this.#context).connect({ clusterId });
    return { client, [Symbol.dispose]: () => client.close() };
  }

  #onFailure(error: unknown): void {
    if (this.#stopped.signal.aborted) return;
    this.#problem = errorText(error);
    const level = this.#options.leaseGrace > 0 ? 'warn' : 'info';
    this.#context.logger[level](
      { reason: this.#problem },
      "could not follow the promoted cluster's leases",
    );
  }
}
