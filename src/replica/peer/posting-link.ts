import type { Message } from '../../etcd/wire/types.ts';
import { StreamReader } from '../../transport/stream-reader.ts';
import { LeaderPoster } from './leader-poster.ts';
import type { LinkPath, MemberLinkOptions } from './member-link.ts';

/**
 * Replaces `MemberLink` for a virtual member at whose address this process does not listen. It
 * dials a stream to receive, and posts its messages. It serves to finish a promotion as the virtual
 * member of a dead instance.
 */
export class PostingLink {
  readonly #reader: StreamReader;
  readonly #poster: LeaderPoster;

  constructor(options: MemberLinkOptions) {
    const ignore = (): void => undefined;
    this.#poster = new LeaderPoster(options, () => {
      if (this.isConnected) options.onConnected();
    });
    this.#reader = new StreamReader({
      ...options,
      kind: 'message',
      isCongested: () => false,
      onVersion: ignore,
      onPartialAppend: ignore,
      onPathFailed: ignore,
      onOpened: options.onConnected,
      givesWay: true,
      onLost: () => {
        this.#poster.clear();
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

  get path(): LinkPath | undefined {
    const { isOpen, url, preferredUrl } = this.#reader;
    return isOpen ? { url, preferredUrl } : undefined;
  }

  start(): void {
    // The reader handles its own errors and runs until it is stopped.
    void this.#reader.run();
  }

  stop(): void {
    this.#reader.stop();
    this.#poster.clear();
  }

  send(message: Message): void {
    if (this.isConnected) this.#poster.send(message);
  }

  /** See `MemberLink.append`. */
  append(head: Message, term: number, data: readonly Uint8Array[], type?: number): void {
    if (this.isConnected) this.#poster.append(head, term, data, type);
  }
}
