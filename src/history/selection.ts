import { type ByteString, utf8ToByteString } from '../base/model/bytes.ts';
import { metadataOf } from './kubernetes.ts';

/** Both ends are included. */
export interface Interval {
  readonly from: number;
  readonly to: number;
}

export const ALWAYS: Interval = { from: 0, to: Number.POSITIVE_INFINITY };

/** The ends are those of all parts together. */
export interface Intervals extends Interval {
  readonly parts?: readonly Interval[];
}

export type KeyTest = (key: ByteString) => boolean;

/** The writes that `history` lists, or `undo` takes back. Each must pass all tests. */
export interface Selection {
  readonly isSelected?: KeyTest | undefined;
  readonly revisions?: Intervals | undefined;
  /** In Unix milliseconds. */
  readonly times?: Interval | undefined;
  readonly users?: readonly ByteString[] | undefined;
  readonly onlyDeletes?: boolean | undefined;
  /** With `onlyDeletes`, the puts of Kubernetes objects that are marked for deletion count too. */
  readonly withMarks?: boolean;
  /** The deletes that etcd has compacted between two snapshots are inferred by comparing those. */
  readonly infersDeletes?: boolean;
}

/** @param parts not empty */
export function unionOf(parts: readonly Interval[]): Intervals {
  const from = Math.min(...parts.map(part => part.from));
  const to = Math.max(...parts.map(part => part.to));
  return parts.length > 1 ? { from, to, parts } : { from, to };
}

export function includes({ from, to, parts }: Intervals, value: number): boolean {
  return parts?.some(part => includes(part, value)) ?? (from <= value && value <= to);
}

export function overlaps(intervals: Intervals, { from, to }: Interval): boolean {
  const { parts = [intervals] } = intervals;
  return parts.some(part => part.from <= to && from <= part.to);
}

/** Tests the key and the kind of a write. A delete has no `record`. */
export function selectsWrite(
  { onlyDeletes, withMarks, isSelected }: Selection,
  {
    key,
    record,
  }: { readonly key: ByteString; readonly record?: { value: Uint8Array } | undefined },
): boolean {
  if (!(onlyDeletes && record)) return isSelected?.(key) !== false;
  if (!withMarks || isSelected?.(key) === false) return false;
  return metadataOf(key, record.value)?.isTerminating === true;
}

/**
 * Returns a test for the keys that have one of the prefixes, match one of the patterns or are
 * listed, or undefined if there are none. In a pattern, `*` stands for any bytes, including `/`.
 */
export function keyTestOf(
  prefixes: readonly string[],
  patterns: readonly string[],
  keys: readonly string[] = [],
): KeyTest | undefined {
  const alternatives = [
    ...prefixes.map(prefix => [utf8ToByteString(prefix), '']),
    ...patterns.map(pattern => utf8ToByteString(pattern).split('*')),
    ...keys.map(key => [utf8ToByteString(key)]),
  ];
  if (alternatives.length === 0) return undefined;
  return key => alternatives.some(literals => matches(key, literals));
}

/** Unlike a regular expression, this never backtracks. */
function matches(key: string, [first = '', ...middle]: readonly string[]): boolean {
  const last = middle.pop();
  if (last === undefined) return key === first;
  if (!key.startsWith(first)) return false;
  let at = first.length;
  for (const literal of middle) {
    const found = key.indexOf(literal, at);
    if (found < 0) return false;
    at = found + literal.length;
  }
  return key.length - at >= last.length && key.endsWith(last);
}
