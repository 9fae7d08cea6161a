import { type ByteString, fromByteString } from '../../../base/model/bytes.ts';
import { FROM_KEY, type KeyRange } from '../../../base/model/ranges.ts';
import type { EtcdClient, RangeRequest } from '../../../etcd/client/etcd-client.ts';
import { isEtcdError } from '../../../etcd/client/grpc-errors.ts';
import { type RangePage, readRangePage } from '../../../watch/messages.ts';

/**
 * Reads the source at one revision and, if that gets compacted, continues at the current one.
 * Earlier pages are then older than later ones, and a watch must supply the events in between.
 */
export class RangeReader {
  /** The members that have answered. */
  readonly suppliers = new Set<bigint>();
  readonly #client: Pick<EtcdClient, 'rangeBytes'>;
  #first: number;
  #revision: number;
  #compactions = 0;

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

  /** Number of times a compaction has forced the reader to a newer revision. */
  get compactions(): number {
    return this.#compactions;
  }

  /**
   * Pins all further reads to the source's current revision. The request is linearizable, so the
   * member that answers has applied everything committed before it.
   *
   * @param readableKey a key that the source user may read; it need not exist
   */
  async begin(readableKey: ByteString): Promise<number> {
    const { header } = await this.#request({ key: fromByteString(readableKey), count_only: true });
    this.#revision = header.revision;
    this.#first ||= header.revision;
    return header.revision;
  }

  /** @param maxBytes a larger response is rejected; see isResponseTooLarge */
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
        return await this.#request({ ...request, revision: this.#revision }, maxBytes);
      } catch (error) {
        if (!isEtcdError(error, 'has been compacted')) throw error;
        this.#compactions += 1;
        await this.begin(range.start === '' ? FROM_KEY : range.start);
      }
    }
  }

  async #request(request: RangeRequest, maxBytes?: number): Promise<RangePage> {
    const page = readRangePage(await this.#client.rangeBytes(request, maxBytes));
    this.suppliers.add(page.header.memberId);
    return page;
  }
}
