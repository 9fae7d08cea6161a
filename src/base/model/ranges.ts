import type { ByteString } from './bytes.ts';

/** A half-open interval of keys. An undefined `end` means no upper bound. */
export interface KeyRange {
  readonly start: ByteString;
  readonly end: ByteString | undefined;
}

/** The range_end that selects all keys from `key` onwards. */
export const FROM_KEY = '\0' as ByteString;

/**
 * Converts a request's key and range_end to a range (apply mkGteRange, mvcc index). An empty
 * range_end selects the single key, a zero byte selects all keys from `key` onwards, and anything
 * else selects [key, range_end). Returns undefined if the range is empty.
 */
export function requestRange(key: ByteString, rangeEnd: ByteString): KeyRange | undefined {
  if (rangeEnd === '') return { start: key, end: successor(key) };
  if (rangeEnd === FROM_KEY) return { start: key, end: undefined };
  return rangeEnd > key ? { start: key, end: rangeEnd } : undefined;
}

/** Returns the smallest key greater than `key`. */
export function successor(key: ByteString): ByteString {
  return `${key}\0` as ByteString;
}

export function isSingleKey(rangeEnd: ByteString): boolean {
  return rangeEnd === '';
}
