import type { LeaseCounts } from '../../client-apps/inherited-leases/report.ts';
import { Grace } from '../../client-apps/inherited-leases/running-grace.ts';
import type { Logger } from '../../base/logger.ts';
import type { ByteString } from '../../base/model/bytes.ts';
import { inParallel } from '../../base/util/in-parallel.ts';
import { pause } from '../../base/util/pause.ts';
import type { ClusterWriter } from '../../etcd/client/cluster-writer.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { toId, toNumber } from '../../etcd/client/int64.ts';
import { leaseKeys, revokeLease } from '../../etcd/client/leases.ts';

/*
 * The last step of a promotion. During replication, leases at the destination are "raised" to at
 * least --lease-ttl-floor. The promotion has "restored" the source TTL of as many as it could, but
 * the others would outlive a dead owner by minutes. To "settle" such a lease is to revoke it unless
 * a client renews it within its source TTL.
 */

/** Requests per second. Low enough to leave most of the destination's capacity to its clients. */
const RATE = 1_000;
const IN_FLIGHT = 64;
/** Leases checked between two pauses. */
const LEASES_PER_ROUND = 500;
const WAIT_MS = 500;
/**
 * Extra delay before a lease whose source TTL has elapsed is checked, since a last-moment keepalive
 * may still be in flight.
 */
const SLACK_MS = 1_000;
/** A further delay for each restored lease, since `keepThroughGrace` needs time to renew them all. */
const SLACK_PER_RESTORED_MS = 0.5;
const ATTEMPTS = 5;
/**
 * A restored lease with at least this TTL in seconds gets its last keepalive just after the
 * destination has opened, so that clients need not wait for it. It has half of its TTL left, or more.
 */
export const LONG_TTL = 30;

export interface SettleOptions {
  readonly client: Pick<EtcdClient, 'leaseTimeToLive'>;
  readonly writer: ClusterWriter;
  /** The replicated leases, with their source TTLs. */
  readonly leases: Iterable<readonly [bigint, { readonly ttl: number }]>;
  /** Leases whose source TTL was restored. They expire by themselves, and need not be revoked. */
  readonly restored: ReadonlyMap<bigint, number>;
  /**
   * Set if the destination has other writers: returns true if all of a lease's keys were replicated
   * by this etcd-syncer. Other leases are not revoked.
   */
  readonly ownsKeys?: ((keys: readonly ByteString[]) => boolean) | undefined;
  /** --lease-ttl-floor: the minimum to which TTLs are raised. It may have been higher when a lease was granted. */
  readonly floorSeconds: number;
  readonly graceSeconds: number;
  /** The leases that get the grace; undefined = all of them. */
  readonly graced?: ReadonlySet<bigint>;
  /**
   * When the destination opened to clients, that is, when they were told to switch, on the clock of
   * `now`.
   */
  readonly openMs: number;
  readonly now: () => number;
  /** Retries a request while the destination is down. */
  readonly retry: <T>(what: string, attempt: () => Promise<T>) => Promise<T>;
  readonly signal: AbortSignal;
  readonly onProgress: (counts: LeaseCounts) => void;
  /** True for a lease that its owner never renews. It ends like any other, but counts as gone. */
  readonly isMeantToExpire?: (id: bigint) => boolean;
  readonly onUnrenewed?: (id: bigint, ttl: number) => void;
}

interface TrackedLease {
  readonly id: bigint;
  /** TTL at the source, in seconds. */
  readonly ttl: number;
  /** When the lease is revoked unless a client has renewed it. */
  readonly dueMs: number;
}

/**
 * Makes leases expire as they would have at the source. Each lease gets its full source TTL from
 * the moment the destination opened, as after an etcd leader election. A lease that no client has
 * renewed by then is revoked, with its keys. A renewed lease is left as it is, and a restored one
 * expires by itself. Can be run again at any time.
 */
