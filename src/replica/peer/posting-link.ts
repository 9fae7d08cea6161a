import { errorText } from '../../base/errors/errors.ts';
import { encodeMessage } from '../../etcd/wire/raft-message.ts';
import { EntryType, type Message } from '../../etcd/wire/types.ts';
import { peerHeaders, peerUrl } from '../../transport/peer-http.ts';
import { StreamReader } from '../../transport/stream-reader.ts';
import type { MemberLinkOptions } from './member-link.ts';

/** Further messages are dropped, which raft tolerates. */
const MAX_QUEUED = 256;
const RETRY_MS = 100;

/**
 * Replaces `MemberLink` for a virtual member at whose address this process does not listen. It
 * dials a stream to receive, and posts its messages one at a time. That is slow, but enough to
 * finish a promotion as the virtual member of a dead instance.
 */
export class PostingLink {
  readonly #options: MemberLinkOptions;
  readonly #reader: StreamReader;
  #queue: Uint8Array[] = [];
  #isPosting = false;

  constructor(options: MemberLinkOptions) {
    const ignore = (): void => undefined;
    this.#options = options;
    this.#reader = new StreamReader({
      ...options,
      kind: 'message',
      isCongested: () => false,
      onVersion: ignore,
      onPartialAppend: ignore,
      onTimeout: ignore,
      onOpened: options.onConnected,
      onLost: () => {
        this.#queue = [];
        options.onDisconnected();
      },
    });
  }

  get isConnected(): boolean {
    return this.#reader.isOpen;
  }

  get isEstablished(): boolean {
    return this.isConnected;
  }

  get lastError(): string | undefined {
    return this.#reader.lastError;
  }

  start(): void {
    // The reader handles its own errors and runs until it is stopped.
    void this.#reader.run();
  }

  stop(): void {
    this.#reader.stop();
    this.#queue = [];
  }

  send(message: Message): void {
    if (!this.isConnected || this.#queue.length >= MAX_QUEUED) return;
    this.#queue.push(encodeMessage(message));
    if (!this.#isPosting) void this.#postAll();
  }

  /** See `MemberLink.append`. */
  append(
    head: Message,
    term: number,
    data: readonly Uint8Array[],
    type: number = EntryType.Normal,
  ): void {
    const entries = data.map((each, i) => ({ type, term, index: head.index + 1 + i, data: each }));
    this.send({ ...head, entries });
  }

  async #postAll(): Promise<void> {
    const { http, identity, member, version, stats, logger, onConnected } = this.#options;
    this.#isPosting = true;
    for (let body = this.#queue.shift(); body !== undefined; body = this.#queue.shift()) {
      try {
        const url = peerUrl(await http.urlOf(member), '/raft');
        await http.post(url, peerHeaders(identity, version()), body);
        stats.sentMessages += 1;
      } catch (error) {
        logger.debug({ reason: errorText(error) }, 'could not post a raft message');
        // An append may have been lost, so the leader has to probe the member again.
        this.#queue = [];
        if (this.isConnected) setTimeout(onConnected, RETRY_MS).unref();
      }
    }
    this.#isPosting = false;
  }
}
