import type { Logger } from '../../base/logger.ts';
import type { Member } from '../../base/model/changes.ts';
import type { Message } from '../../etcd/wire/types.ts';
import { PEER_VERSION } from '../../transport/post-message.ts';
import { StreamReader } from '../../transport/stream-reader.ts';
import { newTransportStats, type TransportIdentity } from '../../transport/types.ts';
import type { PeerPorts } from '../peer/peer-ports.ts';

interface NeutralLinkOptions {
  readonly identity: TransportIdentity;
  /** The real member. */
  readonly member: Member;
  readonly ports: PeerPorts;
  readonly logger: Logger;
  readonly respond: (received: Message) => Message | undefined;
  /** The real member has removed the neutral one, and the link has stopped dialing. */
  readonly onRemoved: () => void;
}

/**
 * Plays one neutral member (core/adoption.ts) towards one real member. It dials a stream to receive
 * and posts its responses, so it works even if the real member cannot reach this host.
 */
export class NeutralLink {
  readonly #options: NeutralLinkOptions;
  readonly #reader: StreamReader;
  /** The newest unsent response of each type. It supersedes earlier ones. */
  readonly #unsent = new Map<number, Message>();
  #isPosting = false;

  constructor(options: NeutralLinkOptions) {
    const ignore = (): void => undefined;
    this.#options = options;
    this.#reader = new StreamReader({
      ...options,
      http: options.ports.http,
      // The stream always ends with the member's removal, which is no reason for a warning.
      logger: options.logger.child({}, { level: 'error' }),
      kind: 'message',
      givesWay: true,
      version: () => PEER_VERSION,
      stats: newTransportStats(),
      onMessage: message => this.#receive(message),
      isCongested: () => false,
      onVersion: ignore,
      onPartialAppend: ignore,
      onPathFailed: ignore,
      onOpened: ignore,
      onLost: ignore,
    });
    // The reader handles its own errors and runs until it is stopped.
    void this.#reader.run();
  }

  get isOpen(): boolean {
    return this.#reader.isOpen;
  }

  stop(): void {
    this.#reader.stop();
    this.#unsent.clear();
  }

  #receive(message: Message): void {
    const { respond, identity, member } = this.#options;
    if (message.to !== identity.memberId || message.from !== member.id) return;
    const response = respond(message);
    if (response === undefined) return;
    this.#unsent.set(response.type, response);
    if (!this.#isPosting) void this.#postAll();
  }

  async #postAll(): Promise<void> {
    const { ports, member } = this.#options;
    this.#isPosting = true;
    // The iterator also visits responses that are added while it waits.
    for (const [type, response] of this.#unsent) {
      this.#unsent.delete(type);
      await ports.tryPost(member, response);
    }
    this.#isPosting = false;
  }
}
