import type { ServerResponse } from 'node:http';
import { errorText } from '../base/errors/errors.ts';
import { encodeMessage } from '../etcd/wire/raft-message.ts';
import type { Message } from '../etcd/wire/types.ts';
import { AckLossDetector } from './ack-loss-detector.ts';
import { formatId, peerErrorCode, peerHeaders, peerUrl } from './peer-http.ts';
import { ServedStream } from './served-stream.ts';
import type { StreamReaderOptions } from './stream-reader.ts';
import { StreamReader } from './stream-reader.ts';
import type { PeerMember, PeerStatus, StreamKind } from './types.ts';

/** Maximum number of messages queued for POST, as in rafthttp. Raft tolerates dropped messages. */
const MAX_QUEUED = 64;

interface PeerOptions
  extends Omit<StreamReaderOptions, 'kind' | 'onRemoved' | 'onTimeout' | 'onOpened' | 'onLost'> {
  /** True while a snapshot is being received. */
  readonly isReceivingSnapshot: () => boolean;
  readonly onRemoved: (by: bigint) => void;
  readonly onStreamLost: (kind: StreamKind, lifetimeMs: number) => void;
}

/**
 * The learner's connection to one member of the source. In rafthttp, the side that dials a stream
 * reads from it. So messages arrive on two streams dialed to the member (`StreamReader`), and leave
 * on the streams that the member dials (`ServedStream`), with POST as a fallback.
 */
export class Peer {
  readonly member: PeerMember;
  readonly #options: PeerOptions;
  readonly #readers: Record<StreamKind, StreamReader>;
  readonly #served: Partial<Record<StreamKind, ServedStream>> = {};
  readonly #queue: Message[] = [];
  readonly #acks = new AckLossDetector();
  #posting = false;
  #stopped = false;
  #urlIndex = 0;
  #lastRejection: string | undefined;

  constructor(options: PeerOptions) {
    this.#options = options;
    this.member = options.member;
    this.#readers = {
      msgapp: this.#createReader('msgapp'),
      message: this.#createReader('message'),
    };
  }

  start(): void {
    // Both run until stopped and handle their own errors.
    void this.#readers.msgapp.run();
    void this.#readers.message.run();
  }

  stop(): void {
    this.#stopped = true;
    this.#queue.length = 0;
    this.#readers.msgapp.stop();
    this.#readers.message.stop();
    this.#closeServedStreams();
  }

  /** Adopts a stream that the member dialed, replacing any older one of the same kind. */
  attach(kind: StreamKind, response: ServerResponse): void {
    const older = this.#served[kind];
    this.#served[kind] = new ServedStream(kind, response, closed => {
      if (this.#served[kind] === closed) delete this.#served[kind];
    });
    older?.destroy();
    // POSTs go out one at a time, so the queue would arrive late, and after newer messages.
    const stream = this.#served.message;
    while (this.#queue[0] !== undefined && stream?.send(this.#queue[0])) this.#queue.shift();
  }

  /**
   * Sends on the stream that the member dialed, or by POST if there is none. The message may be
   * lost, which raft tolerates.
   */
  send(message: Message): void {
    const { stats, isReceivingSnapshot } = this.#options;
    if (this.#stopped) return;
    stats.sentMessages += 1;
    const nowMs = performance.now();
    if (isReceivingSnapshot()) this.#acks.markDataArriving(nowMs);
    if (this.#acks.sent(message, nowMs)) this.#onResponsesLost();
    if (this.#served.message?.send(message) === true) return;
    if (this.#queue.length >= MAX_QUEUED) {
      this.#queue.shift();
      stats.droppedMessages += 1;
    }
    this.#queue.push(message);
    if (!this.#posting) void this.#postQueue();
  }

  /** True while the buffer that `send` would use is at most half full. */
  get hasRoom(): boolean {
    return this.#served.message?.hasRoom ?? this.#queue.length < MAX_QUEUED / 2;
  }

  /** Handles a message from this member, received by stream or POST. */
  receive(message: Message): void {
    if (this.#acks.received(message, performance.now())) this.#onResponsesLost();
    this.#options.onMessage(message);
  }

  status(version: string | undefined): PeerStatus {
    const { msgapp, message } = this.#readers;
    const heardMs = Math.max(msgapp.heardMs ?? 0, message.heardMs ?? 0);
    return {
      id: this.member.id,
      url: this.member.peerUrls[0] ?? '',
      version,
      msgappStream: msgapp.isOpen,
      messageStream: message.isOpen,
      servedMessageStream: this.#served.message !== undefined,
      secondsSinceHeard: heardMs === 0 ? undefined : (performance.now() - heardMs) / 1000,
      lastError: msgapp.lastError ?? message.lastError,
    };
  }

  async #postQueue(): Promise<void> {
    this.#posting = true;
    try {
      for (
        let message = this.#queue.shift();
        message !== undefined;
        message = this.#queue.shift()
      ) {
        await this.#post(message);
      }
    } finally {
      this.#posting = false;
    }
  }

  async #post(message: Message): Promise<void> {
    const { http, identity, version, stats, logger } = this.#options;
    const base = this.member.peerUrls[this.#urlIndex % this.member.peerUrls.length] ?? '';
    try {
      const headers = peerHeaders(identity, version());
      const { status, body } = await http.post(
        peerUrl(base, '/raft'),
        headers,
        encodeMessage(message),
      );
      if (status === 204) this.#lastRejection = undefined;
      else this.#onPostRejected(status, body.toString('utf8'));
    } catch (error) {
      stats.droppedMessages += 1;
      this.#urlIndex += 1;
      if (!this.#stopped)
        logger.debug(
          { peer: base, reason: errorText(error) },
          'could not send a message to a member',
        );
    }
  }

  /** Logs only the first of consecutive identical rejections. */
  #onPostRejected(status: number, body: string): void {
    const { stats, logger } = this.#options;
    stats.droppedMessages += 1;
    this.#urlIndex += 1;
    const reason = `status ${status}: ${body.trim().slice(0, 200)}`;
    if (this.#stopped || reason === this.#lastRejection) return;
    this.#lastRejection = reason;
    logger.warn(
      { code: peerErrorCode(status, body), peer: formatId(this.member.id), reason },
      'a member rejected a message',
    );
  }

  #createReader(kind: StreamKind): StreamReader {
    const { member, logger, onPartialAppend, onRemoved, onStreamLost } = this.#options;
    return new StreamReader({
      ...this.#options,
      kind,
      onMessage: message => this.receive(message),
      onPartialAppend: () => {
        this.#acks.markDataArriving(performance.now());
        onPartialAppend();
      },
      onRemoved: () => onRemoved(member.id),
      // The dialed stream timed out, so the member's streams to this process are probably dead too.
      // From 3.5 on a member does not notice that, and anything written to them would be lost.
      onTimeout: () => this.#closeServedStreams(),
      onOpened: () => logger.debug({ peer: formatId(member.id), stream: kind }, 'stream connected'),
      onLost: lifetimeMs => onStreamLost(kind, lifetimeMs),
    });
  }

  #onResponsesLost(): void {
    if (this.#served.message === undefined) return;
    this.#options.logger.warn(
      { peer: formatId(this.member.id) },
      'responses are not reaching the member: closing its streams and falling back to POST',
    );
    this.#closeServedStreams();
  }

  #closeServedStreams(): void {
    this.#served.msgapp?.destroy();
    this.#served.message?.destroy();
  }
}
