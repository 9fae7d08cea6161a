import { SyncerError } from '../../../base/errors/errors.ts';
import type { Logger } from '../../../base/logger.ts';
import type { ByteString } from '../../../base/model/bytes.ts';
import { inParallel } from '../../../base/util/in-parallel.ts';
import { pause } from '../../../base/util/pause.ts';
import { required } from '../../../base/util/required.ts';
import type { ClusterWriter } from '../../../etcd/client/cluster-writer.ts';
import type { EtcdClient } from '../../../etcd/client/etcd-client.ts';
import { isEtcdError } from '../../../etcd/client/grpc-errors.ts';
import { KeepaliveStreams } from '../../../etcd/client/keepalive-streams.ts';
import { KeepaliveWheel } from '../../../etcd/client/keepalive-wheel.ts';
import { leaseKeys, leaseTimes, revokeLease } from '../../../etcd/client/leases.ts';
import type { TxnOp } from '../planner/key-op.ts';
import type { LeaseScope } from './lease-scope.ts';
import { type LeaseObservation, LeaseVerifier } from './lease-verifier.ts';
import { type LeaseAction, SharedLeases } from './shared-leases.ts';

const TICK_MS = 100;
/** Keepalives per tick. A server easily handles the resulting 10,000 per second. */
const MAX_PER_TICK = 1_000;
const REQUESTS_IN_FLIGHT = 64;
/** Three keepalives per TTL, so that two may be lost. */
const KEEPALIVES_PER_TTL = 3;
/** An adopted lease may be about to expire, so its first keepalive is sent within this time. */
const FIRST_KEEPALIVE_MS = 1_000;
/**
 * A stream that is silent for this long is closed, or for a third of the shortest TTL if that is
 * less. A keepalive is sent after one third of the TTL and given up after the second, which leaves
 * the last third to try another endpoint.
 */
const STALL_MS = 10_000;
const MIN_STALL_MS = 1_000;
/**
 * A stream is used for this fraction of the keepalive interval. The rest is left for its last
 * responses.
 */
const STREAM_LIFETIME_FRACTION = 1 / 2;
/**
 * `renew` starts over on new streams after this long without a response, and doubles the timeout
 * each time.
 */
const RENEW_TIMEOUT_MS = 2_000;
/** Minimum interval between two reports that the destination does not renew leases. */
const REPORT_INTERVAL_MS = 60_000;
/** Allows time for the server to revoke an expired lease. It checks for them every 500 ms. */
const EXPIRY_MARGIN_MS = 1_500;

/** Counters for metrics and status. */
interface LeaseStats {
  keepalives: number;
  granted: number;
  revoked: number;
  lost: number;
}

/**
 * Maintains the source's leases at the destination. Each is granted under its source ID, with a TTL
 * of at least --lease-ttl-floor (the "floor"), and kept alive for as long as the source has it. A
 * lease that already exists there is "adopted" instead. One that the destination has lost is
 * reported to `onLost`.
 *
 * At a shared destination, other pairs (other etcd-syncers writing to it) or clients may use the
 * same lease IDs. SharedLeases must then permit each keepalive and revoke.
 */
