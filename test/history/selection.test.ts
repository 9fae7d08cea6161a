import { expect, test } from 'vitest';
import { utf8ToByteString } from '../../src/base/model/bytes.ts';
import { parseRevisions, parseTime } from '../../src/cli/history-flags.ts';
import { keyTestOf } from '../../src/history/selection.ts';

test.each([
  ['/registry/*/shop/*', '/registry/services/specs/shop/web', true],
  ['/registry/*/shop/*', '/registry/pods/shop-2/web', false],
  ['/a', '/ab', false],
  ['ab*ba', 'aba', false],
  ['/zoë.*', '/zoë.\n', true],
  ['/a.c', '/abc', false],
])('the pattern %s and the key %j: %s', (pattern, key, matches) => {
  expect(keyTestOf([], [pattern])?.(utf8ToByteString(key))).toBe(matches);
});

test('an asterisk in a prefix is literal', () => {
  const isSelected = keyTestOf(['/a*'], []);
  expect(['/a*b', '/ab'].map(key => isSelected?.(utf8ToByteString(key)))).toEqual([true, false]);
});

test('revisions are a number or a range', () => {
  expect(
    ['7', '7..9', '7..', '..9'].map(text => Object.values(parseRevisions(text)).join()),
  ).toEqual(['7,7', '7,9', '7,Infinity', '0,9']);
  for (const text of ['', '..', '9..7', '7-9', '1e3']) expect(() => parseRevisions(text)).toThrow();
});

test('a time needs its zone, and must exist', () => {
  for (const text of [
    '2026-03-01T14:05:00Z',
    '2026-03-01 15:05+01:00',
    '2026-03-01T09:05:00,000-0500',
  ])
    expect(parseTime(text)).toBe(Date.UTC(2026, 2, 1, 14, 5));
  for (const text of ['2026-03-01T14:05:00', '2026-02-30T14:05Z', '14:05', '4711', 'yesterday'])
    expect(() => parseTime(text)).toThrow('with its zone');
});
