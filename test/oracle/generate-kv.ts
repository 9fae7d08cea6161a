import type { Fields } from './client.ts';
import type { Dice } from './dice.ts';
import { Symbolic } from './operations.ts';

const bytes = (text: string): Buffer => Buffer.from(text, 'latin1');

/**
 * Few keys, so that each is written often. They include adjacent keys, prefixes of each other, and
 * non-text bytes.
 */
export const KEYS = [
  'a',
  'b',
  'c',
  'd',
  'e',
  'k',
  'k\0',
  'k0',
  'k1',
  'k2',
  'k3',
  'k\xff',
  'l',
  'm/1',
  'm/2',
  'm/3',
  'm/3/x',
  'n',
  '\0',
  '\0\0',
  '\xff',
  '\xff\xff',
  'é',
];
const VALUES = ['', 'v', 'v1', 'v2', 'v\0', '\xff\xfe', 'w'.repeat(300)];
/** Lease IDs: positive, negative, and beyond the precision of a double. */
export const LEASES = ['1', '2', '3', '4', '7', '1000003', '4611686018427387904', '-1', '-2', '-9'];
const UNKNOWN_LEASE = '424242';
const FROM_KEY = '\0';
/** Puts in one transaction of a flood. Servers accept up to 128. */
const FLOOD_KEYS = 100;
/** A revision offset larger than the number of requests that can be in flight. */
const BEYOND_IN_FLIGHT = 200;

/** Generates requests for the KV and Lease services. */
export class KvGenerator {
  readonly #dice: Dice;
  readonly #compactsAnywhere: boolean;
  #floodKeys = 0;

  /** @param line the minor version, such as 3.5 */
  constructor(dice: Dice, line: string) {
    this.#dice = dice;
    this.#compactsAnywhere = line === '3.4';
  }

  key(): string {
    return this.#dice.pick(KEYS);
  }

  put(key = this.key(), mayIgnore = true): Fields {
    const dice = this.#dice;
    const ignoreValue = mayIgnore && dice.chance(0.1);
    const ignoreLease = mayIgnore && dice.chance(0.1);
    const lease = dice.chance(0.3) && !ignoreLease ? this.lease() : '0';
    return {
      key: bytes(key),
      ...(ignoreValue ? { ignore_value: true } : { value: bytes(dice.pick(VALUES)) }),
      ...(ignoreLease ? { ignore_lease: true } : { lease }),
      prev_kv: dice.chance(0.2),
    };
  }

  lease(): string {
    return this.#dice.chance(0.05) ? UNKNOWN_LEASE : this.#dice.pick(LEASES);
  }

