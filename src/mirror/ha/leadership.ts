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

/** Keepalives in the lifetime of the lease. */
const BEATS = 5;
/** A stream that gives no answer for this share of the lifetime is given up for one to the next endpoint. */
const STALL_SHARE = 3;

type KeepAliveStream = ClientDuplexStream<bigint, pb.LeaseKeepAliveResponse>;

export interface LeadershipOptions {
  /** A client of its own with short deadlines: what the writer has under way must not hold up a keepalive. */
  readonly client: EtcdClient;
  readonly key: ByteString;
  readonly replica: ReplicaName;
  readonly ttlSeconds: number;
  readonly logger: Logger;
}

/**
 * The leadership that was won, kept by keepalives of its lease. It lapses when the destination has not
 * answered one for the lease's lifetime, counted from when it was sent: nobody else can lead before. It is
 * lost when somebody else leads, or did meanwhile: what we still want to write may be older than what they wrote.
 * Until then it is taken again as soon as the destination lets us, for a destination that is away must not cost
 * the source its learner.
 */
export class Leadership implements WriteGate {
  readonly #options: LeadershipOptions;
  #mandate: Mandate;
  #deadlineMs: number;
  #successor: ReplicaName | undefined;
  #stream: KeepAliveStream | undefined;
  #endpoint = '';
  /** When the keepalive of the open stream was sent. */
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

  /** Starts renewing the leadership. @param onLost called once, when another replica leads or has led */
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
      throw new SyncerError('DEST_UNREACHABLE', 'our leadership has lapsed: nothing is written');
    }
  }

  get fence(): Fence {
    return { key: this.#options.key, createRevision: this.#mandate.createRevision };
  }

  /** Waits until it is known who leads. True: we do. Rejects with the signal's reason. */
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

  /** Gives up the leadership, so that another replica need not wait for the lease to expire. A second call does nothing. */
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
      logger.info({ reason: errorText(error) }, 'our leadership expires by itself');
    }
  }

  /** Never rejects: whatever fails is tried again with the next beat. */
  async #beat(): Promise<void> {
    const { logger } = this.#options;
    if (this.#wasHeld && !this.isHeld) {
      logger.warn({ code: 'DEST_UNREACHABLE' }, 'our leadership has lapsed');
    }
    this.#wasHeld = this.isHeld;
    try {
      // No keepalive once lapsed: if only the answers are lost, our keepalives would keep others from leading.
      if (this.isHeld) await this.#keepAlive();
      const leader = await this.#findLeader();
      if (leader === undefined) await this.#takeAgain();
      else if (leader.createRevision !== this.#mandate.createRevision) this.#lostTo(leader);
      else if (!this.isHeld) await this.#keepAlive();
    } catch (error) {
      const { code, message } = toSyncerError(error);
      logger.debug({ code, reason: message }, 'could not look after our leadership');
    }
    this.#tell();
  }

  /** Errors: those of readLeader and the client. */
  async #findLeader(): Promise<Leader | undefined> {
    const { client, key, replica } = this.#options;
    const leader = await readLeader(client, key);
    if (leader === undefined || leader.createRevision === this.#mandate.createRevision)
      return leader;
    if (!isSameReplica(leader, replica)) return leader;
    // We had won the key again, but the answer was lost: nobody renews that lease.
    await client.leaseRevoke(leader.leaseId);
    return undefined;
  }

  /**
   * Each keepalive has a stream of its own: `etcd grpc-proxy` answers a second one on the same stream much later. Errors:
   * those of the client.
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
    // The lease has expired: the next beat finds the key missing.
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

  /** Campaigns again, after the key has expired with its lease or was deleted. */
  async #takeAgain(): Promise<void> {
    const { client, key, replica, ttlSeconds, logger } = this.#options;
    if (this.#isStopped) return;
    const last = await readLastLeader(client, key);
    if (last !== undefined && !isSameReplica(last, replica)) {
      this.#lostTo(last);
      return;
    }
    const mandate = await campaign(client, key, replica, ttlSeconds, last);
    // Another replica was faster: the next beat finds it.
    if (mandate === undefined) return;
    this.#closeStream();
    this.#mandate = mandate;
    this.#deadlineMs = deadlineOf(mandate);
    logger.warn(
      { lease: mandate.leaseId.toString(16) },
      'leading again: nobody else did meanwhile',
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

/** The error for writes after another replica has taken over. */
export function fencedBy({ id, name }: ReplicaName): SyncerError {
  return new SyncerError('DEST_FENCED', `replica ${name} has taken over`, { writer: name, id });
}

function deadlineOf({ grantedAtMs, ttlSeconds }: Mandate): number {
  return grantedAtMs + ttlSeconds * 1_000;
}
