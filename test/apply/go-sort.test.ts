import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { goSearch, goSort } from '../../src/apply/auth/go-sort.ts';

interface Recorded {
  readonly keys: readonly number[];
  /** The original index of each element, in the order that Go 1.26's sort.Sort produced. */
  readonly order: readonly number[];
}

const RECORDED: readonly Recorded[] = JSON.parse(
  readFileSync(join(import.meta.dirname, '../../testdata/apply/go-sort.golden.json'), 'utf8'),
);

function sortedIndexes(keys: readonly number[]): number[] {
  const items = keys.map((key, place) => ({ key, place }));
  goSort(items, (a, b) => a.key < b.key);
  return items.map(({ place }) => place);
}

describe('goSort', () => {
  test.each(RECORDED.map((recorded, i) => [i, recorded.keys.length, recorded] as const))(
    'sorts recorded input %i of %i elements into the same order as Go',
    (_, __, { keys, order }) => {
      expect(sortedIndexes(keys)).toEqual(order);
    },
  );

  test('returns a sorted permutation of its input', () => {
    fc.assert(
      fc.property(fc.array(fc.integer({ min: 0, max: 40 }), { maxLength: 300 }), keys => {
        const indexes = sortedIndexes(keys);
        expect([...indexes].sort((a, b) => a - b)).toEqual(keys.map((_, i) => i));
        expect(indexes.map(i => keys[i])).toEqual([...keys].sort((a, b) => a - b));
      }),
    );
  });

  test('is stable for up to twelve elements', () => {
    fc.assert(
      fc.property(fc.array(fc.integer({ min: 0, max: 3 }), { maxLength: 12 }), keys => {
        const stable = keys.map((key, place) => ({ key, place })).sort((a, b) => a.key - b.key);
        expect(sortedIndexes(keys)).toEqual(stable.map(({ place }) => place));
      }),
    );
  });
});

test('goSearch finds the first index for which the predicate is true', () => {
  fc.assert(
    fc.property(fc.nat(100), fc.nat(120), (length, first) => {
      expect(goSearch(length, i => i >= first)).toBe(Math.min(first, length));
    }),
  );
});