  deleteRange(): Fields {
    const dice = this.#dice;
    return { ...(dice.chance(0.015) ? this.#all() : this.#range(0.03)), prev_kv: dice.chance(0.2) };
  }

  /**
   * From 3.4.34, 3.5.16 and 3.6 on, compacting at the exact revision in which a transaction deleted
   * and put a key loses that key, and reading it crashes the member. Those versions are therefore
   * compacted only at revisions of single puts.
   */
  compaction(): Fields {
    const dice = this.#dice;
    const physical = dice.chance(0.3);
    if (this.#compactsAnywhere) return { revision: this.#anyCompaction(), physical };
    const revision = dice.weighted<unknown>([
      [3, new Symbolic('put', -dice.roll(40))],
      [2, new Symbolic('put', 0)],
      [1, new Symbolic('revision', BEYOND_IN_FLIGHT + dice.roll(3))],
      [1, new Symbolic('compacted', 0)],
      [2, new Symbolic('compacted put', 0)],
      [0.5, '0'],
      [0.5, '-1'],
    ]);
    return { revision, physical };
  }

  #anyCompaction(): unknown {
    return this.#dice.weighted<unknown>([
      [3, new Symbolic('revision', -this.#dice.roll(60))],
      [2, new Symbolic('revision', 0)],
      [1, new Symbolic('revision', 1 + this.#dice.roll(3))],
      [1, new Symbolic('compacted', 0)],
      [2, new Symbolic('compacted', 1)],
      [0.5, '0'],
      [0.5, '-1'],
    ]);
  }

  grant(): Fields {
    const TTL = this.#dice.weighted([
      [4, '1'],
      [2, '3'],
      [1, '0'],
      [1, '-5'],
      [6, '600'],
      [1, '9000000000'],
      [1, '9000000001'],
    ]);
    return { ID: this.#dice.chance(0.02) ? '0' : this.#dice.pick(LEASES), TTL };
  }

  txn(): Fields {
    return new TxnGenerator(this.#dice, this).txn(0);
  }

  /** A transaction that puts many new keys. */
  flood(): Fields {
    const success = Array.from({ length: FLOOD_KEYS }, () => {
      this.#floodKeys += 1;
      return { request_put: { key: bytes(`m/f${this.#floodKeys}`), value: bytes('f') } };
    });
    return { compare: [], success, failure: [] };
  }

  /** Deletes the keys of all floods. */
  deleteFlood(): Fields {
    return { key: bytes('m/f'), range_end: bytes('m/g') };
  }

  compare(): Fields {
    const dice = this.#dice;
    const key = this.key();
    const range = dice.chance(0.25) ? this.#range(0.2) : { key: bytes(key) };
    const result = dice.pick(['Equal', 'Greater', 'Less', 'NotEqual']);
    const target = dice.pick(['Version', 'Create', 'Mod', 'Value', 'Lease']);
    // Occasionally the operand belongs to another target, or is missing.
    const operand = dice.chance(0.05) ? dice.pick(['Version', 'Value', 'None']) : target;
    return { ...range, result, target, ...this.#operand(operand, key) };
  }

  #operand(target: string, key: string): Fields {
    const dice = this.#dice;
    const revision = (): unknown =>
      dice.weighted([
        [3, new Symbolic('key', dice.roll(3) - 1, key) as unknown],
        [1, new Symbolic('revision', -dice.roll(10))],
        [2, '0'],
        [0.3, '-1'],
      ]);
    switch (target) {
      case 'Version':
        return { version: String(dice.roll(4)) };
      case 'Create':
        return { create_revision: revision() };
      case 'Mod':
        return { mod_revision: revision() };
      case 'Value':
        return { value: bytes(dice.pick(VALUES)) };
      case 'Lease':
        return { lease: dice.chance(0.4) ? '0' : this.lease() };
      default:
        return {};
    }
  }

  range(): Fields {
    const dice = this.#dice;
    const revision = dice.weighted<unknown>([
      [12, '0'],
      [2, new Symbolic('revision', -dice.roll(30))],
      [1, new Symbolic('revision', 1 + dice.roll(2))],
      [1, new Symbolic('compacted', -1 + dice.roll(2))],
      [0.3, '-1'],
      [0.3, '-2'],
    ]);
    return { ...this.#range(0.1), revision, limit: dice.chance(0.2) ? '2' : '0' };
  }

  /**
   * A single key, a range, a prefix, or an empty or inverted range. It is open-ended with
   * probability `fromKey`.
   */
  #range(fromKey: number): Fields {
    const dice = this.#dice;
    const key = this.key();
    if (dice.chance(fromKey)) return { key: bytes(key), range_end: bytes(FROM_KEY) };
    if (dice.chance(0.5)) return { key: bytes(key) };
    if (dice.chance(0.2)) return { key: bytes(key), range_end: bytes(`${key}\0`) };
    if (dice.chance(0.1)) return { key: bytes(key), range_end: bytes(key) };
    if (dice.chance(0.2)) return { key: bytes('m/'), range_end: bytes('m0') };
    const other = this.key();
    const inverted = dice.chance(0.15);
    const [low = '', high = ''] = [key, other].sort();
    return { key: bytes(inverted ? high : low), range_end: bytes(inverted ? low : high) };
  }

  /**
   * A range that is never open-ended. An inverted or empty range can be so by accident, when its
   * end is the key "\0".
   */
  boundedRange(): Fields {
    const range = this.#range(0);
    const isFromKey = range.range_end instanceof Buffer && range.range_end.equals(bytes(FROM_KEY));
    return isFromKey ? { key: range.key } : range;
  }

  fromKey(): Fields {
    return { key: bytes(this.key()), range_end: bytes(FROM_KEY) };
  }

  #all(): Fields {
    return { key: bytes(FROM_KEY), range_end: bytes(FROM_KEY) };
  }
}

/**
 * Generates one transaction. The server rejects two puts of the same key, and a put together with a
 * delete that covers it, so puts and deletes mostly use different keys. An open-ended delete is
 * accepted with any put, but following it with a put that ignores its value or lease would crash
 * every member, so the two are never combined.
 */
class TxnGenerator {
  readonly #dice: Dice;
  readonly #kv: KvGenerator;
  readonly #mayIgnore: boolean;
  readonly #isCareless: boolean;
  readonly #puts: string[];
  readonly #deletes: string[];

  constructor(dice: Dice, kv: KvGenerator) {
    this.#dice = dice;
    this.#kv = kv;
    this.#mayIgnore = dice.chance(0.5);
    this.#isCareless = dice.chance(0.1);
    const keys = dice.shuffled(KEYS);
    this.#puts = keys.slice(0, 15);
    this.#deletes = keys.slice(15);
  }

  txn(depth: number): Fields {
    const dice = this.#dice;
    const count = (max: number): undefined[] => Array.from({ length: dice.roll(max + 1) });
    const compare = count(depth === 0 ? 2 : 1).map(() => this.#kv.compare());
    const success = count(4).flatMap(() => this.#ops(depth));
    const failure = count(3).flatMap(() => this.#ops(depth));
    return { compare, success, failure };
  }

  #ops(depth: number): Fields[] {
    const dice = this.#dice;
    const kind = dice.weighted([
      [5, 'put'],
      [2, 'delete'],
      [2, 'range'],
      [depth < 3 ? 1.5 : 0, 'txn'],
      [depth < 3 ? 0.4 : 0, 'put and delete'],
    ]);
    switch (kind) {
      case 'put':
        return this.#put().map(request_put => ({ request_put }));
      case 'delete':
        return [{ request_delete_range: { ...this.#delete(), prev_kv: dice.chance(0.15) } }];
      case 'range':
        return [{ request_range: this.#kv.range() }];
      case 'txn':
        return [{ request_txn: this.txn(depth + 1) }];
      default:
        return this.#putAndDelete();
    }
  }

  #put(): Fields[] {
    if (this.#isCareless) return [this.#kv.put(undefined, this.#mayIgnore)];
    const key = this.#puts.pop();
    return key === undefined ? [] : [this.#kv.put(key, this.#mayIgnore)];
  }

  #delete(): Fields {
    const dice = this.#dice;
    if (!this.#mayIgnore && dice.chance(0.2)) return this.#kv.fromKey();
    if (this.#isCareless || dice.chance(0.1)) return this.#kv.boundedRange();
    return { key: bytes(dice.pick(this.#deletes)) };
  }

  /**
   * The only way that the server accepts a put and a delete of the same key: in this order, in
   * sibling nested transactions.
   */
  #putAndDelete(): Fields[] {
    return this.#put().flatMap(put => [
      { request_txn: { compare: [], success: [{ request_put: put }], failure: [] } },
      {
        request_txn: {
          compare: [],
          success: [{ request_delete_range: { key: put.key } }],
          failure: [],
        },
      },
    ]);
  }
}
