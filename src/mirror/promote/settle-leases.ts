import type { Logger } from '../../base/logger.ts';
import type { ByteString } from '../../base/model/bytes.ts';
import { inParallel } from '../../base/util/in-parallel.ts';
import { pause } from '../../base/util/pause.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { toId, toNumber } from '../../etcd/client/int64.ts';
import { leaseKeys, revokeLease } from '../../etcd/client/leases.ts';
import type { LeaseCounts } from '../../server/promotion/types.ts';
import { LeaseKeeper } from '../writer/lease-keeper.ts';

/** Requests a second; few enough to leave the destination most of its time for its clients. */
const RATE = 1_000;
const IN_FLIGHT = 64;
/** Leases that are looked at between two pauses. */
const AT_ONCE = 500;
const WAIT_MS = 500;
/** Delay before a due lease is looked at: a refresh from its last moment may still be on its way. */
const SLACK_MS = 1_000;
const ATTEMPTS = 5;

export interface SettleOptions {
  readonly client: Pick<EtcdClient, 'leaseTimeToLive' | 'leaseRevoke'>;
  /** The source's leases that this pair needs: ID and TTL. */
  readonly leases: Iterable<readonly [bigint, { readonly ttl: number }]>;
  /** Leases that have their own TTL again: they expire by themselves, and need not be revoked. */
  readonly own: ReadonlyMap<bigint, number>;
  /** At a shared destination: tells whether all of a lease's keys are this pair's. Other leases are not revoked. */
  readonly ownsKeys?: ((keys: readonly ByteString[]) => boolean) | undefined;
  /** --lease-ttl-floor: the minimum to which TTLs are raised. It may have been higher when a lease was granted. */
  readonly floorSeconds: number;
  readonly graceSeconds: number;
  /** When clients were let in, on the clock of `now`. */
  readonly openMs: number;
  readonly now: () => number;
  /** Retries a request while the destination is down. */
  readonly retry: <T>(what: string, attempt: () => Promise<T>) => Promise<T>;
  readonly signal: AbortSignal;
  readonly onProgress: (counts: LeaseCounts) => void;
}

interface Watched {
  readonly id: bigint;
  readonly ttl: number;
  readonly dueMs: number;
}

/**
 * Gives leases their true lifetimes: each has its whole TTL from when clients were let in, as after a change of
 * etcd's leader. One that nobody refreshed by then is revoked, and its keys go with it. One that was refreshed
 * stays as it is, under its ID. Leases whose TTL is their own end by themselves. Can be run again at any time.
 *
 * Errors: permanent ones of the client; the signal's reason.
 */
export async function settleLeases(options: SettleOptions): Promise<LeaseCounts> {
  const { leases, floorSeconds, graceSeconds, openMs } = options;
  const raised: Watched[] = [];
  const long: Watched[] = [];
  for (const [id, { ttl }] of leases) {
    const dueMs = openMs + (ttl + graceSeconds) * 1_000 + SLACK_MS;
    (ttl < floorSeconds ? raised : long).push({ id, ttl, dueMs });
  }
  const counts = { watched: 0, alive: 0, revoked: 0, gone: 0, unknown: 0 };
  const settling = new Settling(options, counts);
  // Notes who leads the destination now: a leader elected later begins all TTLs anew, which looks like a refresh.
  const first = raised[0] ?? long[0];
  if (first !== undefined) await settling.look(first);
  const settleAll = (watched: readonly Watched[]) =>
    settleInTime(watched, settling, counts, options);
  // Side by side: a lock whose owner has died is not to wait until all the others were looked at.
  await Promise.all([settleAll(raised), raisedOf(long, settling, options).then(settleAll)]);
  return counts;
}

/** Settles each lease at its time. */
async function settleInTime(
  watched: readonly Watched[],
  settling: Settling,
  counts: Counts,
  options: SettleOptions,
): Promise<void> {
  const { now, signal, onProgress } = options;
  const queue = watched.toSorted((a, b) => a.dueMs - b.dueMs);
  counts.watched += queue.length;
  onProgress({ ...counts });
  for (let next = 0; next < queue.length; ) {
    signal.throwIfAborted();
    const due: Watched[] = [];
    for (let lease = queue[next]; due.length < AT_ONCE; lease = queue[next]) {
      if (lease === undefined || lease.dueMs > now()) break;
      due.push(lease);
      next += 1;
    }
    await paced(due, options, lease => settling.settle(lease));
    onProgress({ ...counts });
    if (due.length === 0) await pause(WAIT_MS, signal);
  }
}

/**
 * Returns the leases that an earlier, higher floor has raised. The others have their own TTL, which may be days, and are
 * not waited for.
 */
async function raisedOf(
  long: readonly Watched[],
  settling: Settling,
  options: SettleOptions,
): Promise<Watched[]> {
  const raised: Watched[] = [];
  for (let from = 0; from < long.length; from += AT_ONCE) {
    await paced(long.slice(from, from + AT_ONCE), options, async lease => {
      if ((await settling.look(lease)) !== 'gone') raised.push(lease);
    });
  }
  return raised;
}

/** Does `work` for each, and takes as long as RATE asks. */
async function paced(
  leases: readonly Watched[],
  { now, signal }: SettleOptions,
  work: (lease: Watched) => Promise<void>,
): Promise<void> {
  const startedMs = now();
  await inParallel(leases, IN_FLIGHT, work);
  await pause((leases.length * 1_000) / RATE - (now() - startedMs), signal);
}

