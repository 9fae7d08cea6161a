import type { ServerResponse } from 'node:http';
import type { Logger } from '../../base/logger.ts';
import { encodeAppendFrame } from '../../etcd/wire/append-frame.ts';
import { type Message, MessageType } from '../../etcd/wire/types.ts';
import type { PeerHttp } from '../../transport/peer-http.ts';
import { ServedStream } from '../../transport/served-stream.ts';
import { StreamReader } from '../../transport/stream-reader.ts';
import type {
  PeerMember,
  StreamKind,
  TransportIdentity,
  TransportStats,
} from '../../transport/types.ts';

export interface MemberLinkOptions {
  readonly member: PeerMember;
  /** The virtual member that acts as the leader. */
  readonly identity: TransportIdentity;
  readonly http: PeerHttp;
  readonly version: () => string;
  readonly stats: TransportStats;
  readonly logger: Logger;
  readonly onMessage: (message: Message) => void;
  /** Called when the member has opened both streams, and again when it reopens either. */
  readonly onConnected: () => void;
  readonly onDisconnected: () => void;
  /** Called when the member reports that the virtual member has been removed from the cluster. */
  readonly onRemoved: () => void;
}

/**
 * The raft streams between one etcd server of the standby (a real member) and the member that
 * etcd-syncer impersonates as its leader (a virtual member). Messages are sent only on streams that
 * the real member has dialed. Those reach the one process that listens at the address in the member
 * list, so only that process can lead.
 */
export class MemberLink {
  readonly #options: MemberLinkOptions;
  readonly #reader: StreamReader;
  readonly #served: Partial<Record<StreamKind, ServedStream>> = {};

  constructor(options: MemberLinkOptions) {
    this.#options = options;
    this.#reader = new StreamReader({
      ...options,
      kind: 'message',
      isCongested: () => false,
      onVersion: () => undefined,
      onPartialAppend: () => undefined,
      onTimeout: () => this.#drop(),
      onOpened: () => undefined,
      onLost: () => undefined,
    });
  }

  get isConnected(): boolean {
    return this.#served.msgapp !== undefined && this.#served.message !== undefined;
  }

  /** True if, in addition, the stream that carries the member's messages is open. */
  get isEstablished(): boolean {
    return this.isConnected && this.#reader.isOpen;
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
    this.#drop();
  }

  /** Adopts a stream that the member has dialed, replacing any older stream of the same kind. */
  attach(kind: StreamKind, response: ServerResponse): void {
    const older = this.#served[kind];
    this.#served[kind] = new ServedStream(kind, response, closed => {
      if (this.#served[kind] !== closed) return;
      delete this.#served[kind];
      this.#options.onDisconnected();
    });
    older?.destroy();
    if (this.isConnected) this.#options.onConnected();
  }

  send(message: Message): void {
    if (message.type === MessageType.App) this.append(message, 0, []);
    else if (this.#served.message?.send(message) === true) this.#options.stats.sentMessages += 1;
  }

  /** Sends the entries that follow `head.index`. They must all have the given `term` and `type`. */
  append(head: Message, term: number, entries: readonly Uint8Array[], type?: number): void {
    if (this.#served.msgapp === undefined) return;
    this.#options.stats.sentMessages += 1;
    this.#served.msgapp.write(encodeAppendFrame(head, term, entries, type));
  }

  #drop(): void {
    this.#served.msgapp?.destroy();
    this.#served.message?.destroy();
  }
}
