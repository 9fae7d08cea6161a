import type { ClientDuplexStream, ServiceError } from '@grpc/grpc-js';
import { errorText, toSyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import type { etcdserverpb as pb } from '../wire/generated/rpc.js';
import type { EtcdClient } from './etcd-client.ts';
import { toBigInt, toNumber } from './int64.ts';

/**
 * Several streams are needed because a member handles each stream's keepalives serially, and may
 * have to forward each to the leader.
 */
const MAX_STREAMS = 8;
/** Per stream. Keepalives that the member has not read yet are buffered in this process. */
const MAX_UNANSWERED = 250;
/** Another stream is opened when each open one has this many unanswered keepalives. */
const BUSY_THRESHOLD = 20;
const RECONNECT_MS = 500;
/** Gives a proxy time to notice that the old streams have closed. */
const RESTART_MS = 200;

interface OpenStream {
  readonly call: ClientDuplexStream<bigint, pb.LeaseKeepAliveResponse>;
  readonly endpoint: string;
  readonly openedMs: number;
  readonly unanswered: Set<bigint>;
  /** Time of the last response, or of the last send while no response was outstanding. */
  waitingSinceMs: number;
}

interface KeepaliveStreamsOptions {
  readonly client: Pick<EtcdClient, 'keepAlive' | 'endpoint' | 'failOver' | 'dropTokenAfter'>;
  readonly logger: Logger;
  /**
   * Called with the TTL in seconds from each response. 0 or less means that the destination does
   * not have the lease.
   */
  readonly onResponse: (id: bigint, ttl: number) => void;
  /**
   * Called for each lease that had no response when its stream was closed. `isStalled` is true if a
   * stream was open but silent.
   */
  readonly onUnanswered: (id: bigint, isStalled: boolean) => void;
}

/**
 * Sends lease keepalives to the destination, over as many gRPC streams as needed.
 *
 * Streams are replaced so often that none carries the same lease twice. The reason is `etcd
 * grpc-proxy`, which renews a lease by itself for as long as a stream that named it is open, and
 * responds immediately only to the first keepalive. A later one is answered with the proxy's own
 * next renewal, up to a third of the TTL later.
 */
export class KeepaliveStreams {
  readonly #options: KeepaliveStreamsOptions;
  /** Streams that accept keepalives. */
  #open: readonly OpenStream[] = [];
  /** Old streams that take no more keepalives, and are waiting for their last responses. */
  #retired: readonly OpenStream[] = [];
  #reconnectAtMs = 0;
  #connecting = false;
  #stopped = false;
  #hasLoggedOutage = false;

  constructor(options: KeepaliveStreamsOptions) {
    this.#options = options;
  }

  /** How many keepalives may be sent now. */
  get room(): number {
    return this.#open.reduce((room, { unanswered }) => room + MAX_UNANSWERED - unanswered.size, 0);
  }

  /** Call only while `room` is positive. */
  send(id: bigint): void {
    const stream = this.#open.reduce((a, b) => (b.unanswered.size < a.unanswered.size ? b : a));
    if (stream.unanswered.size === 0) stream.waitingSinceMs = performance.now();
    stream.unanswered.add(id);
    stream.call.write(id);
  }

  /**
   * Closes streams that have been silent for `stallMs`, replaces those older than `lifetimeMs`, and
   * opens another if needed. Call on every tick.
   *
   * @param lifetimeMs must be shorter than the keepalive interval of every lease
   */
  maintain(stallMs: number, lifetimeMs: number): void {
    const now = performance.now();
    const stalled = [...this.#open, ...this.#retired].find(
      ({ unanswered, waitingSinceMs }) => unanswered.size > 0 && now - waitingSinceMs > stallMs,
    );
    if (stalled !== undefined)
      this.#onStreamBroken(stalled, `no response within ${stallMs} ms`, true);
    this.#retire(now - lifetimeMs);
    const { length } = this.#open;
    if (this.#connecting || length === MAX_STREAMS || now < this.#reconnectAtMs) return;
    if (this.#open.every(({ unanswered }) => unanswered.size >= BUSY_THRESHOLD)) {
      void this.#connect();
    }
  }

  /**
   * Closes all streams and reports their unanswered leases to `onUnanswered`. `maintain` opens new
   * ones.
   */
  restart(): void {
    if (this.#open.length + this.#retired.length === 0) return;
    this.#reconnectAtMs = performance.now() + RESTART_MS;
    this.#cancelAll(false);
  }

  stop(): void {
    this.#stopped = true;
    this.#cancelAll(false);
  }

  /**
   * Stops sending on streams that were opened before this time, and closes those with no response
   * outstanding.
   */
  #retire(openedBeforeMs: number): void {
    const isOld = ({ openedMs }: OpenStream): boolean => openedMs < openedBeforeMs;
    if (this.#retired.length === 0 && !this.#open.some(isOld)) return;
    const old = [...this.#retired, ...this.#open.filter(isOld)];
    this.#open = this.#open.filter(stream => !isOld(stream));
    this.#retired = old.filter(({ unanswered }) => unanswered.size > 0);
    for (const { call, unanswered } of old) if (unanswered.size === 0) call.cancel();
  }

  async #connect(): Promise<void> {
    const { client } = this.#options;
    this.#connecting = true;
    try {
      const call = await client.keepAlive();
      const { endpoint } = client;
      const openedMs = performance.now();
      const stream = { call, endpoint, openedMs, unanswered: new Set<bigint>(), waitingSinceMs: 0 };
      call.on('data', (response: pb.LeaseKeepAliveResponse) => this.#onResponse(stream, response));
      call.on('error', (error: ServiceError) => this.#onStreamError(stream, error));
      call.on('end', () => this.#onStreamBroken(stream, 'closed by the server'));
      if (this.#stopped) call.cancel();
      else this.#open = [...this.#open, stream];
    } catch (error) {
      this.#reconnectAtMs = performance.now() + RECONNECT_MS;
      this.#logOutage(toSyncerError(error).message);
    } finally {
      this.#connecting = false;
    }
  }

  #onResponse(stream: OpenStream, response: pb.LeaseKeepAliveResponse): void {
    this.#hasLoggedOutage = false;
    stream.waitingSinceMs = performance.now();
    const id = toBigInt(response.ID);
    stream.unanswered.delete(id);
    this.#options.onResponse(id, toNumber(response.TTL));
  }

  #onStreamError(stream: OpenStream, error: ServiceError): void {
    if (!this.#isLive(stream)) return;
    // Only the auth token was rejected, so keep the shared connection. The next stream gets a new
    // token.
    if (this.#options.client.dropTokenAfter(error)) this.#cancelAll(false);
    else this.#onStreamBroken(stream, errorText(error));
  }

  /**
   * Closes all streams when one breaks, since the same cause affects the others. Otherwise each
   * would time out in turn while holding the keepalives that the previous one left unanswered. New
   * streams use another endpoint if there is one.
   */
  #onStreamBroken(stream: OpenStream, reason: string, isStalled = false): void {
    if (!this.#isLive(stream)) return;
    this.#reconnectAtMs = performance.now() + RECONNECT_MS;
    this.#options.client.failOver(stream.endpoint);
    this.#logOutage(reason);
    this.#cancelAll(isStalled);
  }

  /** False for a stream that has already been closed. */
  #isLive(stream: OpenStream): boolean {
    return this.#open.includes(stream) || this.#retired.includes(stream);
  }

  #cancelAll(isStalled: boolean): void {
    const ended = [...this.#open, ...this.#retired];
    this.#open = [];
    this.#retired = [];
    for (const { call, unanswered } of ended) {
      call.cancel();
      for (const id of unanswered) this.#options.onUnanswered(id, isStalled);
    }
  }

  #logOutage(reason: string): void {
    if (this.#hasLoggedOutage) return;
    this.#hasLoggedOutage = true;
    this.#options.logger.warn({ code: 'DEST_UNREACHABLE', reason }, 'the keepalive stream is down');
  }
}
