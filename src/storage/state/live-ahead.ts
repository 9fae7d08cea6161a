import type { ByteString } from '../../base/model/bytes.ts';
import { liveKeysAmong, liveKeysIn, MANY_KEYS } from '../../base/model/live-keys.ts';
import { successor } from '../../base/model/ranges.ts';
import { yieldTurn } from '../../base/util/yield-turn.ts';
import type { TableReader } from './state-tables.ts';

/** Live keys of the state that an entry deletes, in their order. */
interface Wanted {
  readonly name: string;
  /** @param after the last key read so far; undefined = from the first on */
  readonly from: (after: ByteString | undefined) => Iterable<ByteString>;
}

/**
 * Thrown by a read of so many keys that the event loop would stand still: give it to `LiveAhead.read`, then read
 * again.
 */
export class ManyKeys extends Error {
  readonly wanted: Wanted;

  constructor(wanted: Wanted) {
    super('more keys than are read in one turn of the event loop');
    this.wanted = wanted;
  }
}

/**
 * Reads the live keys that an entry deletes. An entry is applied in one go; where it needs very many keys, they are
 * read beforehand, over as many turns of the event loop as it takes. A source's prefix delete of 100,000 keys is one
 * entry.
 */
export class LiveAhead {
  readonly #reader: TableReader;
  readonly #held = new Map<string, readonly ByteString[]>();

  /** @param reader must not advance from `read` until the entry is applied and `forget` is called */
  constructor(reader: TableReader) {
    this.#reader = reader;
  }

  /** Implements `StateReader.liveKeys`. Throws ManyKeys. */
  inRange(start: ByteString, end: ByteString | undefined): readonly ByteString[] {
    const reader = this.#reader;
    return this.#all({
      name: JSON.stringify([start, end]),
      from: after => liveKeysIn(reader, after === undefined ? start : successor(after), end),
    });
  }

  /** Implements `StateReader.liveKeysOf`. Throws ManyKeys. */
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

  /** Reads the keys over several turns of the event loop, and holds them until `forget`. */
  async read({ wanted }: ManyKeys): Promise<void> {
    const live: ByteString[] = [];
    while (take(wanted.from(live.at(-1)), live)) await yieldTurn();
    this.#held.set(wanted.name, live);
  }

  /** Drops the keys that were read, because the state has moved on. */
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

/** Adds up to MANY_KEYS keys to `live`; true when there may be more. */
function take(keys: Iterable<ByteString>, live: ByteString[]): boolean {
  const full = live.length + MANY_KEYS;
  for (const key of keys) {
    live.push(key);
    if (live.length === full) return true;
  }
  return false;
}
