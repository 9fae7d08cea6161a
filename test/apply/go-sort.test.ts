import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { goSearch, goSort } from '../../src/apply/auth/go-sort.ts';
import type { GoVersion } from '../../src/apply/types.ts';

interface Recorded {
  readonly keys: readonly number[];
  /** The original index of each element, in the order that Go's sort.Sort produced. */
  readonly order: readonly number[];
}

function readRecorded(name: string): readonly Recorded[] {
  return JSON.parse(readFileSync(join(import.meta.dirname, '../../testdata/apply', name), 'utf8'));
}

/** Recorded with Go 1.26. */
const RECORDED = readRecorded('go-sort.golden.json');
const RECORDED_WITH_GO_118 = readRecorded('go-1.18-sort.golden.json');

function sortedIndexes(keys: readonly number[], version: GoVersion = '1.20'): number[] {
  const items = keys.map((key, place) => ({ key, place }));
  goSort(items, (a, b) => a.key < b.key, version);
  return items.map(({ place }) => place);
}

describe('goSort', () => {
  test.each(RECORDED.map((recorded, i) => [i, recorded.keys.length, recorded] as const))(
    'sorts recorded input %i of %i elements into the same order as Go',
    (_, __, { keys, order }) => {
      expect(sortedIndexes(keys)).toEqual(order);
    },
  );

  test.each(RECORDED_WITH_GO_118)('sorts recorded input %# like Go 1.18', ({ keys, order }) => {
    expect(sortedIndexes(keys, '1.18')).toEqual(order);
  });

  test.each<GoVersion>(['1.18', '1.19', '1.20'])(
    'returns a sorted permutation as Go %s',
    async version => {
      await fc.assert(
        fc.property(fc.array(fc.integer({ min: 0, max: 40 }), { maxLength: 300 }), keys => {
          const indexes = sortedIndexes(keys, version);
          expect([...indexes].sort((a, b) => a - b)).toEqual(keys.map((_, i) => i));
          expect(indexes.map(i => keys[i])).toEqual([...keys].sort((a, b) => a - b));
        }),
      );
    },
  );

  test('is stable for up to twelve elements', async () => {
    await fc.assert(
      fc.property(fc.array(fc.integer({ min: 0, max: 3 }), { maxLength: 12 }), keys => {
        const stable = keys.map((key, place) => ({ key, place })).sort((a, b) => a.key - b.key);
        expect(sortedIndexes(keys)).toEqual(stable.map(({ place }) => place));
      }),
    );
  });
});

test('goSearch finds the first index for which the predicate is true', async () => {
  await fc.assert(
    fc.property(fc.nat(100), fc.nat(120), (length, first) => {
      expect(goSearch(length, i => i >= first)).toBe(Math.min(first, length));
    }),
  );
});
