import { errorText } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import { inParallel } from '../../base/util/in-parallel.ts';
import { pause } from '../../base/util/pause.ts';
import { retry } from '../../base/util/retry.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { leaseKeys } from '../../etcd/client/leases.ts';
import { type GraceOptions, holdsUnnamedLock } from './grace.ts';
import { Renewer, renewOnce } from './renewer.ts';
import type { LeaseReport } from './report.ts';

const POLL_MS = 250;
const REVIEW_PAUSE_MS = 2_000;
/** With many leases, the pause is this many times as long as the review, to spare the new primary. */
const REVIEW_PAUSE_FACTOR = 4;
const REVIEWS_IN_FLIGHT = 8;

/** Renews leases on behalf of owners that have not reached the promoted cluster yet. */
export class Grace implements Disposable {
  readonly #options: { client: EtcdClient; logger: Logger; leases: Set<bigint> };
  readonly #renewer: Renewer;
  readonly #endMs: number;
  readonly #stopped = new AbortController();

  /**
   * @param endMs by `performance.now`
   * @param scope if given, a lease is dropped once it holds a lock that no prefix names
   */
  constructor(client: EtcdClient, logger: Logger, endMs: number, scope?: GraceOptions) {
    this.#options = { client, logger, leases: new Set() };
    this.#renewer = new Renewer({ ...this.#options, isAllowed: () => true });
    this.#endMs = endMs;
    if (scope === undefined) return;
    this.#dropLaterLocks(scope).catch((error: unknown) => {
      if (this.#stopped.signal.aborted) return;
      logger.warn({ reason: errorText(error) }, 'could not look for new locks during the grace');
    });
  }

  get status(): LeaseReport['lease_grace'] {
    const { size } = this.#options.leases;
    const seconds = Math.ceil((this.#endMs - performance.now()) / 1_000);
    return this.#stopped.signal.aborted || size === 0 || seconds <= 0
      ? undefined
      : { leases: size, seconds_left: seconds };
  }

  add(id: bigint): void {
    this.#renewer.add(id);
  }

  remove(id: bigint): void {
    this.#options.leases.delete(id);
  }

  /** Waits for the end of the grace, from which each lease has one full TTL. */
  async finish(signal: AbortSignal): Promise<void> {
    const { leases, logger } = this.#options;
    if (this.status) logger.info({ ...this.status }, 'keeping leases alive for their owners');
    while (this.status) await pause(POLL_MS, signal);
    this[Symbol.dispose]();
    await renewOnce(this.#options, signal).catch((error: unknown) => {
      signal.throwIfAborted();
      logger.warn({ leases: leases.size, reason: errorText(error) }, 'could not renew some leases');
    });
  }

  [Symbol.dispose](): void {
    this.#stopped.abort();
    this.#renewer[Symbol.dispose]();
  }

  /** An owner that has arrived may take a lock with a lease that is being renewed, and then fail. */
  async #dropLaterLocks(scope: GraceOptions): Promise<void> {
    const { client, logger, leases } = this.#options;
    const { signal } = this.#stopped;
    const holdsLock = async (id: bigint): Promise<boolean> =>
      await holdsUnnamedLock(client, scope, { id, keys: (await leaseKeys(client, id)) ?? [] });
    for (let tookMs = 0; performance.now() < this.#endMs;) {
      await pause(Math.max(REVIEW_PAUSE_MS, tookMs * REVIEW_PAUSE_FACTOR), signal);
      const startedMs = performance.now();
      await inParallel([...leases], REVIEWS_IN_FLIGHT, async id => {
        if (await retry(() => holdsLock(id), { logger, signal, what: 'read a lease' }))
          this.remove(id);
      });
      tookMs = performance.now() - startedMs;
    }
  }
}
