import { expect, test } from 'vitest';
import { utf8ToByteString as bytes } from '../../../src/base/model/bytes.ts';
import { SkippedDeletes } from '../../../src/mirror/pipeline/skipped-deletes.ts';

const deleted = (key: string) => ({ kind: 'delete', key: bytes(key), previousLease: 0n }) as const;

test('collects the keys of single deletes and of range deletes', () => {
  const skipped = new SkippedDeletes();
  skipped.add([deleted('a'), { kind: 'revision', revision: 2 }]);
  skipped.add([{ kind: 'delete-keys', keys: [bytes('b'), bytes('c')] }]);
  expect([[...skipped.keys], skipped.isComplete]).toEqual([['a', 'b', 'c'], true]);
});

test('counts a key once, and stops collecting at its memory limit', () => {
  const skipped = new SkippedDeletes(150);
  skipped.add([deleted('a'), deleted('a'), deleted('b')]);
  expect(skipped.isComplete).toBe(true);
  skipped.add([deleted('c')]);
  expect([[...skipped.keys], skipped.isComplete]).toEqual([['a', 'b'], false]);
});
