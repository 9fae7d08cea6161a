import type { ByteString } from './bytes.ts';
import type { KeyHead, StateReader } from './changes.ts';

/*
 * Helpers for reading live keys: those that exist at the current revision, as opposed to deleted
 * ones.
 */

/**
 * A delete of at least this many keys (about 10 ms of work) is a bulk delete. Its keys are read
 * over several turns of the event loop, so as not to stall it, and are reported as one
 * `delete-keys` change instead of one change each.
 */
export const MANY_KEYS = 2_000;

type AttachmentReader = Pick<StateReader, 'isAttached'>;

/**
 * Returns the lease that the lessor's map attaches a live key to, or 0n if there is none (etcd mvcc
 * put: GetLease).
 */
export function attachedLease(
  state: AttachmentReader,
  key: ByteString,
  record: KeyHead | undefined,
): bigint {
  if (record === undefined || record.lease === 0n) return 0n;
  return state.isAttached(record.lease, key) ? record.lease : 0n;
}

/** Yields the live keys in [start, end) one by one; `StateReader.liveKeys` returns them all at once. */
export function* liveKeysIn(
  state: Pick<StateReader, 'scanKeys'>,
  start: ByteString,
  end: ByteString | undefined,
): Generator<ByteString> {
  for (const [key] of state.scanKeys(start, end)) yield key;
}

/** Yields the live keys among `keys` one by one; for a lease, `StateReader.liveKeysOf` returns them all at once. */
export function* liveKeysAmong(
  state: Pick<StateReader, 'getKeyHead'>,
  keys: Iterable<ByteString>,
): Generator<ByteString> {
  for (const key of keys) if (state.getKeyHead(key) !== undefined) yield key;
}

/** Binary search for a key in a sorted list. */
export function includesSorted(keys: readonly ByteString[], key: ByteString): boolean {
  let low = 0;
  let high = keys.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((keys[middle] as ByteString) < key) low = middle + 1;
    else high = middle;
  }
  return keys[low] === key;
}
