import { expect, test } from 'vitest';
import type { ByteString } from '../../../../src/base/model/bytes.ts';
import { prefixesIn } from '../../../../src/mirror/sources/watch/auto-prefixes.ts';

function permission(permType: number, key: string, rangeEnd: string) {
  return { permType, key: key as ByteString, rangeEnd: rangeEnd as ByteString };
}

test("derives prefixes from a user's permissions", () => {
  const found = prefixesIn([
    permission(0, '/b/', '/b0'),
    permission(2, '/a/', '/a0'),
    permission(0, '/a/within/', '/a/within0'),
    permission(1, '/only-write/', '/only-write0'),
    permission(0, 'single', ''),
    permission(0, 'from', 'to'),
  ]);
  expect(found).toEqual({ prefixes: ['/a/', '/b/'], others: ['single', 'from'] });
});

test('gives a user who may read all keys only the empty prefix', () => {
  const all = permission(0, '\0', '\0');
  expect(prefixesIn([permission(0, '/a/', '/a0'), all]).prefixes).toEqual(['']);
});