export class LeaseKeeper {
  readonly stats: LeaseStats = { keepalives: 0, granted: 0, revoked: 0, lost: 0 };
  /** Set once the checkpoint is acquired, or a promotion has its permit. Renewals do not need it. */
  writer: ClusterWriter | undefined;
  readonly #client: EtcdClient;
  readonly #floorSeconds: number;
  readonly #logger: Logger;
  readonly #onLost: (id: bigint) => void;
  readonly #onError: (error: SyncerError) => void;
  /** The TTL of each lease at the destination in seconds, as far as it is known. */
  readonly #ttls = new Map<bigint, number>();
  /** When this process granted or adopted each lease, or last saw it renewed. */
  readonly #renewedMs = new Map<bigint, number>();
  /** Leases whose last keepalive has had no response, and so may take effect at any moment. */
  readonly #unanswered = new Set<bigint>();
  /** When each lease's next keepalive is due. */
  readonly #wheel: KeepaliveWheel;
  readonly #streams: KeepaliveStreams;
  readonly #verifier: LeaseVerifier;
  /** When DEST_LEASES_END (the destination does not renew leases) was last reported. */
  #reportedAtMs = Number.NEGATIVE_INFINITY;
  /** Leases that the destination had at startup, but the local copy of the source does not. */
  readonly #orphans = new Set<bigint>();
  /** Adopted leases for which no response has confirmed a renewal yet. */
  readonly #unverified = new Set<bigint>();
  /**
   * Adopted leases whose TTL is shorter than the source's but at least the floor, which suggests
   * that etcd-syncer granted them.
   */
  readonly #tooShort = new Set<bigint>();
  /** Leases that `renew` is waiting for. */
  #awaited = new Set<bigint>();
  #isRenewing = false;
  /** Runs only while there are leases to renew. */
  #timer: NodeJS.Timeout | undefined;
  /** undefined unless the destination is shared. `scope` tells which keys are this pair's. */
  #shared: { readonly scope: LeaseScope; readonly leases: SharedLeases } | undefined;
  /** The shortest TTL in seconds since the set of leases was last empty. */
  #shortestTtl = Number.POSITIVE_INFINITY;
  /** Called with each lease that is tracked from then on, before any key is bound to it. */
  onTracked: ((id: bigint) => void) | undefined;

