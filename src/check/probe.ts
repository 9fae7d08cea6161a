import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ClientDuplexStream } from '@grpc/grpc-js';
import { SyncerError, toSyncerError } from '../base/errors/errors.ts';
import { type ByteString, toByteString } from '../base/model/bytes.ts';
import type { KeyFilter } from '../base/model/key-filter.ts';
import { Condition } from '../base/util/condition.ts';
import { type Percentiles, percentilesOf } from '../base/util/percentiles.ts';
import type { EtcdClient } from '../etcd/client/etcd-client.ts';
import { countKeys, keysUnder } from '../etcd/client/prefix.ts';
import { etcdserverpb as pb } from '../etcd/wire/generated/rpc.js';
import type { ProbedSource } from './probed-source.ts';

/** Limits the puts in flight, so that a slow source is not flooded. */
const MAX_IN_FLIGHT = 64;
/** Interval for checking whether the probe's keys are gone from the destination. */
const POLL_MS = 100;
/** The longest delay that a timer accepts. */
const MAX_TIMER_MS = 2 ** 31 - 1;
/** How long keys in flight may still take to arrive after the probe is cancelled. */
const CANCEL_WAIT_MS = 1_000;
/** How long the destination may take to delete the probe's keys. */
const CLEAN_UP_MS = 10_000;
/** How long the keys outlive a probe that fails to delete them. */
const RESERVE_SECONDS = 60;
const VALUE = Buffer.from('etcd-syncer probe');

interface ProbeOptions {
  readonly source: ProbedSource;
  readonly destination: EtcdClient;
  readonly filter: KeyFilter;
  /**
   * The key prefix at the source. Each run appends a random name and writes its keys under that.
   */
  readonly prefix: ByteString;
  readonly count: number;
  readonly intervalMs: number;
  /** Stop sending after this time, even if fewer than `count` keys were sent. */
  readonly durationMs: number | undefined;
  /** How long to wait for keys to arrive after the last one was sent. */
  readonly waitMs: number;
  /** Cancels the probe. The results so far are still reported. */
  readonly signal: AbortSignal;
}

export interface ProbeReport {
  readonly sent: number;
  /** Number of keys that arrived at the destination. */
  readonly visible: number;
  /** Time from sending a key to its watch event at the destination. Undefined if no key arrived. */
  readonly lag: Percentiles | undefined;
  /** Time from sending a key to the source's response. It is included in `lag`. */
  readonly write: Percentiles | undefined;
  /**
   * False if keys remain at the destination. They disappear when replication catches up, or when
   * their lease expires.
   */
  readonly isClean: boolean;
}

/**
 * Measures replication lag as a client sees it: puts keys at the source, and watches them arrive at
 * the destination. The keys are removed from both clusters afterwards, even if the probe crashes.
 * Throws CONFIG_INVALID if the prefix is not replicated.
 */
export async function runProbe(options: ProbeOptions): Promise<ProbeReport> {
  const prefix = `${options.prefix}${randomBytes(6).toString('hex')}/` as ByteString;
  const target = options.filter.map(prefix);
  if (target === undefined) {
    const text = `keys under ${JSON.stringify(options.prefix)} are not replicated: choose another prefix with --probe-prefix`;
    throw new SyncerError('CONFIG_INVALID', text);
  }
  const run = new ProbeRun(options, prefix, target);
  return await run.run();
}

class ProbeRun {
  readonly #options: ProbeOptions;
  readonly #sourcePrefix: ByteString;
  readonly #destinationPrefix: ByteString;
  /** When each key that has not arrived yet was sent, by its name at the destination. */
  readonly #sentAt = new Map<ByteString, number>();
  readonly #lagsMs: number[] = [];
  readonly #writeTimesMs: number[] = [];
  /** Notified when a put completes, a key arrives, or the watch fails. */
  readonly #changed = new Condition();
  #sent = 0;
  #inFlight = 0;
  #failure: SyncerError | undefined;

  constructor(options: ProbeOptions, prefix: ByteString, target: ByteString) {
    this.#options = options;
    this.#sourcePrefix = prefix;
    this.#destinationPrefix = target;
  }

