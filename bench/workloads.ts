import type { ByteString } from '../src/base/model/bytes.ts';
import { benchKey, benchValue, type RawClient } from './raw-client.ts';

/**
 * Coprime to every key count that the benchmarks use, so its multiples are spread over all keys.
 */
export const STRIDE = 7_919_999;
/** Every third operation on an existing key is a delete. */
const DELETES_EVERY = 3;

/**
 * Sends the request with this number. Resolves with the revision of its write, or 0 if it wrote no
 * value under the workload's prefix. A written value starts with the number and a colon.
 */
export type Send = (number: number) => Promise<number>;

/** Creates the data that a numbered sequence of requests needs, and returns their sender. */
export type Workload = (client: RawClient) => Promise<Send>;

/** The first requests of a workload. Each becomes one entry in the source's log. */
export interface Backlog {
  readonly entries: number;
  /** Request numbers at which all earlier requests must have completed. */
  readonly barriers?: readonly number[];
  readonly workload: Workload;
}

/** A put, or a delete if `value` is undefined. */
export type Operation = (number: number) => {
  readonly key: ByteString;
  readonly value: Uint8Array | undefined;
};

/** A backlog of unconditional operations, which a loader can combine into transactions. */
export interface PlainBacklog extends Backlog {
  readonly operation: Operation;
}

/** A backlog in which every entry puts a new key. */
export function putsOnly(entries: number, valueBytes?: number): PlainBacklog {
  return plain(entries, n => ({ key: benchKey(n), value: benchValue(n, valueBytes) }));
}

/** Puts new keys, then overwrites or deletes each of them in scattered order. */
export function putsThenMixed(keys: number): PlainBacklog {
  const operation: Operation = n => ({
    key: benchKey(n < keys ? n : (n * STRIDE) % keys),
    value: n >= keys && n % DELETES_EVERY === 0 ? undefined : benchValue(n),
  });
  return { ...plain(2 * keys, operation), barriers: [keys] };
}

function plain(entries: number, operation: Operation): PlainBacklog {
  const workload: Workload = async client => number => {
    const { key, value } = operation(number);
    return value === undefined ? client.delete(key).then(() => 0) : client.put(key, value);
  };
  return { entries, operation, workload };
}