  constructor(
    client: EtcdClient,
    floorSeconds: number,
    logger: Logger,
    onLost: (id: bigint) => void,
    onError: (error: SyncerError) => void = () => undefined,
  ) {
    this.#client = client;
    this.#floorSeconds = floorSeconds;
    this.#logger = logger;
    this.#onLost = onLost;
    this.#onError = onError;
    this.#verifier = new LeaseVerifier({
      client,
      logger,
      onObserved: (id, observation) => this.#onObserved(id, observation),
    });
    this.#wheel = new KeepaliveWheel(TICK_MS, nowMs());
    this.#streams = new KeepaliveStreams({
      client,
      logger,
      onResponse: (id, ttl) => this.#onKeepaliveResponse(id, ttl),
      onUnanswered: (id, isStalled) => {
        if (this.#ttls.has(id)) this.#wheel.schedule(id, nowMs());
        if (isStalled) this.#verifier.add(id);
      },
    });
  }

  get ids(): Iterable<bigint> {
    return this.#ttls.keys();
  }

  get size(): number {
    return this.#ttls.size;
  }

  /** Must be called before the first lease is granted or adopted. Later calls have no effect. */
  setScope(scope: LeaseScope): void {
    if (!scope.isShared || this.#shared !== undefined) return;
    const leases = new SharedLeases({
      client: this.#client,
      scope,
      logger: this.#logger,
      onDecided: (id, action) => this.#onDecided(id, action),
    });
    this.#shared = { scope, leases };
  }

  /**
   * Records that replicated keys are bound to a lease. At a shared destination, it is renewed
   * unconditionally from now on.
   */
  markInUse(id: bigint): void {
    const shared = this.#shared?.leases;
    if (shared === undefined) return;
    // This keeper dropped the lease when it expired at the destination. Since keys are bound to it
    // now, another pair has granted it again.
    if (!this.#ttls.has(id)) this.adopt(id, 0);
    if (shared.isInUse(id)) return;
    // A lease that was left for others to renew may be about to expire.
    if (shared.isOverdue(id)) this.#wheel.schedule(id, nowMs());
    shared.markInUse(id);
  }

  /** Records the leases to which a committed transaction has bound replicated keys. */
  noteWritten(ops: ReadonlyMap<ByteString, TxnOp>): void {
    if (this.#shared === undefined) return;
    const { scope } = this.#shared;
    for (const [key, op] of ops) {
      if (op.kind !== 'delete' && op.lease !== 0n && scope.covers(key)) this.markInUse(op.lease);
    }
  }

  /** Starts sending keepalives. */
  start(): void {
    this.#isRenewing = true;
    this.#updateTimer();
  }

  /**
   * Suspends keepalives until `start`. Also closes the streams, because a proxy renews leases by
   * itself while they are open.
   */
  pause(): void {
    this.#isRenewing = false;
    this.#updateTimer();
    this.#streams.restart();
  }

  /**
   * Sends an immediate keepalive for each lease. Resolves when each is known to be renewed, to be
   * gone, to carry only other writers' keys, or not to be renewable at this destination.
   */
  async renew(ids: readonly bigint[], signal: AbortSignal): Promise<void> {
    const pending = new Set(ids.filter(id => this.#ttls.has(id)));
    this.#awaited = pending;
    this.start();
    for (let timeoutMs = RENEW_TIMEOUT_MS; pending.size > 0; timeoutMs *= 2) {
      // A proxy responds much later on a stream that has already carried the lease.
      this.#streams.restart();
      for (const id of pending) this.#wheel.schedule(id, nowMs());
      let pendingBefore = pending.size;
      for (let sinceMs = nowMs(); pending.size > 0 && nowMs() - sinceMs < timeoutMs;) {
        await pause(TICK_MS, signal);
        if (pending.size < pendingBefore) sinceMs = nowMs();
        pendingBefore = pending.size;
      }
    }
  }

  stop(): void {
    this.#isRenewing = false;
    this.#updateTimer();
    this.#streams.stop();
  }

  has(id: bigint): boolean {
    return this.#ttls.has(id);
  }

  /**
   * True for a lease that was adopted from an earlier process, and that this process has not
   * renewed yet.
   */
  isUnverified(id: bigint): boolean {
    return this.#unverified.has(id);
  }

  /** Returns 0 for a lease that is not tracked, which anyone may just have renewed. */
  msSinceRenewal(id: bigint): number {
    const now = nowMs();
    return now - (this.#renewedMs.get(id) ?? now);
  }

  /** Also true while a keepalive is in flight. */
  mayBeRenewedWithin(id: bigint, ms: number): boolean {
    return this.#unanswered.has(id) || this.msSinceRenewal(id) < ms;
  }

  get hasTooShort(): boolean {
    return this.#tooShort.size > 0;
  }

  /**
   * Returns and clears the leases that an earlier process granted with a shorter TTL than the
   * source now has.
   */
  takeTooShort(): readonly bigint[] {
    const ids = [...this.#tooShort];
    this.#tooShort.clear();
    return ids;
  }

  /**
   * A lease's TTL at the destination, in seconds. It may be below the floor if the floor was raised
   * after the grant.
   */
  ttlOf(id: bigint, sourceTtl: number): number {
    return this.#ttls.get(id) ?? this.#wantedTtl(sourceTtl);
  }

  /** Returns true if two source TTLs map to the same TTL at the destination. */
  isSameTtl(a: number, b: number): boolean {
    return this.#wantedTtl(a) === this.#wantedTtl(b);
  }

  /** Like `isLongEnough`, for the TTL that the destination reports. */
  async hasLongEnoughTtl(id: bigint, sourceTtl: number): Promise<boolean> {
    return this.isLongEnough(await this.#fetchTtl(id), sourceTtl);
  }

  /** Returns true if `ttl` at the destination is at least the TTL that `sourceTtl` maps to. */
  isLongEnough(ttl: number, sourceTtl: number): boolean {
    return ttl >= this.#wantedTtl(sourceTtl);
  }

  /**
   * Starts renewing a lease that already exists at the destination. The response to the first
   * keepalive reveals its actual TTL.
   */
  adopt(id: bigint, sourceTtl: number): void {
    this.#unverified.add(id);
    this.#setTtl(id, this.#wantedTtl(sourceTtl));
    this.#wheel.schedule(id, nowMs() + Math.random() * FIRST_KEEPALIVE_MS);
  }

  /**
   * Starts renewing a lease that has just been granted with this TTL in seconds.
   *
   * @param divisor the first keepalive is due after `ttl / divisor`
   */
  trackGranted(id: bigint, ttl: number, divisor = KEEPALIVES_PER_TTL): void {
    this.#setTtl(id, ttl);
    this.#wheel.schedule(id, nowMs() + (ttl * 1_000) / divisor);
  }

  /**
   * Records orphaned leases: those that the destination had at startup, but the local copy of
   * the source does not. They may belong to another client or to an older position of the source,
   * or have been granted by a process that crashed before writing their batch. None of them is kept
   * alive.
   */
  noteOrphans(ids: Iterable<bigint>): void {
    for (const id of ids) {
      this.forget(id);
      this.#orphans.add(id);
    }
  }

  /** Revokes those of the given leases that were recorded as orphans. */
  async revokeOrphans(ids: Iterable<bigint>): Promise<void> {
    await this.revoke(new Set([...ids].filter(id => this.#orphans.has(id))));
  }

  /**
   * Grants the leases that are not tracked yet. A lease that already exists at the destination is
   * adopted even if its TTL is too short, because recreating it would take it from any client that
   * holds it there.
   */
  async grant(grants: ReadonlyMap<bigint, number>): Promise<void> {
    const missing = [...grants].filter(([id]) => !this.#ttls.has(id));
    await inParallel(missing, REQUESTS_IN_FLIGHT, async ([id, sourceTtl]) => {
      this.#orphans.delete(id);
      if (await this.#grantNew(id, sourceTtl)) return;
      const wanted = this.#wantedTtl(sourceTtl);
      const ttl = await this.#fetchTtl(id);
      // It may have expired in the meantime.
      if (ttl <= 0 && (await this.#grantNew(id, sourceTtl))) return;
      if (ttl < wanted) {
        this.#logger.warn(
          { lease: id.toString(16), ttl, wanted },
          'a lease that already existed at the standby has a shorter TTL than --lease-ttl-floor requires',
        );
      }
      this.adopt(id, sourceTtl);
    });
  }

  /**
   * Revokes leases whose keys have been deleted. Each is removed from `ids` when done, so that a
   * retry handles only the rest. A lease that the destination does not have counts as revoked. A
   * lease that others may still use is not revoked, only no longer renewed.
   */
  async revoke(ids: Set<bigint>): Promise<void> {
    await inParallel([...ids], REQUESTS_IN_FLIGHT, async id => {
      const shared = this.#shared?.leases;
      this.forget(id);
      if (shared === undefined) await this.#revokeOne(id);
      else if (await shared.mayRevoke(id)) await this.#revokeShared(id);
      shared?.forget(id);
      this.#orphans.delete(id);
      ids.delete(id);
    });
  }

  /**
   * Revokes those of the given leases that an earlier process appears to have granted: they have no
   * keys, and a TTL of at least the floor. The TTL tells them apart from the short leases of the
   * --ha leader election, which may also be empty for a moment. Without a floor that is impossible,
   * so nothing is revoked; the leases then expire soon enough anyway.
   *
   * Removes each from `ids` when done, like `revoke`, and returns the number revoked.
   */
  async revokeAbandoned(ids: Set<bigint>, ofAnyTtl = false): Promise<number> {
    if (this.#floorSeconds === 0 && !ofAnyTtl) return 0;
    let revokedCount = 0;
    await inParallel([...ids], REQUESTS_IN_FLIGHT, async id => {
      const isLong = ofAnyTtl || (await this.#fetchTtl(id)) >= this.#floorSeconds;
      // The lease may have come into use during the lookups. Revoking it then would delete its keys
      // unnoticed.
      if (isLong && (await this.#isEmpty(id)) && !this.#ttls.has(id)) {
        await this.#revokeOne(id);
        revokedCount += 1;
      }
      ids.delete(id);
    });
    return revokedCount;
  }

  forget(id: bigint): void {
    this.#ttls.delete(id);
    this.#renewedMs.delete(id);
    this.#unanswered.delete(id);
    this.#awaited.delete(id);
    this.#unverified.delete(id);
    this.#tooShort.delete(id);
    if (this.#ttls.size === 0) this.#shortestTtl = Number.POSITIVE_INFINITY;
    this.#wheel.remove(id);
    this.#updateTimer();
  }

  #setTtl(id: bigint, ttl: number): void {
    this.onTracked?.(id);
    this.#ttls.set(id, ttl);
    this.#updateTimer();
    this.#renewedMs.set(id, nowMs());
    this.#shortestTtl = Math.min(this.#shortestTtl, ttl);
  }

  /** A lease's granted TTL at the destination, in seconds. */
  async #fetchTtl(id: bigint): Promise<number> {
    return (await leaseTimes(this.#client, id)).granted;
  }

  get #writer(): ClusterWriter {
    return required(this.writer, 'a permit to change leases');
  }

  async #isEmpty(id: bigint): Promise<boolean> {
    return (await leaseKeys(this.#client, id))?.length === 0;
  }

  /** Returns false if a lease with this ID already exists. */
  async #grantNew(id: bigint, sourceTtl: number): Promise<boolean> {
    try {
      const response = await this.#writer.leaseGrant(id, this.#wantedTtl(sourceTtl));
      if (response.error) {
        throw new SyncerError('DEST_REFUSED', `lease ${id.toString(16)}: ${response.error}`);
      }
      // The server raises a TTL that is below its own minimum.
      const { ttl } = response;
      this.#setTtl(id, ttl);
      this.#wheel.schedule(id, nowMs() + Math.random() * intervalMs(ttl));
      this.#shared?.leases.onGranted(id);
      this.stats.granted += 1;
      return true;
    } catch (error) {
      if (isEtcdError(error, 'lease already exists')) return false;
      throw error;
    }
  }

  async #revokeOne(id: bigint): Promise<void> {
    if (await revokeLease(this.#writer, id)) this.stats.revoked += 1;
    this.#orphans.delete(id);
  }

  async #revokeShared(id: bigint): Promise<void> {
    try {
      await this.#revokeOne(id);
    } catch (error) {
      // Since the lookup, a key that the login user may not write was bound to the lease, so the
      // lease must stay.
      if (!isEtcdError(error, 'permission denied')) throw error;
      this.#logger.info(
        { lease: id.toString(16) },
        'kept a lease that another writer has started to use',
      );
    }
  }

  #wantedTtl(sourceTtl: number): number {
    return destinationTtl(sourceTtl, this.#floorSeconds);
  }

  #updateTimer(): void {
    if (this.#isRenewing && this.#ttls.size > 0) {
      this.#timer ??= setInterval(() => this.#tick(), TICK_MS);
    } else {
      clearInterval(this.#timer);
      this.#timer = undefined;
    }
  }

  #tick(): void {
    const now = nowMs();
    const stallMs = Math.max(MIN_STALL_MS, Math.min(STALL_MS, intervalMs(this.#shortestTtl)));
    this.#streams.maintain(stallMs, intervalMs(this.#shortestTtl) * STREAM_LIFETIME_FRACTION);
    void this.#verifier.poll();
    const room = Math.min(MAX_PER_TICK, this.#streams.room);
    for (const id of this.#wheel.takeDue(now, room)) {
      const ttl = this.#ttls.get(id);
      if (ttl === undefined || this.#shared?.leases.requestRenewal(id) === false) continue;
      this.#unanswered.add(id);
      this.#streams.send(id);
      this.stats.keepalives += 1;
      this.#wheel.schedule(id, now + intervalMs(ttl));
    }
    void this.#shared?.leases.lookUpQueued();
  }

  #onDecided(id: bigint, action: LeaseAction): void {
    if (!this.#ttls.has(id)) return;
    if (action === 'renew') this.#wheel.schedule(id, nowMs());
    else if (action === 'leave') this.#awaited.delete(id);
    else this.forget(id);
  }

  #onKeepaliveResponse(id: bigint, ttl: number): void {
    const knownTtl = this.#ttls.get(id);
    if (knownTtl === undefined) return;
    if (ttl <= 0) this.#handleLost(id);
    // A member responds with the granted TTL, which may be lower than assumed. A proxy that cannot
    // renew responds with the remaining time. A lookup tells the two apart.
    else if (ttl < knownTtl) this.#verifier.add(id, ttl);
    else this.#onRenewed(id, ttl);
  }

  #onObserved(id: bigint, { granted, left, keepaliveTtl }: LeaseObservation): void {
    if (!this.#ttls.has(id)) return;
    if (left <= 0) this.#handleLost(id);
    else if (keepaliveTtl === granted) this.#onRenewed(id, granted);
    // Without a response, less than half the TTL remaining counts as not renewed, since a keepalive
    // is overdue by then.
    else if (keepaliveTtl !== undefined || left < granted / 2) this.#onNotRenewed(id, left);
  }

  #onRenewed(id: bigint, ttl: number): void {
    this.#renewedMs.set(id, nowMs());
    this.#unanswered.delete(id);
    this.#awaited.delete(id);
    const wasVerified = !this.#unverified.delete(id);
    const expected = this.#ttls.get(id) ?? 0;
    this.#shared?.leases.onRenewed(id);
    if (ttl === expected) return;
    // A lease's TTL changes only if it was revoked and granted again, which another pair's
    // promotion does. Any key bound to it at that moment is gone, so report it as lost.
    if (wasVerified && this.#shared?.leases.isInUse(id)) this.#onLost(id);
    if (ttl < expected && ttl >= this.#floorSeconds) this.#tooShort.add(id);
    this.#setTtl(id, ttl);
    this.#wheel.schedule(id, nowMs() + intervalMs(ttl));
  }

  #handleLost(id: bigint): void {
    this.forget(id);
    this.stats.lost += 1;
    this.#onLost(id);
  }

  /**
   * Reports a lease that the destination does not renew. It will expire with its keys, and is
   * restored once that is detected. Fails over to another endpoint, which may be able to renew it.
   */
  #onNotRenewed(id: bigint, remaining: number): void {
    this.#awaited.delete(id);
    const now = nowMs();
    const expiresMs = now + remaining * 1_000 + EXPIRY_MARGIN_MS;
    this.#wheel.schedule(id, Math.min(expiresMs, now + intervalMs(this.#ttls.get(id) ?? 0)));
    if (now - this.#reportedAtMs < REPORT_INTERVAL_MS) return;
    this.#reportedAtMs = now;
    const { endpoint, endpoints } = this.#client;
    const text = `${endpoint} does not renew leases: they expire at the standby after their TTL, and their keys are deleted`;
    this.#logger.error({ code: 'DEST_LEASES_END', lease: id.toString(16), remaining }, text);
    this.#onError(new SyncerError('DEST_LEASES_END', text));
    if (endpoints.length > 1) this.#client.failOver(endpoint);
  }
}

/** Maps a source lease's TTL to its TTL at the destination, in seconds. */
export function destinationTtl(sourceTtl: number, floorSeconds: number): number {
  return Math.max(sourceTtl, floorSeconds, 1);
}

/** Monotonic: a wall clock that is set back must not stop keepalives. */
function nowMs(): number {
  return performance.now();
}

function intervalMs(ttlSeconds: number): number {
  return (ttlSeconds * 1_000) / KEEPALIVES_PER_TTL;
}
