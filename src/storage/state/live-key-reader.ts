import type { ByteString } from '../../base/model/bytes.ts';
import { liveKeysAmong, liveKeysIn, MANY_KEYS } from '../../base/model/live-keys.ts';
import { successor } from '../../base/model/ranges.ts';
import { yieldTurn } from '../../base/util/yield-turn.ts';
import type { TableReader } from './state-tables.ts';

/** A query for the live keys that an entry deletes, in key order. */
interface KeyQuery {
  /** Identifies the query in the cache. */
  readonly name: string;
  /** @param after the last key read so far; undefined to start at the first key */
  readonly from: (after: ByteString | undefined) => Iterable<ByteString>;
}

/**
 * Thrown by a read of so many keys that it would block the event loop. Pass it to
 * `LiveKeyReader.prefetch`, then retry the read.
 */
export class TooManyKeys extends Error {
  readonly query: KeyQuery;

  constructor(query: KeyQuery) {
    super('too many keys to read in one turn of the event loop');
    this.query = query;
  }
}

/**
 * Reads the live keys that an entry deletes. An entry is applied synchronously, but a single one
 * can delete a prefix with 100,000 keys. Such key lists are prefetched over several turns of the
 * event loop.
 */
export class LiveKeyReader {
  readonly #reader: TableReader;
  readonly #cache = new Map<string, readonly ByteString[]>();

  /**
   * @param reader must not advance between `prefetch` and the call to `clear` after the entry is
   *   applied
   */
  constructor(reader: TableReader) {
    this.#reader = reader;
  }

  /** Implements `StateReader.liveKeys`. Throws TooManyKeys. */
  inRange(start: ByteString, end: ByteString | undefined): readonly ByteString[] {
    const reader = this.#reader;
    return this.#readAll({
      name: JSON.stringify([start, end]),
      from: after => liveKeysIn(reader, after === undefined ? start : successor(after), end),
    });
  }

  /** Implements `StateReader.liveKeysOf`. Throws TooManyKeys. */
  ofLease(id: bigint): readonly ByteString[] {
    const reader = this.#reader;
    return this.#readAll({
      name: String(id),
      from: after => {
        const from = after === undefined ? undefined : successor(after);
        return liveKeysAmong(reader, reader.scanAttachments(id, from));
      },
    });
  }

  /** Reads the keys over several turns of the event loop, and caches them until `clear`. */
  async prefetch({ query }: TooManyKeys): Promise<void> {
    const live: ByteString[] = [];
    while (readBatch(query.from(live.at(-1)), live)) await yieldTurn();
    this.#cache.set(query.name, live);
  }

  /** Drops the cached keys. Call it when the state advances. */
  clear(): void {
    if (this.#cache.size > 0) this.#cache.clear();
  }

  #readAll(query: KeyQuery): readonly ByteString[] {
    const cached = this.#cache.get(query.name);
    if (cached !== undefined) return cached;
    const live: ByteString[] = [];
    if (readBatch(query.from(undefined), live)) throw new TooManyKeys(query);
    return live;
  }
}

/** Appends up to MANY_KEYS keys to `live`. Returns true if there may be more. */
function readBatch(keys: Iterable<ByteString>, live: ByteString[]): boolean {
  const limit = live.length + MANY_KEYS;
  for (const key of keys) {
    live.push(key);
    if (live.length === limit) return true;
  }
  return false;
}
