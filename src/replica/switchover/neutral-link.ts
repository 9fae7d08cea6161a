import { errorText } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import type { Member } from '../../base/model/changes.ts';
import { encodeMessage } from '../../etcd/wire/raft-message.ts';
import type { Message } from '../../etcd/wire/types.ts';
import { type PeerHttp, peerHeaders, peerUrl } from '../../transport/peer-http.ts';
import { StreamReader } from '../../transport/stream-reader.ts';
import { newTransportStats, type TransportIdentity } from '../../transport/types.ts';

/** The server version sent in peer headers. Any that all supported releases accept will do. */
export const PEER_VERSION = '3.5.0';

interface NeutralLinkOptions {
  readonly identity: TransportIdentity;
  /** The real member. */
  readonly member: Member;
  readonly http: PeerHttp;
  readonly logger: Logger;
  readonly respond: (received: Message) => Message | undefined;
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
      // The stream always ends with the member's removal, which is no reason for a warning.
      logger: options.logger.child({}, { level: 'error' }),
      kind: 'message',
      version: () => PEER_VERSION,
      stats: newTransportStats(),
      onMessage: message => this.#receive(message),
      isCongested: () => false,
      onVersion: ignore,
      onPartialAppend: ignore,
      onRemoved: ignore,
      onTimeout: ignore,
      onOpened: ignore,
      onLost: ignore,
    });
    // The reader handles its own errors and runs until it is stopped.
    void this.#reader.run();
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
    const { http, identity, member, logger } = this.#options;
    this.#isPosting = true;
    // The iterator also visits responses that are added while it waits.
    for (const [type, response] of this.#unsent) {
      this.#unsent.delete(type);
      await postMessage(http, identity.clusterId, member, response, logger);
    }
    this.#isPosting = false;
  }
}

/** Posts a raft message to a member. Never rejects: raft tolerates the loss of any message. */
export async function postMessage(
  http: PeerHttp,
  clusterId: bigint,
  { peerUrls: [url = ''] }: Member,
  message: Message,
  logger: Logger,
): Promise<void> {
  const headers = peerHeaders({ clusterId, memberId: message.from, peerUrls: [] }, PEER_VERSION);
  try {
    await http.post(peerUrl(url, '/raft'), headers, encodeMessage(message));
  } catch (error) {
    logger.debug({ reason: errorText(error) }, 'could not post a raft message');
  }
}
