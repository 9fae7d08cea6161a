import type { ClientDuplexStream, ServiceError } from '@grpc/grpc-js';
import type { EtcdClient } from '../etcd/etcd-client.ts';
import { fromGrpcError } from '../etcd/grpc-errors.ts';
import { toLong } from '../etcd/int64.ts';
import { fromByteString } from '../model/bytes.ts';
import { FROM_KEY, type KeyRange } from '../model/ranges.ts';
import { SyncerError } from '../ops/errors.ts';
import type { Logger } from '../ops/logger.ts';
import { retry } from '../ops/retry.ts';
import type { etcdserverpb as pb } from '../wire/generated/rpc.js';
import { type Header, type RevisionPart, readWatchMessage } from './messages.ts';
import { WholeRevisions } from './whole-revisions.ts';

/** A watch whose creation the source has not confirmed within this time is opened anew. */
const CREATED_MS = 10_000;
const MAX_DELAY_MS = 2_000;

export interface RangeWatchOptions {
  readonly client: Pick<
    EtcdClient,
    'watchBytes' | 'failOver' | 'endpoint' | 'dropToken' | 'dropTokenAfter'
  >;
  readonly range: KeyRange;
  /** Returns the revision up to which all events are here: each new stream begins after it. */
  readonly shown: () => number;
  /** Ensures that the source still has the history that we know, before any event of a new stream is believed. */
  readonly prove: () => Promise<void>;
  /** Called with whole revisions, in order; `progress` is a revision up to which there is nothing else. */
  readonly onRevisions: (parts: readonly RevisionPart[], progress: number, header: Header) => void;
  /** Called when the source has compacted the next revision, so that the watch can't go on. */
  readonly onCompacted: (compactRevision: number) => void;
  readonly onTrouble: (error: SyncerError) => void;
  readonly logger: Logger;
  readonly signal: AbortSignal;
}

type Stream = ClientDuplexStream<pb.WatchRequest.$Properties, Uint8Array>;

/**
 * One watch of one range, on a stream of its own, opened anew as often as it ends: old releases lose events of streams with
 * many watches.
 */
export class RangeWatch {
  readonly #options: RangeWatchOptions;
  #stream: Stream | undefined;
  #isPaused = false;
  #isCreated = false;
  #isProving = false;
  /** True when the source has cancelled the last stream, and none was confirmed since. */
  #wasRefused = false;

  constructor(options: RangeWatchOptions) {
    this.#options = options;
  }

  /** True once the source has confirmed the watch on the current stream. */
  get isOpen(): boolean {
    return this.#isCreated;
  }

  /** Follows the range until the signal is aborted, or the source has compacted what comes next. Errors: those that stop us. */
  async run(): Promise<void> {
    const { logger, signal, onTrouble } = this.#options;
    let isOver = false;
    while (!isOver && !signal.aborted) {
      isOver = await retry(() => this.#follow(), {
        logger,
        signal,
        what: 'watch the source',
        maxDelayMs: MAX_DELAY_MS,
        onRetry: onTrouble,
      });
    }
  }

  /** Requests a progress notification, which comes after all events up to its revision. */
  askForProgress(): void {
    if (this.#isCreated) this.#stream?.write({ progress_request: {} });
  }

  /** Stops reading the stream: events stay at the source, which sends them later. */
  pause(): void {
    this.#isPaused = true;
    this.#stream?.pause();
  }

  resume(): void {
    if (!this.#isPaused) return;
    this.#isPaused = false;
    if (!this.#isProving) this.#stream?.resume();
  }

  /** Follows one stream from its beginning to its end. True = there is no use in another stream. */
  async #follow(): Promise<boolean> {
    const { client, range, shown, signal } = this.#options;
    const { endpoint } = client;
    const stream = await client.watchBytes({
      key: fromByteString(range.start === '' ? FROM_KEY : range.start),
      range_end: fromByteString(range.end ?? FROM_KEY),
      start_revision: toLong(BigInt(shown() + 1)),
      progress_notify: true,
      fragment: true,
    });
    this.#stream = stream;
    this.#isCreated = false;
    if (this.#isPaused) stream.pause();
    const whole = new WholeRevisions();
    const end = (): void => stream.cancel();
    signal.addEventListener('abort', end);
    if (signal.aborted) end();
    const tooLate = setTimeout(() => {
      if (!this.#isCreated) stream.cancel();
    }, CREATED_MS);
    try {
      return await new Promise<boolean>((resolve, reject) => {
        stream.on('data', (bytes: Uint8Array) => {
          try {
            const wasCreated = this.#isCreated;
            if (this.#take(bytes, whole)) resolve(true);
            else if (!wasCreated && this.#isCreated) this.#proveFirst(stream).catch(reject);
          } catch (error) {
            reject(error);
          }
        });
        stream.on('error', (error: ServiceError) => {
          if (signal.aborted) resolve(true);
          else reject(this.#failureOf(error, endpoint));
        });
        stream.on('end', () => reject(new SyncerError('SOURCE_UNREACHABLE', 'the watch ended')));
      });
    } finally {
      clearTimeout(tooLate);
      signal.removeEventListener('abort', end);
      this.#isCreated = false;
      this.#isProving = false;
      this.#stream = undefined;
      stream.on('error', () => undefined);
      stream.cancel();
    }
  }

  /** Holds back the stream's events until `prove` has passed. Errors: those of `prove`. */
  async #proveFirst(stream: Stream): Promise<void> {
    stream.pause();
    this.#isProving = true;
    await this.#options.prove();
    if (stream !== this.#stream) return;
    this.#isProving = false;
    if (!this.#isPaused) stream.resume();
  }

  /** Handles one message of the stream. True = the source has compacted the next revision. */
  #take(bytes: Uint8Array, whole: WholeRevisions): boolean {
    const { onRevisions, onCompacted } = this.#options;
    const message = readWatchMessage(bytes);
    if (message.isCanceled) {
      if (message.compactRevision === 0) throw this.#refusalOf(message.cancelReason);
      onCompacted(message.compactRevision);
      return true;
    }
    if (message.isCreated) {
      this.#isCreated = true;
      this.#wasRefused = false;
      // This header has the source's current revision, not the progress of the watch.
      onRevisions([], 0, message.header);
      return false;
    }
    const parts = whole.add(message);
    const isProgress = message.parts.length === 0 && !message.isFragment;
    onRevisions(parts, isProgress ? message.header.revision : 0, message.header);
    return false;
  }

  #failureOf(error: ServiceError, endpoint: string): SyncerError {
    const { client } = this.#options;
    if (!client.dropTokenAfter(error)) client.failOver(endpoint);
    return fromGrpcError(error, 'Watch/Watch', endpoint, 'source');
  }

  /**
   * Returns the error for a watch that the source cancels. Old releases say "permission denied" also of a token that they have
   * forgotten, as after a restart: that we may not read the range is believed only with a new token.
   */
  #refusalOf(reason: string): SyncerError {
    const isFinal = this.#wasRefused && reason.toLowerCase().includes('permission denied');
    this.#wasRefused = true;
    this.#options.client.dropToken();
    const text = `the source has ended the watch: ${reason || 'no reason given'}`;
    return new SyncerError(isFinal ? 'SOURCE_PERMISSION' : 'SOURCE_UNREACHABLE', text);
  }
}
