import { EntryType, type Message } from '../../etcd/wire/types.ts';
import { Poster, type PosterOptions } from '../../transport/poster.ts';

const RETRY_MS = 100;

/** Posts the leader's messages to one member of the standby. */
export class LeaderPoster {
  readonly #options: PosterOptions;
  readonly #poster: Poster;

  /** @param onLoss called if an append may have been lost, so that the leader probes again */
  constructor(options: PosterOptions, onLoss: () => void) {
    this.#options = options;
    this.#poster = new Poster(options, () => {
      // The member would reject the appends that follow a lost one.
      this.clear();
      setTimeout(onLoss, RETRY_MS).unref();
    });
  }

  clear(): void {
    this.#poster.clear();
  }

  send(message: Message): void {
    this.#options.stats.sentMessages += 1;
    this.#poster.send(message);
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
}