export async function settleLeases(options: SettleOptions): Promise<LeaseCounts> {
  const { leases, restored, floorSeconds, graceSeconds, openMs } = options;
  const raised: TrackedLease[] = [];
  const atOrAboveFloor: TrackedLease[] = [];
  for (const [id, { ttl }] of leases) {
    const slackMs = SLACK_MS + (restored.has(id) ? restored.size * SLACK_PER_RESTORED_MS : 0);
    const grace = options.graced?.has(id) === false ? 0 : graceSeconds;
    const dueMs = openMs + (ttl + grace) * 1_000 + slackMs;
    (ttl < floorSeconds ? raised : atOrAboveFloor).push({ id, ttl, dueMs });
  }
  const counts = { watched: 0, alive: 0, revoked: 0, gone: 0, unknown: 0 };
  const settler = new LeaseSettler(options, counts);
  // Record the destination's raft term now. A later election resets all TTLs, which looks like a
  // keepalive.
  const first = raised[0] ?? atOrAboveFloor[0];
  if (first !== undefined) await settler.classify(first);
  const settleAll = (watched: readonly TrackedLease[]) =>
    settleWhenDue(watched, settler, counts, options);
  // Run both concurrently, so that a lock whose owner has died need not wait until all leases at or
  // above the floor are checked.
  await Promise.all([
    settleAll(raised),
    findRaised(atOrAboveFloor, settler, options).then(settleAll),
  ]);
  return counts;
}

/** Settles each lease once its source TTL and the grace period have elapsed. */
async function settleWhenDue(
  watched: readonly TrackedLease[],
  settler: LeaseSettler,
  counts: Counts,
  options: SettleOptions,
): Promise<void> {
  const { now, signal, onProgress } = options;
  const queue = watched.toSorted((a, b) => a.dueMs - b.dueMs);
  counts.watched += queue.length;
  onProgress({ ...counts });
  for (let next = 0; next < queue.length;) {
    signal.throwIfAborted();
    const due: TrackedLease[] = [];
    for (let lease = queue[next]; due.length < LEASES_PER_ROUND; lease = queue[next]) {
      if (lease === undefined || lease.dueMs > now()) break;
      due.push(lease);
      next += 1;
    }
    await paced(due, options, lease => settler.settle(lease));
    onProgress({ ...counts });
    if (due.length === 0) await pause(WAIT_MS, signal);
  }
}

/**
 * Returns the leases that were raised by an earlier, higher --lease-ttl-floor. The others have
 * their source TTL, which may be days, and are not waited for.
 */
async function findRaised(
  atOrAboveFloor: readonly TrackedLease[],
  settler: LeaseSettler,
  options: SettleOptions,
): Promise<TrackedLease[]> {
  const raised: TrackedLease[] = [];
  for (let from = 0; from < atOrAboveFloor.length; from += LEASES_PER_ROUND) {
    await paced(atOrAboveFloor.slice(from, from + LEASES_PER_ROUND), options, async lease => {
      if ((await settler.classify(lease)) !== 'gone') raised.push(lease);
    });
  }
  return raised;
}

/** Runs `work` for each lease, then sleeps as long as RATE requires. */
async function paced(
  leases: readonly TrackedLease[],
  { now, signal }: SettleOptions,
  work: (lease: TrackedLease) => Promise<void>,
): Promise<void> {
  const startedMs = now();
  await inParallel(leases, IN_FLIGHT, work);
  await pause((leases.length * 1_000) / RATE - (now() - startedMs), signal);
}

type Counts = { -readonly [Name in keyof LeaseCounts]: number };

class LeaseSettler {
  readonly #options: SettleOptions;
  readonly #counts: Counts;
  #term: bigint | undefined;

  constructor(options: SettleOptions, counts: Counts) {
    this.#options = options;
    this.#counts = counts;
  }

