import type { ClientDuplexStream, ServiceError } from '@grpc/grpc-js';
import { errorText, SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import type { ByteString } from '../../base/model/bytes.ts';
import { Condition } from '../../base/util/condition.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { toNumber } from '../../etcd/client/int64.ts';
import { NO_LEASE } from '../../etcd/client/own-writes.ts';
import type { Fence, WriteGate } from '../../etcd/client/write-gate.ts';
import type { etcdserverpb as pb } from '../../etcd/wire/generated/rpc.js';
import {
  campaign,
  type InstanceIdentity,
  isSameInstance,
  type Leader,
  type LeaderLease,
  readLastLeader,
  readLeader,
} from './leader-key.ts';

/** Keepalives per lease TTL. */
const RENEWALS_PER_TTL = 5;
/**
 * A stream that is silent for the TTL divided by this is abandoned, and the client moves to the
 * next endpoint.
 */
const STALL_TTL_DIVISOR = 3;
/** How many renewals wait for a predecessor's key to expire. A restarted destination extends its lease. */
const LEFTOVER_RENEWALS = 3 * RENEWALS_PER_TTL;

type KeepAliveStream = ClientDuplexStream<bigint, pb.LeaseKeepAliveResponse>;

export interface LeadershipOptions {
  /**
   * A dedicated client with short deadlines, so that the writer's requests cannot delay a
   * keepalive.
   */
  readonly client: EtcdClient;
  readonly key: ByteString;
  readonly instance: InstanceIdentity;
  readonly ttlSeconds: number;
  readonly logger: Logger;
}

/**
 * Keeps this instance the active one under --ha, by renewing the lease of its leader key at the
 * destination.
 *
 * The leadership lapses when one TTL has passed since the last acknowledged keepalive was sent. No
 * other instance can lead before then. A lapse only pauses writes, and the leadership is regained
 * as soon as the destination allows. Otherwise every destination outage would cause a takeover, and
 * with it a new learner in the source.
 *
 * The leadership is lost for good when another instance leads, or has led in the meantime. This
 * instance's pending writes may then be older than what that one wrote.
 */
export class Leadership implements WriteGate {
  readonly #options: LeadershipOptions;
  #lease: LeaderLease;
  /** When the leadership lapses, by performance.now(). */
  #deadlineMs: number;
  /** See `lapsed`. */
  #predecessor: InstanceIdentity | undefined;
  #leftoverSightings = 0;
  #successor: InstanceIdentity | undefined;
  #stream: KeepAliveStream | undefined;
  #endpoint = '';
  /** When the keepalive on the open stream was sent. */
  #sentAtMs = 0;
  #wasHeld = true;
  #isStopped = false;
  #timer: NodeJS.Timeout | undefined;
  #running: Promise<void> = Promise.resolve();
  #resigning: Promise<void> | undefined;
  readonly #changed = new Condition();

  constructor(options: LeadershipOptions, lease: LeaderLease) {
    this.#options = options;
    this.#lease = lease;
    this.#deadlineMs = deadlineOf(lease);
  }

  /**
   * Returns a leadership for a destination that allows no election now. It permits no write until it
   * has won one, and is lost if any other instance has led since `predecessor`.
   */
  static lapsed(options: LeadershipOptions, predecessor: InstanceIdentity): Leadership {
    const none = {
      leaseId: NO_LEASE,
      createRevision: -1,
      grantedAtMs: Number.NEGATIVE_INFINITY,
    };
    const leadership = new Leadership(options, { ...none, ttlSeconds: options.ttlSeconds });
    leadership.#predecessor = predecessor;
    return leadership;
  }

  /**
   * Starts renewing the lease.
   *
   * @param onLost called once, when another instance leads or has led
   */
  start(onLost: (successor: InstanceIdentity) => void): void {
    const renewAndReschedule = async (): Promise<void> => {
      await this.#renew();
      if (this.#successor !== undefined) onLost(this.#successor);
      if (this.#isStopped) return;
      this.#timer = setTimeout(
        () => {
          this.#running = renewAndReschedule();
        },
        (this.#lease.ttlSeconds * 1_000) / RENEWALS_PER_TTL,
      );
    };
    this.#running = renewAndReschedule();
  }

  get isHeld(): boolean {
    return this.#successor === undefined && this.remainingMs > 0;
  }

  get remainingMs(): number {
    return Math.max(0, this.#deadlineMs - performance.now());
  }

  /** Throws unless this instance may write now. */
  check(): void {
    if (this.#successor !== undefined) throw fencedBy(this.#successor);
    if (!this.isHeld) {
      throw new SyncerError(
        'DEST_UNREACHABLE',
        "this instance's leader lease has lapsed: writes are paused",
      );
    }
  }

  /**
   * The leader key and its create revision. A transaction that compares them fails once this
   * instance no longer leads.
   */
  get fence(): Fence {
    return { key: this.#options.key, createRevision: this.#lease.createRevision };
  }

  /** Ends a lapsed leadership in favor of another instance, which has taken over without an election. */
  yieldTo(successor: InstanceIdentity): void {
    if (this.isHeld || this.#isStopped || isSameInstance(successor, this.#options.instance)) return;
    this.#lostTo(successor);
  }

  /** Waits until the leadership is held, lost or resigned. Returns true if it is held. */
  async settled(signal: AbortSignal): Promise<boolean> {
    const isSettled = (): boolean =>
      this.isHeld || this.#successor !== undefined || this.#isStopped;
    while (!isSettled()) await this.#changed.until(isSettled, { signal });
    return this.isHeld;
  }

  /**
   * Gives up the leadership, so that another instance need not wait for the lease to expire.
   * Idempotent.
   */
  resign(): Promise<void> {
    this.#resigning ??= this.#resign();
    return this.#resigning;
  }

  async #resign(): Promise<void> {
    const { client, logger } = this.#options;
    this.#isStopped = true;
    clearTimeout(this.#timer);
    this.#closeStream();
    await this.#running;
    this.#changed.notify();
    if (this.#successor !== undefined) return;
    this.#deadlineMs = 0;
    try {
      await client.revokeOwnLease(this.#lease.leaseId);
    } catch (error) {
      logger.info(
        { reason: errorText(error) },
        'could not revoke the leader lease: leaving it to expire',
      );
    }
  }

  /** Never rejects. The next call retries whatever failed. */
  async #renew(): Promise<void> {
    const { logger } = this.#options;
    if (this.#wasHeld && !this.isHeld) {
      logger.warn({ code: 'DEST_UNREACHABLE' }, 'the leader lease has lapsed');
    }
    this.#wasHeld = this.isHeld;
    try {
      // After a lapse, send a keepalive only once a read of the key has succeeded. If requests
      // arrive but responses are lost, keepalives would renew the lease of an instance that cannot
      // write, and no other could take over.
      if (this.isHeld) await this.#keepAlive();
      const leader = await this.#findLeader();
      if (leader === undefined) await this.#reacquire();
      else if (leader.createRevision !== this.#lease.createRevision) this.#onOtherLeader(leader);
      else if (!this.isHeld) await this.#keepAlive();
    } catch (error) {
      const { code, message } = toSyncerError(error);
      logger.debug({ code, reason: message }, 'could not renew the leader lease');
    }
    this.#changed.notify();
  }

  async #findLeader(): Promise<Leader | undefined> {
    const { client, key, instance } = this.#options;
    const leader = await readLeader(client, key);
    if (leader === undefined || leader.createRevision === this.#lease.createRevision) return leader;
    if (!isSameInstance(leader, instance)) return leader;
    // An earlier campaign won the key, but its response was lost. That lease is not being renewed,
    // so revoke it.
    await client.revokeOwnLease(leader.leaseId);
    return undefined;
  }

  /**
   * Opens a new stream for each keepalive, because `etcd grpc-proxy` is very slow to answer a
   * second one on the same stream.
   */
  async #keepAlive(): Promise<void> {
    const { client } = this.#options;
    if (this.#stream !== undefined) {
      const stallMs = (this.#lease.ttlSeconds * 1_000) / STALL_TTL_DIVISOR;
      if (performance.now() - this.#sentAtMs <= stallMs) return;
      this.#onStreamEnd(this.#stream);
    }
    const stream = await client.keepAlive();
    this.#endpoint = client.endpoint;
    stream.on('data', (response: pb.LeaseKeepAliveResponse) => this.#onResponse(stream, response));
    stream.on('error', (error: ServiceError) => this.#onStreamEnd(stream, error));
    stream.on('end', () => this.#onStreamEnd(stream));
    this.#stream = stream;
    if (this.#isStopped) {
      this.#closeStream();
      return;
    }
    this.#sentAtMs = performance.now();
    stream.write(this.#lease.leaseId);
  }

  #onResponse(stream: KeepAliveStream, response: pb.LeaseKeepAliveResponse): void {
    if (stream !== this.#stream) return;
    this.#closeStream();
    // The lease has expired. The next renewal will find the key missing.
    if (toNumber(response.TTL) <= 0) return;
    this.#deadlineMs = Math.max(this.#deadlineMs, this.#sentAtMs + toNumber(response.TTL) * 1_000);
    this.#changed.notify();
  }

  #onStreamEnd(stream: KeepAliveStream, error?: ServiceError): void {
    if (stream !== this.#stream) return;
    this.#closeStream();
    const { client } = this.#options;
    if (error === undefined || !client.dropTokenAfter(error)) client.failOver(this.#endpoint);
  }

  #closeStream(): void {
    const stream = this.#stream;
    this.#stream = undefined;
    stream?.cancel();
  }

  /** Campaigns again after the leader key has expired or was deleted. */
  async #reacquire(): Promise<void> {
    const { client, key, instance, ttlSeconds, logger } = this.#options;
    if (this.#isStopped) return;
    const last = await readLastLeader(client, key);
    const expected = [instance, this.#predecessor ?? instance];
    if (last !== undefined && !expected.some(each => isSameInstance(last, each))) {
      this.#lostTo(last);
      return;
    }
    const lease = await campaign(client, key, instance, ttlSeconds, last);
    // Another instance won the race. The next renewal will find it.
    if (lease === undefined) return;
    this.#closeStream();
    this.#predecessor = undefined;
    this.#lease = lease;
    this.#deadlineMs = deadlineOf(lease);
    logger.warn(
      { lease: lease.leaseId.toString(16) },
      'regained the leadership: no other instance took over in the meantime',
    );
  }

  /** The predecessor's key may date from before the outage. Only one that does not expire is a takeover. */
  #onOtherLeader(leader: Leader): void {
    const mayBeLeftover = this.#predecessor && isSameInstance(leader, this.#predecessor);
    if (mayBeLeftover && this.#leftoverSightings < LEFTOVER_RENEWALS) this.#leftoverSightings += 1;
    else this.#lostTo(leader);
  }

  #lostTo(successor: InstanceIdentity): void {
    this.#successor = successor;
    this.#isStopped = true;
    this.#closeStream();
  }
}

/** Returns the error for a write attempted after another instance has taken over. */
export function fencedBy({ id, name }: InstanceIdentity): SyncerError {
  return new SyncerError('DEST_FENCED', `instance ${name} has taken over`, { writer: name, id });
}

function deadlineOf({ grantedAtMs, ttlSeconds }: LeaderLease): number {
  return grantedAtMs + ttlSeconds * 1_000;
}
