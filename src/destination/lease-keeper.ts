import type { EtcdClient } from '../etcd/etcd-client.ts';
import { isEtcdError } from '../etcd/grpc-errors.ts';
import { toLong, toNumber } from '../etcd/int64.ts';
import { leaseKeys, leaseTimes, revokeLease } from '../etcd/leases.ts';
import { SyncerError } from '../ops/errors.ts';
import { inParallel } from '../ops/in-parallel.ts';
import type { Logger } from '../ops/logger.ts';
import { pause } from '../ops/pause.ts';
import { KeepaliveStreams } from './keepalive-streams.ts';
import { LeaseDoubts, type LeaseSeen } from './lease-doubts.ts';
import { KeepaliveWheel } from './planner/keepalive-wheel.ts';

const TICK_MS = 100;
/** Keepalives sent in one tick: 10,000 a second is what a server takes with ease. */
const MAX_PER_TICK = 1_000;
const REQUESTS_IN_FLIGHT = 64;
/** A keepalive goes out after this share of the TTL, so that two may be lost. */
const KEEPALIVE_SHARE = 3;
/** A lease whose time we did not see begin may be about to end: its first keepalive goes out within this. */
const FIRST_KEEPALIVE_MS = 1_000;
/**
 * A stream that answers nothing for so long is given up; sooner when the shortest TTL asks for it: with a
 * third of it gone before the keepalive and a third before another endpoint is tried, one is left.
 */
const STALL_MS = 10_000;
const LEAST_STALL_MS = 1_000;
/** A stream is used for this share of the time between two keepalives of a lease: the rest is for its last answers. */
const STREAM_SHARE = 1 / 2;
/** `renew` begins anew on other streams when no answer comes for so long, and has twice the patience then. */
const RENEW_MS = 2_000;
/** A destination that does not renew leases is told of so often. */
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
 * TTL, and kept alive as long as the source has them. What the destination lost is told to `onLost`.
 */
export class LeaseKeeper {
  readonly stats: LeaseStats = { keepalives: 0, granted: 0, revoked: 0, lost: 0 };
  readonly #client: EtcdClient;
  readonly #floorSeconds: number;
  readonly #logger: Logger;
  readonly #onLost: (id: bigint) => void;
  readonly #onTrouble: (error: SyncerError) => void;
  /** TTL at the destination in seconds, as far as it was told to us. */
  readonly #ttls = new Map<bigint, number>();
  readonly #wheel: KeepaliveWheel;
  readonly #streams: KeepaliveStreams;
  readonly #doubts: LeaseDoubts;
  /** Told that leases are not renewed. */
  #toldAtMs = Number.NEGATIVE_INFINITY;
  readonly #unclaimed = new Set<bigint>();
  /** Taken over, and nothing was heard of them since. */
  readonly #unseen = new Set<bigint>();
  /** Those that `renew` waits for. */
  #awaited = new Set<bigint>();
  #timer: NodeJS.Timeout | undefined;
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

  /** Sends keepalives from now on. */
  start(): void {
    this.#timer ??= setInterval(() => this.#tick(), TICK_MS);
  }

