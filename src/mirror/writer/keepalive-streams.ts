import type { ClientDuplexStream, ServiceError } from '@grpc/grpc-js';
import { errorText, toSyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { toBigInt, toNumber } from '../../etcd/client/int64.ts';
import type { etcdserverpb as pb } from '../../etcd/wire/generated/rpc.js';

/** A member answers the keepalives of a stream one after the other, and may have to ask the leader for each. */
const MOST_STREAMS = 8;
/** Unanswered keepalives on one stream, at most: what the member has not read yet waits in our memory. */
const MOST_UNANSWERED = 250;
/** Another stream is opened when each open one has this many unanswered keepalives. */
const MANY_UNANSWERED = 20;
const RECONNECT_MS = 500;
/** A proxy needs a moment to notice that streams have ended. */
const RESTART_MS = 200;

interface OpenStream {
  readonly call: ClientDuplexStream<bigint, pb.LeaseKeepAliveResponse>;
  readonly endpoint: string;
  readonly openedMs: number;
  readonly unanswered: Set<bigint>;
  /** When it answered last, or began to owe an answer. */
  waitingSinceMs: number;
}

interface KeepaliveStreamsOptions {
  readonly client: Pick<EtcdClient, 'keepAlive' | 'endpoint' | 'failOver' | 'dropTokenAfter'>;
  readonly logger: Logger;
  /** Told the TTL in seconds of each answered lease; 0 or less = the destination does not know the lease. */
  readonly onAnswer: (id: bigint, ttl: number) => void;
  /** Told of each lease that ended streams left without an answer; `isStalled`: a stream was open but silent. */
  readonly onUnanswered: (id: bigint, isStalled: boolean) => void;
}

/**
 * Carries keepalives to the destination, on as many streams as it takes.
 *
 * No stream carries a lease twice. `etcd grpc-proxy` renews a lease by itself while a stream that named it is open, and
 * answers only the first keepalive at once: a later one gets its answer with the proxy's own next one, up to a third of
 * the TTL later.
 */
export class KeepaliveStreams {
  readonly #options: KeepaliveStreamsOptions;
  /** Streams that take keepalives. */
  #open: readonly OpenStream[] = [];
  /** Retired streams that wait for their last answers. */
  #spent: readonly OpenStream[] = [];
  #reconnectAtMs = 0;
  #connecting = false;
  #stopped = false;
  #reported = false;

  constructor(options: KeepaliveStreamsOptions) {
    this.#options = options;
  }

  /** How many keepalives may be sent now. */
  get room(): number {
    return this.#open.reduce((room, { unanswered }) => room + MOST_UNANSWERED - unanswered.size, 0);
  }

  /** Call only when there is room. */
  send(id: bigint): void {
    const stream = this.#open.reduce((a, b) => (b.unanswered.size < a.unanswered.size ? b : a));
    if (stream.unanswered.size === 0) stream.waitingSinceMs = performance.now();
    stream.unanswered.add(id);
    stream.call.write(id);
  }

  /**
   * Gives up streams that answer nothing for `stallMs`, replaces those that are older than `lifetimeMs`, and opens one
   * when it is needed. To be called on every tick.
   *
   * @param lifetimeMs less than the time between two keepalives of any lease
   */
  tend(stallMs: number, lifetimeMs: number): void {
    const now = performance.now();
    const stalled = [...this.#open, ...this.#spent].find(
      ({ unanswered, waitingSinceMs }) => unanswered.size > 0 && now - waitingSinceMs > stallMs,
    );
    if (stalled !== undefined) this.#ended(stalled, `no answer within ${stallMs} ms`, true);
    this.#retire(now - lifetimeMs);
    const { length } = this.#open;
    if (this.#connecting || length === MOST_STREAMS || now < this.#reconnectAtMs) return;
    if (this.#open.every(({ unanswered }) => unanswered.size >= MANY_UNANSWERED)) {
      void this.#connect();
    }
  }

  /** Ends all streams and reports their unanswered leases to `onUnanswered`; `tend` opens the next ones. */
  restart(): void {
    if (this.#open.length + this.#spent.length === 0) return;
    this.#reconnectAtMs = performance.now() + RESTART_MS;
    this.#cancelAll(false);
  }

  stop(): void {
    this.#stopped = true;
    this.#cancelAll(false);
  }

  /** Takes no more keepalives on streams that were opened before this, and ends those that owe no answer. */
  #retire(openedBeforeMs: number): void {
    const isOld = ({ openedMs }: OpenStream): boolean => openedMs < openedBeforeMs;
    if (this.#spent.length === 0 && !this.#open.some(isOld)) return;
    const old = [...this.#spent, ...this.#open.filter(isOld)];
    this.#open = this.#open.filter(stream => !isOld(stream));
    this.#spent = old.filter(({ unanswered }) => unanswered.size > 0);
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
      call.on('data', (answer: pb.LeaseKeepAliveResponse) => this.#answered(stream, answer));
      call.on('error', (error: ServiceError) => this.#failed(stream, error));
      call.on('end', () => this.#ended(stream, 'closed by the destination'));
      if (this.#stopped) call.cancel();
      else this.#open = [...this.#open, stream];
    } catch (error) {
      this.#reconnectAtMs = performance.now() + RECONNECT_MS;
      this.#report(toSyncerError(error).message);
    } finally {
      this.#connecting = false;
    }
  }

  #answered(stream: OpenStream, answer: pb.LeaseKeepAliveResponse): void {
    this.#reported = false;
    stream.waitingSinceMs = performance.now();
    const id = toBigInt(answer.ID);
    stream.unanswered.delete(id);
    this.#options.onAnswer(id, toNumber(answer.TTL));
  }

  #failed(stream: OpenStream, error: ServiceError): void {
    if (!this.#isKnown(stream)) return;
    // The connection is good, and others use it: the next stream has a new token.
    if (this.#options.client.dropTokenAfter(error)) this.#cancelAll(false);
    else this.#ended(stream, errorText(error));
  }

  /**
   * Ends all streams when one breaks, since the cause breaks the others too: each would take its time to notice,
   * holding the keepalives that the one before left unanswered. New streams go to another endpoint if there is one.
   */
  #ended(stream: OpenStream, reason: string, isStalled = false): void {
    if (!this.#isKnown(stream)) return;
    this.#reconnectAtMs = performance.now() + RECONNECT_MS;
    this.#options.client.failOver(stream.endpoint);
    this.#report(reason);
    this.#cancelAll(isStalled);
  }

  /** False for a stream that was given up already. */
  #isKnown(stream: OpenStream): boolean {
    return this.#open.includes(stream) || this.#spent.includes(stream);
  }

  #cancelAll(isStalled: boolean): void {
    const ended = [...this.#open, ...this.#spent];
    this.#open = [];
    this.#spent = [];
    for (const { call, unanswered } of ended) {
      call.cancel();
      for (const id of unanswered) this.#options.onUnanswered(id, isStalled);
    }
  }

  #report(reason: string): void {
    if (this.#reported) return;
    this.#reported = true;
    this.#options.logger.warn({ code: 'DEST_UNREACHABLE', reason }, 'the keepalive stream is down');
  }
}
