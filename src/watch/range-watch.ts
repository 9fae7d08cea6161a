import { addAbortListener } from 'node:events';
import { status as grpcStatus } from '@grpc/grpc-js';
import { SyncerError } from '../base/errors/errors.ts';
import type { Logger } from '../base/logger.ts';
import { fromByteString } from '../base/model/bytes.ts';
import { FROM_KEY, type KeyRange } from '../base/model/ranges.ts';
import { retry } from '../base/util/retry.ts';
import type { EtcdClient, WatchStream } from '../etcd/client/etcd-client.ts';
import { isResponseTooLarge } from '../etcd/client/grpc-errors.ts';
import { type Header, type RevisionPart, readWatchMessage, type WatchMessage } from './messages.ts';

/** A watch whose creation the source has not confirmed within this time is reopened. */
const CREATE_TIMEOUT_MS = 10_000;
const MAX_DELAY_MS = 2_000;
/**
 * The largest watch response. After a larger one the keys are compared instead. Fragments are never requested: etcd
 * measures a fragment again after each event that it adds, so one large delete would cost the source minutes of CPU.
 */
const MAX_MESSAGE_BYTES = 64 * 1024 * 1024;

/**
 * The reason why a watch cannot deliver the next events. The caller must then read all keys to find
 * out what it missed.
 */
export type Gap = 'compacted' | 'too large';

/** The range of one watch, and the receiver of its events. */
export interface WatchedRange {
  readonly range: KeyRange;
  /**
   * Returns the revision up to which all events have been received. Each new stream starts after
   * it.
   */
  readonly reached: () => number;
  /**
   * Called with complete revisions, in order. `progress` is a revision up to which there are no
   * further events, or 0 if the message is not a progress notification. A "part" is the events of
   * one revision in this range.
   */
  readonly onRevisions: (parts: readonly RevisionPart[], progress: number, header: Header) => void;
}

/** The options that the watches of all ranges share. */
export interface RangeWatchOptions {
  readonly client: Pick<EtcdClient, 'watchBytes' | 'dropToken'> &
    Partial<Pick<EtcdClient, 'compression'>>;
  /**
   * Checks that the source was not restored from a backup or replaced while disconnected. No
   * message of a new stream is used until it resolves.
   */
  readonly verify: () => Promise<unknown>;
  readonly onGap: (gap: Gap) => void;
  readonly onError: (error: SyncerError) => void;
  readonly logger: Logger;
  readonly signal: AbortSignal;
}

/**
 * The state of one stream. Once the source has confirmed the watch, further messages are buffered
 * until `verify` has resolved.
 */
class Attempt {
  stage: 'creating' | 'verifying' | 'open' | 'ended' = 'creating';
  stream: WatchStream | undefined;
  readonly buffered: Uint8Array[] = [];
  readonly #outcome = Promise.withResolvers<Gap | undefined>();
  /** Resolves with undefined if the stream is to be replaced at once. */
  readonly ended = this.#outcome.promise;

  finish(gap: Gap | undefined): void {
    this.stage = 'ended';
    this.#outcome.resolve(gap);
  }

  fail(error: unknown): void {
    this.stage = 'ended';
    this.#outcome.reject(error);
  }
}

/**
 * Watches one range, and reopens the watch whenever it ends. Each range has its own stream, because
 * old etcd versions lose events on streams with many watches.
 */
export class RangeWatch {
  readonly #options: RangeWatchOptions;
  readonly #watched: WatchedRange;
  #attempt = new Attempt();
  #isPaused = false;
  /** True when the source cancelled the last watch and has not confirmed one since. */
  #wasCancelled = false;

  constructor(options: RangeWatchOptions, watched: WatchedRange) {
    this.#options = options;
    this.#watched = watched;
  }

  /** True once the source has confirmed the watch on the current stream, and its history is verified. */
  get isOpen(): boolean {
    return this.#attempt.stage === 'open';
  }

  /** Bytes received on the current stream; undefined while the stream is not being read. */
  get receivedBytes(): number | undefined {
    return this.isOpen && !this.#isPaused ? this.#attempt.stream?.receivedBytes : undefined;
  }

