import type { ClientDuplexStream, ServiceError } from '@grpc/grpc-js';
import { errorText, SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import type { ByteString } from '../../base/model/bytes.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { toNumber } from '../../etcd/client/int64.ts';
import type { Fence, WriteGate } from '../../etcd/client/write-gate.ts';
import type { etcdserverpb as pb } from '../../etcd/wire/generated/rpc.js';
import {
  campaign,
  isSameReplica,
  type Leader,
  type Mandate,
  type ReplicaName,
  readLastLeader,
  readLeader,
} from './leader-key.ts';

/** Keepalives per lease TTL. */
const BEATS = 5;
/**
 * A stream that is silent for the TTL divided by this is abandoned, and the client moves to the
 * next endpoint.
 */
const STALL_SHARE = 3;

type KeepAliveStream = ClientDuplexStream<bigint, pb.LeaseKeepAliveResponse>;

export interface LeadershipOptions {
  /**
   * A dedicated client with short deadlines, so that the writer's requests cannot delay a
   * keepalive.
   */
  readonly client: EtcdClient;
  readonly key: ByteString;
  readonly replica: ReplicaName;
  readonly ttlSeconds: number;
  readonly logger: Logger;
}

/**
 * Holds the leadership by keeping its lease alive.
 *
 * The leadership lapses when one TTL has passed since the last acknowledged keepalive was sent. No
 * other instance can lead before then. A lapsed leadership is regained as soon as the destination
 * allows, because a destination outage must not cost the source its learner.
 *
 * The leadership is lost for good when another instance leads, or has led in the meantime. This
 * instance's pending writes may then be older than what that one wrote.
 */
export class Leadership implements WriteGate {
  readonly #options: LeadershipOptions;
  #mandate: Mandate;
  #deadlineMs: number;
  #successor: ReplicaName | undefined;
  #stream: KeepAliveStream | undefined;
  #endpoint = '';
  /** When the keepalive on the open stream was sent. */
  #sentAtMs = 0;
  #wasHeld = true;
  #isStopped = false;
  #timer: NodeJS.Timeout | undefined;
  #running: Promise<void> = Promise.resolve();
  #resigning: Promise<void> | undefined;
  readonly #waiting = new Set<() => void>();

  constructor(options: LeadershipOptions, mandate: Mandate) {
    this.#options = options;
    this.#mandate = mandate;
    this.#deadlineMs = deadlineOf(mandate);
  }

  /**
   * Starts renewing the lease.
   *
   * @param onLost called once, when another instance leads or has led
   */
  start(onLost: (successor: ReplicaName) => void): void {
    const beat = async (): Promise<void> => {
      await this.#beat();
      if (this.#successor !== undefined) onLost(this.#successor);
      if (this.#isStopped) return;
      this.#timer = setTimeout(
        () => {
          this.#running = beat();
        },
        (this.#mandate.ttlSeconds * 1_000) / BEATS,
      );
    };
    this.#running = beat();
  }

  get isHeld(): boolean {
    return this.#successor === undefined && this.remainingMs > 0;
  }

  get remainingMs(): number {
    return Math.max(0, this.#deadlineMs - performance.now());
  }

  check(): void {
    if (this.#successor !== undefined) throw fencedBy(this.#successor);
    if (!this.isHeld) {
      throw new SyncerError('DEST_UNREACHABLE', "this instance's leader lease has lapsed: writes are paused");
    }
  }

  get fence(): Fence {
    return { key: this.#options.key, createRevision: this.#mandate.createRevision };
  }

  /** Waits until the leadership is held, lost or resigned. Returns true if it is held. */
  async settled(signal: AbortSignal): Promise<boolean> {
    while (!this.isHeld && this.#successor === undefined && !this.#isStopped) {
      signal.throwIfAborted();
      await new Promise<void>(resolve => {
        const tell = (): void => {
          signal.removeEventListener('abort', tell);
          resolve();
        };
        this.#waiting.add(tell);
        signal.addEventListener('abort', tell);
      });
    }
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
    this.#tell();
    if (this.#successor !== undefined) return;
    this.#deadlineMs = 0;
    try {
      await client.leaseRevoke(this.#mandate.leaseId);
    } catch (error) {
      logger.info({ reason: errorText(error) }, 'could not revoke the leader lease: leaving it to expire');
    }
  }

  /** Never rejects. The next beat retries whatever failed. */
  async #beat(): Promise<void> {
    const { logger } = this.#options;
    if (this.#wasHeld && !this.isHeld) {
      logger.warn({ code: 'DEST_UNREACHABLE' }, 'the leader lease has lapsed');
    }
    this.#wasHeld = this.isHeld;
    try {
      // After a lapse, read the key before sending a keepalive. If only the responses are being
      // lost, keepalives would stop other instances from taking over.
      if (this.isHeld) await this.#keepAlive();
      const leader = await this.#findLeader();
      if (leader === undefined) await this.#takeAgain();
      else if (leader.createRevision !== this.#mandate.createRevision) this.#lostTo(leader);
      else if (!this.isHeld) await this.#keepAlive();
    } catch (error) {
      const { code, message } = toSyncerError(error);
      logger.debug({ code, reason: message }, 'could not renew the leader lease');
    }
    this.#tell();
  }

  async #findLeader(): Promise<Leader | undefined> {
    const { client, key, replica } = this.#options;
    const leader = await readLeader(client, key);
    if (leader === undefined || leader.createRevision === this.#mandate.createRevision)
      return leader;
    if (!isSameReplica(leader, replica)) return leader;
    // An earlier campaign won the key, but its response was lost. That lease is not being renewed,
    // so revoke it.
    await client.leaseRevoke(leader.leaseId);
    return undefined;
  }

  /**
   * Opens a new stream for each keepalive, because `etcd grpc-proxy` is very slow to answer a
   * second one on the same stream.
   */
  async #keepAlive(): Promise<void> {
    const { client } = this.#options;
    if (this.#stream !== undefined) {
      const stallMs = (this.#mandate.ttlSeconds * 1_000) / STALL_SHARE;
      if (performance.now() - this.#sentAtMs <= stallMs) return;
      this.#ended(this.#stream);
    }
    this.#endpoint = client.endpoint;
    const stream = await client.keepAlive();
    stream.on('data', (answer: pb.LeaseKeepAliveResponse) => this.#answered(stream, answer));
    stream.on('error', (error: ServiceError) => this.#ended(stream, error));
    stream.on('end', () => this.#ended(stream));
    this.#stream = stream;
    if (this.#isStopped) {
      this.#closeStream();
      return;
    }
    this.#sentAtMs = performance.now();
    stream.write(this.#mandate.leaseId);
  }

  #answered(stream: KeepAliveStream, answer: pb.LeaseKeepAliveResponse): void {
    if (stream !== this.#stream) return;
    this.#closeStream();
    // The lease has expired. The next beat will find the key missing.
    if (toNumber(answer.TTL) <= 0) return;
    this.#deadlineMs = Math.max(this.#deadlineMs, this.#sentAtMs + toNumber(answer.TTL) * 1_000);
    this.#tell();
  }

  #ended(stream: KeepAliveStream, error?: ServiceError): void {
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
  async #takeAgain(): Promise<void> {
    const { client, key, replica, ttlSeconds, logger } = this.#options;
    if (this.#isStopped) return;
    const last = await readLastLeader(client, key);
    if (last !== undefined && !isSameReplica(last, replica)) {
      this.#lostTo(last);
      return;
    }
    const mandate = await campaign(client, key, replica, ttlSeconds, last);
    // Another instance won the race. The next beat will find it.
    if (mandate === undefined) return;
    this.#closeStream();
    this.#mandate = mandate;
    this.#deadlineMs = deadlineOf(mandate);
    logger.warn(
      { lease: mandate.leaseId.toString(16) },
      'regained the leadership: no other instance took over in the meantime',
    );
  }

  #lostTo(successor: ReplicaName): void {
    this.#successor = successor;
    this.#isStopped = true;
    this.#closeStream();
  }

  #tell(): void {
    if (!this.isHeld && this.#successor === undefined && !this.#isStopped) return;
    for (const resolve of this.#waiting) resolve();
    this.#waiting.clear();
  }
}

/** Returns the error for a write attempted after another instance has taken over. */
export function fencedBy({ id, name }: ReplicaName): SyncerError {
  return new SyncerError('DEST_FENCED', `instance ${name} has taken over`, { writer: name, id });
}

function deadlineOf({ grantedAtMs, ttlSeconds }: Mandate): number {
  return grantedAtMs + ttlSeconds * 1_000;
}