  async settle(lease: TrackedLease): Promise<void> {
    for (let attempt = 1; ; attempt += 1) {
      const verdict = await this.classify(lease);
      if (verdict === 'unsure' && attempt < ATTEMPTS) continue;
      // Another etcd-syncer that shares the destination may be renewing this lease, which looks
      // like a client's keepalive. For a lease with another writer's keys, only its absence is
      // conclusive.
      if (verdict !== 'gone' && verdict !== 'ended' && (await this.#hasForeignKeys(lease.id))) {
        this.#counts.unknown += 1;
        return;
      }
      if (verdict === 'abandoned') await this.#revoke(lease);
      if (verdict === 'ended') this.#onUnrenewed(lease);
      if (verdict === 'alive') this.#counts.alive += 1;
      if (verdict === 'gone') this.#counts.gone += 1;
      if (verdict === 'unsure') this.#counts.unknown += 1;
      return;
    }
  }

  /**
   * Classifies one lease as `classifyLease` does, or as `ended` if it had its source TTL restored
   * and has expired. The first call records the raft term. In any other term, `alive` cannot be
   * trusted.
   */
  async classify({ id, ttl }: TrackedLease): Promise<ReturnType<typeof classifyLease> | 'ended'> {
    const { client, now, openMs, restored, retry } = this.#options;
    const { response, sentMs } = await retry("read a lease's remaining TTL", async () => {
      const startMs = now();
      return { response: await client.leaseTimeToLive(id, false), sentMs: startMs };
    });
    const atMs = now();
    const sample = {
      atMs,
      tookMs: atMs - sentMs,
      remaining: toNumber(response.TTL),
      granted: toNumber(response.grantedTTL),
    };
    const hasExpired = sample.remaining <= 0;
    const verdict = restored.has(id)
      ? hasExpired
        ? 'ended'
        : 'alive'
      : classifyLease(sample, ttl, openMs);
    const term = toId(response.header?.raft_term);
    this.#term ??= term;
    // A new leader resets all TTLs (lessor.Promote), which looks like a keepalive.
    return verdict === 'alive' && term !== this.#term ? 'unsure' : verdict;
  }

  async #hasForeignKeys(id: bigint): Promise<boolean> {
    const { client, restored, ownsKeys, retry } = this.#options;
    if (ownsKeys === undefined || restored.has(id)) return false;
    const keys = await retry('list the keys of a lease', () => leaseKeys(client, id));
    return keys === undefined || !ownsKeys(keys);
  }

  async #revoke(lease: TrackedLease): Promise<void> {
    const { writer, retry } = this.#options;
    const existed = await retry('revoke a lease', () => revokeLease(writer, lease.id));
    if (existed) this.#onUnrenewed(lease);
    else this.#counts.gone += 1;
  }

  #onUnrenewed({ id, ttl }: TrackedLease): void {
    const isExpected = this.#options.isMeantToExpire?.(id);
    this.#counts[isExpected ? 'gone' : 'revoked'] += 1;
    if (!isExpected) this.#options.onUnrenewed?.(id, ttl);
  }
}

/** How long etcd-syncer sends no keepalives before the destination opens to clients. */
export const QUIET_MS = 2_000;
/** The server truncates a lease's remaining TTL to whole seconds. */
const ROUNDING_MS = 1_000;

/** A LeaseTimeToLive response, with its timing. */
interface LeaseSample {
  /** When the response arrived, on the clock of `openMs`. */
  readonly atMs: number;
  /** The round-trip time. */
  readonly tookMs: number;
  /** In seconds. 0 or less if the lease is gone. */
  readonly remaining: number;
  readonly granted: number;
}

/**
 * Classifies a lease whose source TTL has elapsed since the destination opened:
 *
 * - gone: it has expired, or a client has granted it again with its own TTL.
 * - alive: a client has renewed it since.
 * - unsure: the response was too slow to tell, so ask again.
 * - abandoned: no client has renewed it.
 *
 * A keepalive resets the TTL, so the remaining time dates the last keepalive to within a second.
 * etcd-syncer's own last keepalive was at least QUIET_MS before `openMs`.
 */
export function classifyLease(
  { atMs, tookMs, remaining, granted }: LeaseSample,
  sourceTtl: number,
  openMs: number,
): 'gone' | 'alive' | 'unsure' | 'abandoned' {
  if (remaining <= 0 || granted <= sourceTtl) return 'gone';
  const refreshedMs = atMs - (granted - remaining) * 1_000;
  if (refreshedMs < openMs - ROUNDING_MS) return 'abandoned';
  return refreshedMs - tookMs > openMs - QUIET_MS ? 'alive' : 'unsure';
}

/**
 * Keeps restored leases alive for some seconds, after which each has its full TTL left. Without
 * any, only those with a LONG_TTL still need a keepalive.
 *
 * @param restored ID to TTL in seconds, as granted by the destination
 */
export async function keepThroughGrace(
  restored: ReadonlyMap<bigint, number>,
  graceSeconds: number,
  client: EtcdClient,
  logger: Logger,
  signal: AbortSignal,
): Promise<void> {
  using grace = new Grace(client, logger, performance.now() + graceSeconds * 1_000);
  for (const [id, ttl] of restored) if (graceSeconds > 0 || ttl >= LONG_TTL) grace.add(id);
  await grace.finish(signal);
}
