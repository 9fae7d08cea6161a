import { SyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import type { ByteString } from '../../base/model/bytes.ts';
import { inParallel } from '../../base/util/in-parallel.ts';
import { pause } from '../../base/util/pause.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { isEtcdError } from '../../etcd/client/grpc-errors.ts';
import { leaseKeys, leaseTimes, revokeLease } from '../../etcd/client/leases.ts';
import { KeepaliveStreams } from './keepalive-streams.ts';
import { LeaseDoubts, type LeaseSeen } from './lease-doubts.ts';
import type { LeaseScope } from './lease-scope.ts';
import { KeepaliveWheel } from './planner/keepalive-wheel.ts';
import type { TxnOp } from './planner/key-op.ts';
import { type LeaseAction, SharedLeases } from './shared-leases.ts';

const TICK_MS = 100;
/** Keepalives sent in one tick: 10,000 a second is what a server takes with ease. */
const MAX_PER_TICK = 1_000;
const REQUESTS_IN_FLIGHT = 64;
/** A keepalive goes out after this share of the TTL, so that two may be lost. */
const KEEPALIVE_SHARE = 3;
/** A lease whose remaining time we do not know may be about to end: its first keepalive goes out within this time. */
const FIRST_KEEPALIVE_MS = 1_000;
/**
 * A stream that answers nothing for this long is given up; sooner when the shortest TTL requires it: a third of the TTL
 * passes before the keepalive and a third before another endpoint is tried, which leaves one third.
 */
const STALL_MS = 10_000;
const LEAST_STALL_MS = 1_000;
/** A stream is used for this share of the time between two keepalives of a lease: the rest is for its last answers. */
const STREAM_SHARE = 1 / 2;
/** `renew` starts over on new streams when no answer comes for this long, and doubles the wait each time. */
const RENEW_MS = 2_000;
/** Least time between two reports that the destination does not renew leases. */
const TELL_MS = 60_000;
/** A server looks for leases that have ended every half second. */
const ENDED_MS = 1_500;

/** Counters for metrics and status. */
interface LeaseStats {
  keepalives: number;
  granted: number;
  revoked: number;
  lost: number;
}

/**
 * The leases that we hold at the destination: granted under the source's IDs with at least the floor as
 * TTL, and kept alive as long as the source has them. A lease that the destination lost is reported to `onLost`.
 * At a shared destination (see `setScope`), SharedLeases has to permit each keepalive and each revoke.
 */
export class LeaseKeeper {
  readonly stats: LeaseStats = { keepalives: 0, granted: 0, revoked: 0, lost: 0 };
  readonly #client: EtcdClient;
  readonly #floorSeconds: number;
  readonly #logger: Logger;
  readonly #onLost: (id: bigint) => void;
  readonly #onTrouble: (error: SyncerError) => void;
  /** TTL of each lease at the destination in seconds, as far as we know. */
  readonly #ttls = new Map<bigint, number>();
  readonly #wheel: KeepaliveWheel;
  readonly #streams: KeepaliveStreams;
  readonly #doubts: LeaseDoubts;
  /** When we last reported that leases are not renewed. */
  #toldAtMs = Number.NEGATIVE_INFINITY;
  readonly #unclaimed = new Set<bigint>();
  /** Adopted leases that no answer has shown to be renewed yet. */
  readonly #unseen = new Set<bigint>();
  /** Adopted leases that have turned out shorter than at the source, though as long as the floor, as ours are. */
  readonly #short = new Set<bigint>();
  /** Leases that `renew` waits for. */
  #awaited = new Set<bigint>();
  #timer: NodeJS.Timeout | undefined;
  /** undefined when this pair has the destination to itself. */
  #shared: { readonly scope: LeaseScope; readonly leases: SharedLeases } | undefined;
  /** The shortest TTL in seconds since there last were no leases. */
  #shortestTtl = Number.POSITIVE_INFINITY;

  constructor(
    client: EtcdClient,
    floorSeconds: number,
    logger: Logger,
    onLost: (id: bigint) => void,
    onTrouble: (error: SyncerError) => void = () => undefined,
  ) {
    this.#client = client;
    this.#floorSeconds = floorSeconds;
    this.#logger = logger;
    this.#onLost = onLost;
    this.#onTrouble = onTrouble;
    this.#doubts = new LeaseDoubts({
      client,
      logger,
      onSeen: (id, seen) => this.#seen(id, seen),
    });
    this.#wheel = new KeepaliveWheel(TICK_MS, nowMs());
    this.#streams = new KeepaliveStreams({
      client,
      logger,
      onAnswer: (id, ttl) => this.#answered(id, ttl),
      onUnanswered: (id, isStalled) => {
        if (this.#ttls.has(id)) this.#wheel.schedule(id, nowMs());
        if (isStalled) this.#doubts.add(id);
      },
    });
  }

  get size(): number {
    return this.#ttls.size;
  }

  /** Must be called before the first lease is granted or adopted. Later calls change nothing. */
  setScope(scope: LeaseScope): void {
    if (!scope.isShared || this.#shared !== undefined) return;
    const leases = new SharedLeases({
      client: this.#client,
      scope,
      logger: this.#logger,
      onDecided: (id, action) => this.#decided(id, action),
    });
    this.#shared = { scope, leases };
  }

  /** Notes that replicated keys are bound to a lease. At a shared destination it is renewed unconditionally from now on. */
  markInUse(id: bigint): void {
    const shared = this.#shared?.leases;
    if (shared === undefined) return;
    // The lease had ended at the destination, and another pair has granted it again.
    if (!this.#ttls.has(id)) this.adopt(id, 0);
    if (shared.isInUse(id)) return;
    // A lease that was left to others may be about to expire.
    if (shared.isOverdue(id)) this.#wheel.schedule(id, nowMs());
    shared.markInUse(id);
  }

  /** Notes the leases that a committed transaction has bound replicated keys to. */
  noteWritten(ops: ReadonlyMap<ByteString, TxnOp>): void {
    if (this.#shared === undefined) return;
    const { scope } = this.#shared;
    for (const [key, op] of ops) {
      if (op.kind !== 'delete' && op.lease !== 0n && scope.covers(key)) this.markInUse(op.lease);
    }
  }

  /** Sends keepalives from now on. */
  start(): void {
    this.#timer ??= setInterval(() => this.#tick(), TICK_MS);
  }

  /** Sends no keepalives until `start`, and ends the streams: a proxy renews leases by itself while they are open. */
  pause(): void {
    clearInterval(this.#timer);
    this.#timer = undefined;
    this.#streams.restart();
  }

  /**
   * Sends each of the leases a keepalive at once, and resolves when it is known of all that they were renewed, are gone, or
   * are not renewed by this destination (DEST_LEASES_END), or carry only foreign keys. Rejects with the signal's reason.
   */
  async renew(ids: readonly bigint[], signal: AbortSignal): Promise<void> {
    const due = new Set(ids.filter(id => this.#ttls.has(id)));
    this.#awaited = due;
    this.start();
    for (let patienceMs = RENEW_MS; due.size > 0; patienceMs *= 2) {
      // A proxy answers much later on a stream that has carried the lease before.
      this.#streams.restart();
      for (const id of due) this.#wheel.schedule(id, nowMs());
      let left = due.size;
      for (let sinceMs = nowMs(); due.size > 0 && nowMs() - sinceMs < patienceMs; ) {
        await pause(TICK_MS, signal);
        if (due.size < left) sinceMs = nowMs();
        left = due.size;
      }
    }
  }

  stop(): void {
    clearInterval(this.#timer);
    this.#streams.stop();
  }

  has(id: bigint): boolean {
    return this.#ttls.has(id);
  }

  /** True for a lease that was taken over from an earlier process, and not renewed by us so far. */
  isUnseen(id: bigint): boolean {
    return this.#unseen.has(id);
  }

  get hasShort(): boolean {
    return this.#short.size > 0;
  }

  /** Returns, once, the leases that an earlier process has granted with a shorter TTL than the source now has. */
  takeShort(): readonly bigint[] {
    const ids = [...this.#short];
    this.#short.clear();
    return ids;
  }

  /** The TTL in seconds that a lease has at the destination. It may be below the floor, if the floor was raised since. */
  ttlOf(id: bigint, sourceTtl: number): number {
    return this.#ttls.get(id) ?? this.#wantedTtl(sourceTtl);
  }

  /** Returns true when two TTLs of the source give the same TTL at the destination. */
  isSameTtl(a: number, b: number): boolean {
    return this.#wantedTtl(a) === this.#wantedTtl(b);
  }

  /** Returns true when the destination has the lease with the TTL wanted for `sourceTtl`. Errors: those of the client. */
  async isAsWanted(id: bigint, sourceTtl: number): Promise<boolean> {
    return (await this.#ttlThere(id)) === this.#wantedTtl(sourceTtl);
  }

  /** Returns true when `ttl` at the destination is at least the TTL wanted for `sourceTtl`. */
  isLongEnough(ttl: number, sourceTtl: number): boolean {
    return ttl >= this.#wantedTtl(sourceTtl);
  }

  /**
   * Takes over a lease that is at the destination already. Its true TTL comes with the answer to its first keepalive.
   */
  adopt(id: bigint, sourceTtl: number): void {
    this.#unseen.add(id);
    this.#note(id, this.#wantedTtl(sourceTtl));
    this.#wheel.schedule(id, nowMs() + Math.random() * FIRST_KEEPALIVE_MS);
  }

  /**
   * Keeps a lease alive that has just been granted with this TTL in seconds.
   *
   * @param share of the TTL, after which the first keepalive is due: 2 is half of it
   */
  hold(id: bigint, ttl: number, share = KEEPALIVE_SHARE): void {
    this.#note(id, ttl);
    this.#wheel.schedule(id, nowMs() + (ttl * 1_000) / share);
  }

  /**
   * Notes leases that were at the destination at the start though the state does not have them: those that
   * a process granted which died before it wrote their batch, those of an older state, and foreign ones. None is kept
   * alive.
   */
  noteUnclaimed(ids: Iterable<bigint>): void {
    for (const id of ids) {
      this.forget(id);
      this.#unclaimed.add(id);
    }
  }

  /** Revokes those of the leases that were noted as unclaimed. Errors: those of the client. */
  async revokeUnclaimed(ids: Iterable<bigint>): Promise<void> {
    await this.revoke(new Set([...ids].filter(id => this.#unclaimed.has(id))));
  }

  /**
   * Grants the leases that are not held yet. A lease that exists at the destination is adopted as it is, even when its
   * TTL is too short: somebody may hold it there, and would lose it if it were made anew.
   *
   * Errors: those of the client.
   */
  async grant(grants: ReadonlyMap<bigint, number>): Promise<void> {
    const missing = [...grants].filter(([id]) => !this.#ttls.has(id));
    await inParallel(missing, REQUESTS_IN_FLIGHT, async ([id, sourceTtl]) => {
      this.#unclaimed.delete(id);
      if (await this.#grantNew(id, sourceTtl)) return;
      const wanted = this.#wantedTtl(sourceTtl);
      const ttl = await this.#ttlThere(id);
      // It may have ended since.
      if (ttl <= 0 && (await this.#grantNew(id, sourceTtl))) return;
      if (ttl < wanted) {
        this.#logger.warn(
          { lease: id.toString(16), ttl, wanted },
          'a lease that was at the destination before lives shorter than --lease-ttl-floor asks',
        );
      }
      this.adopt(id, sourceTtl);
    });
  }

  /**
   * Revokes leases whose keys are gone, and takes each out of the set when it is done: another attempt has only the rest
   * to do. One that the destination does not know is gone as well. A lease that others may still use is only no longer
   * renewed.
   */
  async revoke(ids: Set<bigint>): Promise<void> {
    await inParallel([...ids], REQUESTS_IN_FLIGHT, async id => {
      const shared = this.#shared?.leases;
      this.forget(id);
      if (shared === undefined) await this.#revokeOne(id);
      else if (await shared.mayRevoke(id)) await this.#revokeShared(id);
      shared?.forget(id);
      this.#unclaimed.delete(id);
      ids.delete(id);
    });
  }

  /**
   * Revokes those of the leases that hold no keys and were granted for at least the floor, as ours are: an earlier
   * process granted them. A leader's lease, empty for a moment, is shorter. Without a floor ours cannot be recognized,
   * and they expire soon enough. Takes each out of the set when it is done, as `revoke` does, and returns how many were
   * revoked. Errors: those of the client.
   */
  async revokeAbandoned(ids: Set<bigint>): Promise<number> {
    if (this.#floorSeconds === 0) return 0;
    let gone = 0;
    await inParallel([...ids], REQUESTS_IN_FLIGHT, async id => {
      const isLong = (await this.#ttlThere(id)) >= this.#floorSeconds;
      // The lease may have become ours meanwhile. If we revoked and forgot it, nobody would notice that its keys are
      // gone.
      if (isLong && (await this.#isEmpty(id)) && !this.#ttls.has(id)) {
        await this.#revokeOne(id);
        gone += 1;
      }
      ids.delete(id);
    });
    return gone;
  }

  forget(id: bigint): void {
    this.#ttls.delete(id);
    this.#awaited.delete(id);
    this.#unseen.delete(id);
    this.#short.delete(id);
    if (this.#ttls.size === 0) this.#shortestTtl = Number.POSITIVE_INFINITY;
    this.#wheel.remove(id);
  }

  #note(id: bigint, ttl: number): void {
    this.#ttls.set(id, ttl);
    this.#shortestTtl = Math.min(this.#shortestTtl, ttl);
  }

  /** The TTL in seconds that a lease has at the destination. */
  async #ttlThere(id: bigint): Promise<number> {
    return (await leaseTimes(this.#client, id)).granted;
  }

  async #isEmpty(id: bigint): Promise<boolean> {
    return (await leaseKeys(this.#client, id))?.length === 0;
  }

  /** False when there is a lease of this ID already. */
  async #grantNew(id: bigint, sourceTtl: number): Promise<boolean> {
    try {
      const answer = await this.#client.leaseGrant(id, this.#wantedTtl(sourceTtl));
      if (answer.error) {
        throw new SyncerError('DEST_REFUSED', `lease ${id.toString(16)}: ${answer.error}`);
      }
      // The server raises what is below its own minimum.
      const { ttl } = answer;
      this.#note(id, ttl);
      this.#wheel.schedule(id, nowMs() + Math.random() * intervalMs(ttl));
      this.#shared?.leases.granted(id);
      this.stats.granted += 1;
      return true;
    } catch (error) {
      if (isEtcdError(error, 'lease already exists')) return false;
      throw error;
    }
  }

  async #revokeOne(id: bigint): Promise<void> {
    if (await revokeLease(this.#client, id)) this.stats.revoked += 1;
    this.#unclaimed.delete(id);
  }

  async #revokeShared(id: bigint): Promise<void> {
    try {
      await this.#revokeOne(id);
    } catch (error) {
      // A key that our user may not write was bound since the lookup, so the lease has to stay.
      if (!isEtcdError(error, 'permission denied')) throw error;
      this.#logger.info(
        { lease: id.toString(16) },
        'kept a lease that another writer has begun to use',
      );
    }
  }

  #wantedTtl(sourceTtl: number): number {
    return destinationTtl(sourceTtl, this.#floorSeconds);
  }

  #tick(): void {
    if (this.#ttls.size === 0) return;
    const now = nowMs();
    const stallMs = Math.max(LEAST_STALL_MS, Math.min(STALL_MS, intervalMs(this.#shortestTtl)));
    this.#streams.tend(stallMs, intervalMs(this.#shortestTtl) * STREAM_SHARE);
    void this.#doubts.ask();
    const room = Math.min(MAX_PER_TICK, this.#streams.room);
    for (const id of this.#wheel.due(now, room)) {
      const ttl = this.#ttls.get(id);
      if (ttl === undefined || this.#shared?.leases.requestRenewal(id) === false) continue;
      this.#streams.send(id);
      this.stats.keepalives += 1;
      this.#wheel.schedule(id, now + intervalMs(ttl));
    }
    void this.#shared?.leases.lookUpQueued();
  }

  #decided(id: bigint, action: LeaseAction): void {
    if (!this.#ttls.has(id)) return;
    if (action === 'renew') this.#wheel.schedule(id, nowMs());
    else if (action === 'leave') this.#awaited.delete(id);
    else this.forget(id);
  }

  #answered(id: bigint, ttl: number): void {
    const known = this.#ttls.get(id);
    if (known === undefined) return;
    if (ttl <= 0) this.#lost(id);
    // A member answers with the granted TTL, which we may not know; a proxy that can't renew answers with the time
    // left.
    else if (ttl < known) this.#doubts.add(id, ttl);
    else this.#renewed(id, ttl);
  }

  #seen(id: bigint, { granted, left, answered }: LeaseSeen): void {
    if (!this.#ttls.has(id)) return;
    if (left <= 0) this.#lost(id);
    else if (answered === granted) this.#renewed(id, granted);
    // Without an answer, less than half the TTL left counts as not renewed: two keepalives were due by then.
    else if (answered !== undefined || left < granted / 2) this.#notRenewed(id, left);
  }

  #renewed(id: bigint, ttl: number): void {
    this.#awaited.delete(id);
    const wasSeen = !this.#unseen.delete(id);
    const expected = this.#ttls.get(id) ?? 0;
    this.#shared?.leases.renewed(id);
    if (ttl === expected) return;
    // Another pair's promotion has recreated the lease. A key that was bound to it at that moment is gone.
    if (wasSeen && this.#shared?.leases.isInUse(id)) this.#onLost(id);
    if (ttl < expected && ttl >= this.#floorSeconds) this.#short.add(id);
    this.#note(id, ttl);
    this.#wheel.schedule(id, nowMs() + intervalMs(ttl));
  }

  #lost(id: bigint): void {
    this.forget(id);
    this.stats.lost += 1;
    this.#onLost(id);
  }

  /**
   * Reports a lease that is not renewed: it will expire with its keys, and is restored once we notice. Tries another
   * endpoint, which may do better.
   */
  #notRenewed(id: bigint, remaining: number): void {
    this.#awaited.delete(id);
    const now = nowMs();
    const endsMs = now + remaining * 1_000 + ENDED_MS;
    this.#wheel.schedule(id, Math.min(endsMs, now + intervalMs(this.#ttls.get(id) ?? 0)));
    if (now - this.#toldAtMs < TELL_MS) return;
    this.#toldAtMs = now;
    const { endpoint, endpoints } = this.#client;
    const text = `${endpoint} does not renew leases: those there end after their TTL, with their keys`;
    this.#logger.error({ code: 'DEST_LEASES_END', lease: id.toString(16), remaining }, text);
    this.#onTrouble(new SyncerError('DEST_LEASES_END', text));
    if (endpoints.length > 1) this.#client.failOver(endpoint);
  }
}

/** The seconds that a lease of the source is given at the destination. */
export function destinationTtl(sourceTtl: number, floorSeconds: number): number {
  return Math.max(sourceTtl, floorSeconds, 1);
}

/** Monotonic: a wall clock that is set back must not stop keepalives. */
function nowMs(): number {
  return performance.now();
}

function intervalMs(ttlSeconds: number): number {
  return (ttlSeconds * 1_000) / KEEPALIVE_SHARE;
}
