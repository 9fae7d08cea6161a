import type { ByteString } from '../../base/model/bytes.ts';
import { liveKeysAmong, liveKeysIn, MANY_KEYS } from '../../base/model/live-keys.ts';
import { successor } from '../../base/model/ranges.ts';
import { yieldTurn } from '../../base/util/yield-turn.ts';
import type { TableReader } from './state-tables.ts';

/** A query for the live keys that an entry deletes, in key order. */
interface Wanted {
  readonly name: string;
  /** @param after the last key read so far; undefined to start at the first key */
  readonly from: (after: ByteString | undefined) => Iterable<ByteString>;
}

/**
 * Thrown by a read of so many keys that it would block the event loop. Pass it to
 * `LiveKeyReader.prefetch`, then retry the read.
 */
export class ManyKeys extends Error {
  readonly wanted: Wanted;

  constructor(wanted: Wanted) {
    super('too many keys to read in one turn of the event loop');
    this.wanted = wanted;
  }
}

/**
 * Reads the live keys that an entry deletes. An entry is applied synchronously, but a single one
 * can delete a prefix with 100,000 keys. Such key lists are prefetched over several turns of the
 * event loop.
 */
export class LiveAhead {
  readonly #reader: TableReader;
  readonly #held = new Map<string, readonly ByteString[]>();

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
    return this.#all({
      name: JSON.stringify([start, end]),
      from: after => liveKeysIn(reader, after === undefined ? start : successor(after), end),
    });
  }

  /** Implements `StateReader.liveKeysOf`. Throws TooManyKeys. */
  ofLease(id: bigint): readonly ByteString[] {
    const reader = this.#reader;
    return this.#all({
      name: String(id),
      from: after => {
        const from = after === undefined ? undefined : successor(after);
        return liveKeysAmong(reader, reader.scanAttachments(id, from));
      },
    });
  }

  /** Reads the keys over several turns of the event loop, and caches them until `clear`. */
  async read({ wanted }: ManyKeys): Promise<void> {
    const live: ByteString[] = [];
    while (take(wanted.from(live.at(-1)), live)) await yieldTurn();
    this.#held.set(wanted.name, live);
  }

  /** Drops the cached keys. Call it when the state advances. */
  forget(): void {
    if (this.#held.size > 0) this.#held.clear();
  }

  #all(wanted: Wanted): readonly ByteString[] {
    const held = this.#held.get(wanted.name);
    if (held !== undefined) return held;
    const live: ByteString[] = [];
    if (take(wanted.from(undefined), live)) throw new ManyKeys(wanted);
    return live;
  }
}

/** Appends up to MANY_KEYS keys to `live`. Returns true if there may be more. */
function take(keys: Iterable<ByteString>, live: ByteString[]): boolean {
  const full = live.length + MANY_KEYS;
  for (const key of keys) {
    live.push(key);
    if (live.length === full) return true;
  }
  return false;
}