  /** Sends none until `start`, and ends the streams: a proxy goes on by itself while they are open. */
  pause(): void {
    clearInterval(this.#timer);
    this.#timer = undefined;
    this.#streams.restart();
  }

  /**
   * Sends each of the leases a keepalive at once, and resolves when it is known of all that they were renewed, are gone, or
   * are not renewed by this destination (DEST_LEASES_END). Rejects with the signal's reason.
   */
  async renew(ids: readonly bigint[], signal: AbortSignal): Promise<void> {
    const due = new Set(ids.filter(id => this.#ttls.has(id)));
    this.#awaited = due;
    this.start();
    for (let patienceMs = RENEW_MS; due.size > 0; patienceMs *= 2) {
      // On a stream that has named it before, a proxy answers much later.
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

  /** Taken over from a process before us, and not kept alive by us so far. */
  isUnseen(id: bigint): boolean {
    return this.#unseen.has(id);
  }

  /**
   * The TTL in seconds that a lease has at the destination. It may be shorter than the floor asks: that may have been raised
   * since.
   */
  ttlOf(id: bigint, sourceTtl: number): number {
    return this.#ttls.get(id) ?? this.#wantedTtl(sourceTtl);
  }

  /** Whether two TTLs of the source make the same lease at the destination. */
  isSameTtl(a: number, b: number): boolean {
    return this.#wantedTtl(a) === this.#wantedTtl(b);
  }

  /**
   * Whether the destination has the lease with the TTL that it gets for this one of the source. Errors: those of the
   * client.
   */
  async isAsWanted(id: bigint, sourceTtl: number): Promise<boolean> {
    return (await this.#ttlThere(id)) === this.#wantedTtl(sourceTtl);
  }

  /** Whether a lease with this TTL at the destination lives as long as one of the source is to. */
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
   * Grants all that are not held yet. One that exists at the destination is taken as it is, also when it lives shorter than
   * it should: somebody may hold it there, and would lose it if it were made anew.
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
   * to do. One that the destination does not know is gone as well. Errors: those of the client.
   */
  async revoke(ids: Set<bigint>): Promise<void> {
    await inParallel([...ids], REQUESTS_IN_FLIGHT, async id => {
      this.forget(id);
      await this.#revokeOne(id);
      ids.delete(id);
    });
  }

  /**
   * Revokes those of the leases that hold no keys and were granted for at least the floor, as ours are: a
   * process of before us granted them. A leader's lease, empty for a moment, is shorter; without a floor none is
   * known for ours, and they end by themselves soon enough. Takes each out of the set when it is done, as `revoke` does, and
   * returns how many went. Errors: those of the client.
   */
  async revokeAbandoned(ids: Set<bigint>): Promise<number> {
    if (this.#floorSeconds === 0) return 0;
    let gone = 0;
    await inParallel([...ids], REQUESTS_IN_FLIGHT, async id => {
      const isLong = (await this.#ttlThere(id)) >= this.#floorSeconds;
      // It may have become ours meanwhile. Were it forgotten, nobody would learn that its keys go with it.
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
      const answer = await this.#client.leaseGrant(toLong(id), this.#wantedTtl(sourceTtl));
      if (answer.error) {
        throw new SyncerError('DEST_REFUSED', `lease ${id.toString(16)}: ${answer.error}`);
      }
      // The server raises what is below its own minimum.
      const ttl = toNumber(answer.TTL);
      this.#note(id, ttl);
      this.#wheel.schedule(id, nowMs() + Math.random() * intervalMs(ttl));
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
      if (ttl === undefined) continue;
      this.#streams.send(id);
      this.stats.keepalives += 1;
      this.#wheel.schedule(id, now + intervalMs(ttl));
    }
  }

  #answered(id: bigint, ttl: number): void {
    const known = this.#ttls.get(id);
    if (known === undefined) return;
    if (ttl <= 0) this.#lost(id);
    // A member answers with the TTL that was granted, which may not be known; a proxy that can't renew with what is left.
    else if (ttl < known) this.#doubts.add(id, ttl);
    else this.#renewed(id, ttl);
  }

  #seen(id: bigint, { granted, left, answered }: LeaseSeen): void {
    if (!this.#ttls.has(id)) return;
    if (left <= 0) this.#lost(id);
    else if (answered === granted) this.#renewed(id, granted);
    // Without an answer: two keepalives were due by then.
    else if (answered !== undefined || left < granted / 2) this.#notRenewed(id, left);
  }

  #renewed(id: bigint, ttl: number): void {
    this.#awaited.delete(id);
    this.#unseen.delete(id);
    if (ttl === this.#ttls.get(id)) return;
    this.#note(id, ttl);
    this.#wheel.schedule(id, nowMs() + intervalMs(ttl));
  }

  #lost(id: bigint): void {
    this.forget(id);
    this.stats.lost += 1;
    this.#onLost(id);
  }

  /** It ends with its keys, and comes back when we know. Another endpoint may do better. */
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