  async run(): Promise<ProbeReport> {
    const { source, destination } = this.#options;
    // The watch has no deadline, so it would not report a destination that does not respond.
    await this.#isEmpty();
    const arrivals = await ArrivalWatch.open(
      destination,
      this.#destinationPrefix,
      key => this.#onArrival(key),
      () => this.#changed.notify(),
    );
    try {
      await source.begin(this.#sourcePrefix, this.#keyTtlSeconds);
      try {
        await this.#send(arrivals);
        await this.#wait(arrivals);
      } finally {
        await this.#awaitPuts();
        await source.end();
      }
    } finally {
      arrivals.close();
    }
    if (this.#failure !== undefined) throw this.#failure;
    return {
      sent: this.#sent,
      visible: this.#lagsMs.length,
      lag: percentilesOf(this.#lagsMs),
      write: percentilesOf(this.#writeTimesMs),
      isClean: await this.#awaitCleanUp(),
    };
  }

  /** The lifetime of the probe's keys. */
  get #keyTtlSeconds(): number {
    const { count, intervalMs, durationMs = count * intervalMs, waitMs } = this.#options;
    return Math.ceil((durationMs + waitMs) / 1_000) + RESERVE_SECONDS;
  }

  async #send(arrivals: ArrivalWatch): Promise<void> {
    const { count, intervalMs, durationMs = Number.POSITIVE_INFINITY } = this.#options;
    const begin = performance.now();
    for (let i = 0; i < count; i += 1) {
      const dueMs = begin + i * intervalMs;
      // Check the clock as well: the source may be slower than the interval, which may be 0.
      if (Math.max(dueMs, performance.now()) - begin >= durationMs) return;
      await this.#pause(dueMs - performance.now());
      await this.#changed.until(() => this.#inFlight < MAX_IN_FLIGHT);
      if (this.#shouldStopSending) return;
      arrivals.throwIfBroken();
      void this.#put(i);
    }
  }

  async #put(number: number): Promise<void> {
    const name = String(number).padStart(9, '0') as ByteString;
    const sentAt = performance.now();
    this.#sentAt.set(`${this.#destinationPrefix}${name}` as ByteString, sentAt);
    this.#sent += 1;
    this.#inFlight += 1;
    try {
      await this.#options.source.put(`${this.#sourcePrefix}${name}` as ByteString, VALUE);
      this.#writeTimesMs.push(performance.now() - sentAt);
    } catch (error) {
      this.#failure ??= toSyncerError(error);
    } finally {
      this.#inFlight -= 1;
      this.#changed.notify();
    }
  }

  #onArrival(key: ByteString): void {
    const sentAt = this.#sentAt.get(key);
    // The key has already arrived once, and replication has written it again.
    if (sentAt === undefined) return;
    this.#sentAt.delete(key);
    this.#lagsMs.push(performance.now() - sentAt);
    this.#changed.notify();
  }

  async #wait(arrivals: ArrivalWatch): Promise<void> {
    const { waitMs, signal } = this.#options;
    const begin = performance.now();
    const isPending = (): boolean => this.#sentAt.size > 0 && this.#failure === undefined;
    const isOver = (): boolean => !isPending() || arrivals.isBroken;
    try {
      await this.#changed.until(isOver, { signal, timeoutMs: Math.min(waitMs, MAX_TIMER_MS) });
    } catch (error) {
      if (!signal.aborted) throw error;
      const leftMs = begin + Math.min(waitMs, CANCEL_WAIT_MS) - performance.now();
      await this.#changed.until(isOver, { timeoutMs: Math.max(0, leftMs) });
    }
    if (isPending()) arrivals.throwIfBroken();
  }

  /** Waits for the puts in flight, whose keys the clean-up could otherwise miss. */
  async #awaitPuts(): Promise<void> {
    await this.#changed.until(() => this.#inFlight === 0);
  }

  async #awaitCleanUp(): Promise<boolean> {
    const deadline = performance.now() + CLEAN_UP_MS;
    for (;;) {
      if (await this.#isEmpty()) return true;
      if (performance.now() > deadline) return false;
      await sleep(POLL_MS);
    }
  }

  /** Returns true if the destination has none of the probe's keys. */
  async #isEmpty(): Promise<boolean> {
    // Without the last slash, since a source may also have a key for the parent node.
    const name = this.#destinationPrefix.slice(0, -1) as ByteString;
    return (await countKeys(this.#options.destination, name)) === 0;
  }

  get #shouldStopSending(): boolean {
    return this.#options.signal.aborted || this.#failure !== undefined;
  }

  /** Sleeps, but returns early if the signal is aborted. */
  async #pause(ms: number): Promise<void> {
    if (ms <= 0) return;
    const { signal } = this.#options;
    await sleep(ms, undefined, { signal }).catch((error: unknown) => {
      if (!signal.aborted) throw error;
    });
  }
}

/** Watches a prefix at the destination, and reports each key that is put. */
class ArrivalWatch {
  readonly #stream: ClientDuplexStream<pb.WatchRequest.$Properties, pb.WatchResponse>;
  readonly #created: Promise<void>;
  #failure: SyncerError | undefined;
  #isClosed = false;

  private constructor(
    stream: ClientDuplexStream<pb.WatchRequest.$Properties, pb.WatchResponse>,
    endpoint: string,
    onPut: (key: ByteString) => void,
    onBroken: () => void,
  ) {
    this.#stream = stream;
    this.#created = new Promise((resolve, reject) => {
      const fail = (text: string): void => {
        if (this.#isClosed) return;
        this.#failure = new SyncerError('DEST_REFUSED', `${endpoint} Watch: ${text}`);
        reject(this.#failure);
        onBroken();
      };
      stream.on('data', (response: pb.WatchResponse) => {
        if (response.canceled === true) fail(response.cancel_reason || 'the watch was cancelled');
        else if (response.created === true) resolve();
        for (const { type, kv } of response.events ?? []) {
          const isPut = (type ?? pb.Event.EventType.PUT) === pb.Event.EventType.PUT;
          if (isPut && kv?.key) onPut(toByteString(kv.key));
        }
      });
      stream.on('error', error => fail(error.message));
      stream.on('end', () => fail('the stream ended'));
    });
  }

  /** Resolves once the watch is created. Throws DEST_REFUSED if the server rejects it. */
  static async open(
    client: EtcdClient,
    prefix: ByteString,
    onPut: (key: ByteString) => void,
    onBroken: () => void,
  ): Promise<ArrivalWatch> {
    const stream = await client.watch(keysUnder(prefix));
    const arrivals = new ArrivalWatch(stream, client.endpoint, onPut, onBroken);
    await arrivals.#created;
    return arrivals;
  }

  get isBroken(): boolean {
    return this.#failure !== undefined;
  }

  /** Throws DEST_REFUSED if the watch has failed. */
  throwIfBroken(): void {
    if (this.#failure !== undefined) throw this.#failure;
  }

  close(): void {
    this.#isClosed = true;
    this.#stream.cancel();
  }
}
