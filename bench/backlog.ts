import type { ByteString } from '../src/base/model/bytes.ts';
import { benchKey, benchValue } from './raw-client.ts';

/**
 * Coprime to every key count that the benchmarks use, so its multiples are spread over all keys.
 */
export const STRIDE = 7_919_999;
/** Every third operation on an existing key is a delete. */
const DELETES_EVERY = 3;

/** One request of a backlog: a put, or a delete if `value` is undefined. */
export interface Operation {
  readonly key: ByteString;
  readonly value: Uint8Array | undefined;
}

/** A numbered sequence of single-operation requests. Each becomes one entry in the source's log. */
export interface Backlog {
  readonly entries: number;
  /** Operation numbers at which all earlier operations must have completed. */
  readonly barriers: readonly number[];
  readonly operation: (number: number) => Operation;
  /** The key put by the first entry, and the key that only the last entry puts. */
  readonly first: ByteString;
  readonly last: ByteString;
  /** The number of keys after the last entry. */
  readonly keys: number;
}

/** A backlog in which every entry puts a new key. */
export function putsOnly(entries: number, valueBytes?: number): Backlog {
  return {
    entries,
    barriers: [],
    operation: number => ({ key: benchKey(number), value: benchValue(number, valueBytes) }),
    first: benchKey(0),
    last: benchKey(entries - 1),
    keys: entries,
  };
}

/**
 * Puts new keys, overwrites or deletes each of them in scattered order, then puts one final key.
 */
export function putsThenMixed(keys: number): Backlog {
  const puts = putsOnly(keys);
  const operation = (number: number): Operation => {
    if (number < keys || number === 2 * keys) return puts.operation(number);
    const key = benchKey((number * STRIDE) % keys);
    return { key, value: number % DELETES_EVERY === 0 ? undefined : benchValue(number) };
  };
  const mixed = Array.from({ length: keys }, (_, i) => operation(keys + i));
  const deleted = mixed.filter(({ value }) => value === undefined).length;
  return {
    entries: 2 * keys + 1,
    barriers: [keys, 2 * keys],
    operation,
    first: puts.first,
    last: benchKey(2 * keys),
    keys: keys - deleted + 1,
  };
}
