import { errorText } from '../../base/errors/errors.ts';
import { encodeMessage } from '../../etcd/wire/raft-message.ts';
import { EntryType, type Message } from '../../etcd/wire/types.ts';
import { peerHeaders, peerUrl } from '../../transport/peer-http.ts';
import type { StreamReaderOptions } from '../../transport/stream-reader.ts';

/** Further messages are dropped, which raft tolerates. */
const MAX_QUEUED = 256;
const RETRY_MS = 100;

type PosterOptions = Pick<
  StreamReaderOptions,
  'http' | 'identity' | 'member' | 'version' | 'stats' | 'logger'
>;

/** Posts raft messages to one member, in order and one at a time. */
export class Poster {
  readonly #options: PosterOptions;
  readonly #onLoss: () => void;
  #queue: Uint8Array[] = [];
  #isPosting = false;

  /** @param onLoss called if an append may have been lost, so that the leader probes again */
  constructor(options: PosterOptions, onLoss: () => void) {
    this.#options = options;
    this.#onLoss = onLoss;
  }

  clear(): void {
    this.#queue = [];
  }

  send(message: Message): void {
    if (this.#queue.length >= MAX_QUEUED) return;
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
    const { http, identity, member, version, stats, logger } = this.#options;
    this.#isPosting = true;
    for (let body = this.#queue.shift(); body !== undefined; body = this.#queue.shift()) {
      try {
        const url = peerUrl(await http.urlOf(member), '/raft');
        await http.post(url, peerHeaders(identity, version()), body);
        stats.sentMessages += 1;
      } catch (error) {
        logger.debug({ reason: errorText(error) }, 'could not post a raft message');
        this.#queue = [];
        setTimeout(this.#onLoss, RETRY_MS).unref();
      }
    }
    this.#isPosting = false;
  }
}