type Counts = { -readonly [Name in keyof LeaseCounts]: number };

class Settling {
  readonly #options: SettleOptions;
  readonly #counts: Counts;
  #term: bigint | undefined;

  constructor(options: SettleOptions, counts: Counts) {
    this.#options = options;
    this.#counts = counts;
  }

  async settle(lease: Watched): Promise<void> {
    for (let attempt = 1; ; attempt += 1) {
      const verdict = await this.look(lease);
      if (verdict === 'unsure' && attempt < ATTEMPTS) continue;
      // Keepalives of another pair look like a client's, so no verdict but "gone" holds for a lease with foreign keys.
      if (verdict !== 'gone' && verdict !== 'ended' && (await this.#hasForeignKeys(lease.id))) {
        this.#counts.unknown += 1;
        return;
      }
      if (verdict === 'abandoned') await this.#revoke(lease.id);
      if (verdict === 'ended') this.#counts.revoked += 1;
      if (verdict === 'alive') this.#counts.alive += 1;
      if (verdict === 'gone') this.#counts.gone += 1;
      if (verdict === 'unsure') this.#counts.unknown += 1;
      return;
    }
  }

  /** Judges one lease. The first call records the raft term, which all later answers have to match. */
  async look({ id, ttl }: Watched): Promise<ReturnType<typeof judgeLease> | 'ended'> {
    const { client, now, openMs, own, retry } = this.#options;
    const { answer, sentMs } = await retry('look at a lease', async () => {
      const asked = now();
      return { answer: await client.leaseTimeToLive(id, false), sentMs: asked };
    });
    const atMs = now();
    const seen = {
      atMs,
      tookMs: atMs - sentMs,
      remaining: toNumber(answer.TTL),
      granted: toNumber(answer.grantedTTL),
    };
    const isOver = seen.remaining <= 0;
    const verdict = own.has(id) ? (isOver ? 'ended' : 'alive') : judgeLease(seen, ttl, openMs);
    const term = toId(answer.header?.raft_term);
    this.#term ??= term;
    // A new leader begins all TTLs anew (lessor.Promote), which looks like a refresh.
    return verdict === 'alive' && term !== this.#term ? 'unsure' : verdict;
  }

  async #hasForeignKeys(id: bigint): Promise<boolean> {
    const { client, own, ownsKeys, retry } = this.#options;
    if (ownsKeys === undefined || own.has(id)) return false;
    const keys = await retry('ask for the keys of a lease', () => leaseKeys(client, id));
    return keys === undefined || !ownsKeys(keys);
  }

  async #revoke(id: bigint): Promise<void> {
    const { client, retry } = this.#options;
    const wasThere = await retry('revoke a lease', () => revokeLease(client, id));
    if (wasThere) this.#counts.revoked += 1;
    else this.#counts.gone += 1;
  }
}

/** How long we keep no lease alive before clients are let in. */
export const QUIET_MS = 2_000;
/** The server cuts what a lease has left to whole seconds. */
const ROUNDING_MS = 1_000;

/** A lease as the destination told it. */
interface LeaseSeen {
  /** When the answer was there, on the clock of `openMs`. */
  readonly atMs: number;
  /** Between question and answer. */
  readonly tookMs: number;
  /** Seconds; 0 or less when it is gone. */
  readonly remaining: number;
  readonly granted: number;
}

/**
 * Judges a lease whose time is over, counted from when clients were let in:
 *
 *   gone       it ended by itself, or a client made it anew with a TTL of its own
 *   alive      somebody has refreshed it since
 *   unsure     the answer took too long to tell: ask again
 *   abandoned  nobody has
 *
 * A refresh begins the whole TTL anew, so what is left tells when the last one was, to a second. Our own last one
 * was at least QUIET_MS before `openMs`. Pure.
 */
export function judgeLease(
  { atMs, tookMs, remaining, granted }: LeaseSeen,
  sourceTtl: number,
  openMs: number,
): 'gone' | 'alive' | 'unsure' | 'abandoned' {
  if (remaining <= 0 || granted <= sourceTtl) return 'gone';
  const refreshedMs = atMs - (granted - remaining) * 1_000;
  if (refreshedMs < openMs - ROUNDING_MS) return 'abandoned';
  return refreshedMs - tookMs > openMs - QUIET_MS ? 'alive' : 'unsure';
}

/**
 * Keeps leases alive for as long as --lease-grace gives their owners to find the destination: each has its whole TTL after
 * that. If the process ends earlier, they keep two thirds of their TTL. Errors: the signal's reason.
 *
 * @param leases ID, and the TTL in seconds that the destination granted
 */
export async function keepThroughGrace(
  leases: ReadonlyMap<bigint, number>,
  graceSeconds: number,
  client: EtcdClient,
  logger: Logger,
  signal: AbortSignal,
): Promise<void> {
  if (graceSeconds === 0 || leases.size === 0) return;
  // A lease that is gone was revoked by its owner.
  const keeper = new LeaseKeeper(client, 0, logger, () => undefined);
  try {
    for (const [id, ttl] of leases) keeper.hold(id, ttl);
    keeper.start();
    await pause(graceSeconds * 1_000, signal);
    await keeper.renew([...leases.keys()], signal);
  } finally {
    keeper.stop();
  }
}
