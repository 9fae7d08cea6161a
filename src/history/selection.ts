import { type ByteString, utf8ToByteString } from '../base/model/bytes.ts';

/** Both ends are included. */
export interface Interval {
  readonly from: number;
  readonly to: number;
}

export type KeyTest = (key: ByteString) => boolean;

/**
 * Returns a test for the keys that have one of the prefixes or match one of the patterns, or
 * undefined if there are none. In a pattern, `*` stands for any bytes, including `/`.
 */
export function keyTestOf(
  prefixes: readonly string[],
  patterns: readonly string[],
): KeyTest | undefined {
  const alternatives = [
    ...prefixes.map(prefix => [utf8ToByteString(prefix), '']),
    ...patterns.map(pattern => utf8ToByteString(pattern).split('*')),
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
