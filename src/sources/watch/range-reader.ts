import { type ByteString, fromByteString } from '../../base/model/bytes.ts';
import { FROM_KEY, type KeyRange } from '../../base/model/ranges.ts';
import type { EtcdClient, RangeRequest } from '../../etcd/client/etcd-client.ts';
import { isEtcdError } from '../../etcd/client/grpc-errors.ts';
import { type RangePage, readRangePage } from './messages.ts';

/**
 * Reads the source at one revision until that is compacted, and then goes on at a newer one. Earlier pages may then be
 * older than later ones, and a watch has to supply the events in between.
 */
export class RangeReader {
  readonly #client: Pick<EtcdClient, 'rangeBytes'>;
  #first: number;
  #revision: number;
  #count = 0;

  /** @param revision the revision to read at; without one, call `begin` first */
  constructor(client: Pick<EtcdClient, 'rangeBytes'>, revision = 0) {
    this.#client = client;
    this.#first = revision;
    this.#revision = revision;
  }

  /** The oldest revision that was read. */
  get first(): number {
    return this.#first;
  }

  /** The newest revision, which the next read uses. */
  get last(): number {
    return this.#revision;
  }

  /** Counts the compactions that have overtaken the revision being read. */
  get compactions(): number {
    return this.#count;
  }

  /**
   * Asks the source for its revision, and reads at it from now on. The member that answers has applied all that was
   * committed before.
   *
   * @param readable a key that our user may read, whether it exists or not
   */
  async begin(readable: ByteString): Promise<number> {
    const { header } = await this.#ask({ key: fromByteString(readable), count_only: true });
    this.#revision = header.revision;
    this.#first ||= header.revision;
    return header.revision;
  }

  /** @param maxBytes a larger response is refused: see isResponseTooLarge */
  async read(
    range: KeyRange,
    limit: number,
    keysOnly: boolean,
    maxBytes?: number,
  ): Promise<RangePage> {
    const request = {
      key: fromByteString(range.start === '' ? FROM_KEY : range.start),
      range_end: fromByteString(range.end ?? FROM_KEY),
      limit,
      keys_only: keysOnly,
    };
    for (;;) {
      try {
        return await this.#ask({ ...request, revision: this.#revision }, maxBytes);
      } catch (error) {
        if (!isEtcdError(error, 'has been compacted')) throw error;
        this.#count += 1;
        await this.begin(range.start === '' ? FROM_KEY : range.start);
      }
    }
  }

  async #ask(request: RangeRequest, maxBytes?: number): Promise<RangePage> {
    return readRangePage(await this.#client.rangeBytes(request, maxBytes));
  }
}
