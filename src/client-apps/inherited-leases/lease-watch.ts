import type { Logger } from '../../base/logger.ts';
import { inParallel } from '../../base/util/in-parallel.ts';
import { pause } from '../../base/util/pause.ts';
import { retry } from '../../base/util/retry.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { toId, toNumber } from '../../etcd/client/int64.ts';
import { leaseDetails, leaseTimes } from '../../etcd/client/leases.ts';
import { isKubernetesLease } from '../kubernetes.ts';
import { type GraceOptions, readHasGrace, selectsAll } from './grace.ts';
import { nameLease } from './name-lease.ts';
import { type LeaseReport, MAX_NAMED_LEASES, type NamedLease } from './report.ts';
import { Grace } from './running-grace.ts';

/** The report does not wait for a lease with at least this TTL, which may be days. */
export const UNWATCHED_TTL = 600;
const IN_FLIGHT = 64;
const POLL_MS = 250;
/** etcd rounds the remaining TTL down, and looks for expired leases twice a second. */
const SLACK_MS = 1_500;

interface WatchedLease {
  readonly id: bigint;
  readonly name: NamedLease;
  readonly hasGrace: boolean;
  readonly isKubernetes: boolean | undefined;
  /** When the lease is gone unless it has been renewed, as read in raft term `term`. */
  dueMs: number;
  term?: bigint;
}

/**
 * Gives a promoted cluster's leases their grace, and then reports which ones their owners have not
 * renewed. It never revokes or grants one.
 */
export class LeaseWatch {
  readonly #client: EtcdClient;
  readonly #logger: Logger;
  readonly #signal: AbortSignal;
  readonly #counts = { watched: 0, alive: 0, revoked: 0, gone: 0, unknown: 0 };
  readonly #unrenewed: NamedLease[] = [];
  #grace: Grace | undefined;
  #hasKubernetes = false;

  constructor(client: EtcdClient, logger: Logger, signal: AbortSignal) {
    this.#client = client;
    this.#logger = logger;
    this.#signal = signal;
  }

  get report(): LeaseReport {
    return {
      leases: { ...this.#counts },
      lease_grace: this.#grace?.status,
      unrenewed_leases: [...this.#unrenewed],
    };
  }

  /** @param ids the leases, with those first that expire first */
  async run(ids: readonly bigint[], options: GraceOptions): Promise<void> {
    const endMs = performance.now() + options.leaseGrace * 1_000;
    using grace = new Grace(this.#client, this.#logger, endMs, options);
    this.#grace = grace;
    // Reading many leases can take longer than they last.
    if (selectsAll(options)) for (const id of ids) grace.add(id);
    const leases: WatchedLease[] = [];
    // The keys have to be read now, because they are deleted with their lease.
    await inParallel(ids, IN_FLIGHT, async id => {
      const { granted, keys } = await this.#retry(
        async () =>
          (await leaseDetails(this.#client, id)) ?? {
            ...(await leaseTimes(this.#client, id)),
            keys: [],
          },
      );
      const lease = {
        id,
        name: nameLease(id, granted, keys),
        hasGrace: await this.#retry(() => readHasGrace(this.#client, options, { id, keys })),
        isKubernetes: isKubernetesLease(keys),
        dueMs: 0,
      };
      if (lease.isKubernetes) this.#hasKubernetes = true;
      if (lease.hasGrace) grace.add(id);
      else grace.remove(id);
      if (granted > 0 && granted < UNWATCHED_TTL) this.#counts.watched = leases.push(lease);
    });
    await Promise.all([
      this.#follow(leases.filter(lease => !lease.hasGrace)),
      grace.finish(this.#signal).then(() => this.#follow(leases.filter(lease => lease.hasGrace))),
    ]);
    logSettled(this.#logger, this.report);
  }

  async #follow(leases: readonly WatchedLease[]): Promise<void> {
    const pending = new Set(leases);
    while (pending.size > 0) {
      const nowMs = performance.now();
      await inParallel(
        [...pending].filter(({ dueMs }) => dueMs <= nowMs),
        IN_FLIGHT,
        async lease => {
          if (await this.#decide(lease)) pending.delete(lease);
        },
      );
      await pause(POLL_MS, this.#signal);
    }
  }

  /** Returns false if the lease has to be read again. An election restarts every TTL, and so proves nothing. */
  async #decide(lease: WatchedLease): Promise<boolean> {
    const { header, TTL, grantedTTL } = await this.#retry(() =>
      this.#client.leaseTimeToLive(lease.id, false),
    );
    const [term, left] = [toId(header?.raft_term), toNumber(TTL)];
    if (toNumber(grantedTTL) <= 0) {
      this.#countExpired(lease);
      return true;
    }
    // A leader that is stepping down reports centuries.
    if (left > 2 * UNWATCHED_TTL) return false;
    if (term === lease.term && left > 0) {
      this.#counts.alive += 1;
      return true;
    }
    lease.term = term;
    lease.dueMs = performance.now() + Math.max(0, left) * 1_000 + SLACK_MS;
    return false;
  }

  #countExpired({ name, isKubernetes = this.#hasKubernetes }: WatchedLease): void {
    this.#counts[isKubernetes ? 'gone' : 'revoked'] += 1;
    if (!isKubernetes && this.#unrenewed.length < MAX_NAMED_LEASES) this.#unrenewed.push(name);
  }

  #retry<T>(attempt: () => Promise<T>): Promise<T> {
    return retry(attempt, {
      logger: this.#logger,
      signal: this.#signal,
      what: 'read a lease',
      maxDelayMs: 1_000,
    });
  }
}

export function logSettled(logger: Logger, { leases, unrenewed_leases }: LeaseReport): void {
  logger.info({ ...leases, unrenewed_leases }, 'settled the leases');
}