  /** Follows the range until the signal is aborted or there is a gap. Rejects with errors that a retry cannot fix. */
  async run(): Promise<void> {
    const { logger, signal, onError, onGap } = this.#options;
    const gap = await retry(() => this.#follow(), {
      logger,
      signal,
      what: 'watch the primary',
      maxDelayMs: MAX_DELAY_MS,
      onRetry: onError,
    });
    onGap(gap);
  }

  /** Requests a progress notification, which follows all events up to its revision. */
  requestProgress(): void {
    if (this.isOpen) this.#attempt.stream?.requestProgress();
  }

  /** Stops reading the stream. The source keeps the events and sends them later. */
  pause(): void {
    this.#isPaused = true;
    this.#attempt.stream?.pause();
  }

  resume(): void {
    if (!this.#isPaused) return;
    this.#isPaused = false;
    if (this.isOpen) this.#attempt.stream?.resume();
  }

  /** Replaces a stream that delivers nothing. The next one gets a new connection and a new token. */
  reopen(reason: SyncerError): void {
    this.#attempt.fail(reason);
    this.#options.client.dropToken();
    this.#attempt.stream?.cancel(grpcStatus.DEADLINE_EXCEEDED, reason.message);
  }

  async #follow(): Promise<Gap> {
    for (;;) {
      const gap = await this.#followStream();
      if (gap !== undefined) return gap;
    }
  }

  /**
   * Follows one stream until it fails or reports a gap. Returns undefined if compression has been
   * switched on or off, which takes a new stream.
   */
  async #followStream(): Promise<Gap | undefined> {
    const { client, signal } = this.#options;
    const { range, reached } = this.#watched;
    const attempt = new Attempt();
    this.#attempt = attempt;
    const request = {
      key: fromByteString(range.start === '' ? FROM_KEY : range.start),
      range_end: fromByteString(range.end ?? FROM_KEY),
      start_revision: reached() + 1,
      progress_notify: true,
    };
    attempt.stream = await client.watchBytes(request, MAX_MESSAGE_BYTES, {
      onMessage: bytes => this.#receive(attempt, bytes),
      onEnd: error => {
        if (isResponseTooLarge(error)) attempt.finish('too large');
        else if (attempt.stream?.isGzip && client.compression?.handleRefusal(error))
          attempt.finish(undefined);
        else attempt.fail(error ?? new SyncerError('SOURCE_UNREACHABLE', 'the watch ended'));
      },
    });
    using _ = addAbortListener(signal, () => attempt.fail(signal.reason));
    const timer = setTimeout(() => {
      const text = `the primary did not confirm the watch within ${CREATE_TIMEOUT_MS / 1_000} s`;
      if (attempt.stage === 'creating') this.reopen(new SyncerError('SOURCE_UNREACHABLE', text));
    }, CREATE_TIMEOUT_MS);
    try {
      return await attempt.ended;
    } finally {
      clearTimeout(timer);
      attempt.stream.cancel(grpcStatus.CANCELLED, 'the watch is no longer needed');
    }
  }

  #receive(attempt: Attempt, bytes: Uint8Array): void {
    if (attempt.stage === 'verifying') attempt.buffered.push(bytes);
    else if (attempt.stage !== 'ended') {
      try {
        this.#handle(attempt, readWatchMessage(bytes));
      } catch (error) {
        attempt.fail(error);
      }
    }
  }

  #handle(attempt: Attempt, message: WatchMessage): void {
    const { onRevisions } = this.#watched;
    const { parts, header } = message;
    if (message.isCanceled) {
      if (message.compactRevision === 0) throw this.#cancellationError(message.cancelReason);
      attempt.finish('compacted');
    } else if (message.isCreated !== (attempt.stage === 'creating')) {
      throw new SyncerError(
        'SOURCE_UNREACHABLE',
        'the primary did not confirm the watch exactly once',
      );
    } else if (message.isCreated) {
      this.#wasCancelled = false;
      // This header has the source's current revision, not the progress of the watch.
      onRevisions([], 0, header);
      this.#verify(attempt).catch((error: unknown) => attempt.fail(error));
    } else {
      onRevisions(parts, parts.length === 0 ? header.revision : 0, header);
      const { compression } = this.#options.client;
      if (compression && compression.isOn !== attempt.stream?.isGzip) attempt.finish(undefined);
    }
  }

  async #verify(attempt: Attempt): Promise<void> {
    attempt.stage = 'verifying';
    attempt.stream?.pause();
    await this.#options.verify();
    if (attempt.stage !== 'verifying') return;
    attempt.stage = 'open';
    for (const bytes of attempt.buffered.splice(0)) this.#receive(attempt, bytes);
    if (!this.#isPaused) attempt.stream?.resume();
  }

  /**
   * Returns the error for a watch that the source has cancelled. Old etcd versions also answer
   * "permission denied" to a token they have forgotten, for example after a restart, so the denial
   * is only final if it repeats with a new token.
   */
  #cancellationError(reason: string): SyncerError {
    const isFinal = this.#wasCancelled && reason.toLowerCase().includes('permission denied');
    this.#wasCancelled = true;
    this.#options.client.dropToken();
    const text = `the primary cancelled the watch: ${reason || 'no reason given'}`;
    return new SyncerError(isFinal ? 'SOURCE_PERMISSION' : 'SOURCE_UNREACHABLE', text);
  }
}
