import { errorText } from '../base/errors/errors.ts';
import { encodeMessage } from '../etcd/wire/raft-message.ts';
import type { Message } from '../etcd/wire/types.ts';
import { formatId, peerErrorCode, peerHeaders, peerUrl } from './peer-http.ts';
import { type Lane, laneOf, PostQueue } from './post-queue.ts';
import type { StreamReaderOptions } from './stream-reader.ts';

/** Concurrent POSTs in each lane. Reads cannot be merged, but their order does not matter. */
const MAX_IN_FLIGHT: Readonly<Record<Lane, number>> = {
  log: 1,
  proposal: 1,
  heartbeat: 1,
  read: 8,
};

export type PosterOptions = Pick<
  StreamReaderOptions,
  'http' | 'identity' | 'member' | 'version' | 'stats' | 'logger'
>;

/**
 * Posts raft messages to a member that has no stream open to this process. That can last for
 * minutes: from etcd 3.5 on, only TCP keepalive tells a member that its stream is dead, and no
 * message makes it dial again.
 *
 * Each message is posted at most once, because a member would apply a repeated proposal twice.
 */
export class Poster {
  readonly #options: PosterOptions;
  readonly #onFailed: (() => void) | undefined;
  readonly #queue = new PostQueue();
  readonly #inFlight: Record<Lane, number> = { log: 0, proposal: 0, heartbeat: 0, read: 0 };
  #lastRejection: string | undefined;

  /** @param onFailed called when a POST has got no response */
  constructor(options: PosterOptions, onFailed?: () => void) {
    this.#options = options;
    this.#onFailed = onFailed;
  }

  /** See `PostQueue.hasRoom`. */
  get hasRoom(): boolean {
    return this.#queue.hasRoom;
  }

  send(message: Message): void {
    if (!this.#queue.add(message)) this.#options.stats.droppedMessages += 1;
    const lane = laneOf(message);
    if (this.#inFlight[lane] < MAX_IN_FLIGHT[lane]) void this.#drain(lane);
  }

  /** Removes and returns the messages that have not been posted yet. */
  clear(): Message[] {
    return this.#queue.takeAll();
  }

  async #drain(lane: Lane): Promise<void> {
    const { member, stats, logger } = this.#options;
    this.#inFlight[lane] += 1;
    while (this.#queue.has(lane)) {
      try {
        await this.#postNext(lane);
      } catch (error) {
        stats.droppedMessages += 1;
        const fields = { peer: formatId(member.id), reason: errorText(error) };
        logger.debug(fields, 'could not send a message to a member');
        this.#onFailed?.();
      }
    }
    this.#inFlight[lane] -= 1;
  }

  /** The message stays in the queue until the URL is known, so that `clear` still withdraws it. */
  async #postNext(lane: Lane): Promise<void> {
    const { http, identity, member, version } = this.#options;
    const base = await http.urlOf(member, identity.clusterId).catch((error: unknown) => {
      this.#queue.take(lane);
      throw error;
    });
    const message = this.#queue.take(lane);
    if (message === undefined) return;
    const headers = peerHeaders(identity, version());
    const response = await http.post(peerUrl(base, '/raft'), headers, encodeMessage(message));
    if (response.status === 204) this.#lastRejection = undefined;
    else this.#onRejected(response.status, response.body.toString('utf8'));
  }

  /** Logs only the first of consecutive identical rejections. */
  #onRejected(status: number, body: string): void {
    const { member, stats, logger } = this.#options;
    stats.droppedMessages += 1;
    const reason = `status ${status}: ${body.trim().slice(0, 200)}`;
    if (reason === this.#lastRejection) return;
    this.#lastRejection = reason;
    logger.warn(
      { code: peerErrorCode(status, body), peer: formatId(member.id), reason },
      'a member rejected a message',
    );
  }
}
