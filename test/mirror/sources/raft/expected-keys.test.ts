import { expect, test } from 'vitest';
import type { ByteString } from '../../../../src/base/model/bytes.ts';
import { FROM_KEY, successor } from '../../../../src/base/model/ranges.ts';
import { expectKeys } from '../../../../src/mirror/sources/raft/model/expected-keys.ts';
import { MemoryState } from '../../../apply/memory-state.ts';

function stateWith(sizes: Record<string, number>): MemoryState {
  const state = new MemoryState();
  for (const [key, size] of Object.entries(sizes)) {
    const revision = state.revision + 1;
    const head = { createRevision: revision, modRevision: revision, version: 1, lease: 0n };
    const record = { ...head, value: Buffer.alloc(size) };
    state.advance([
      { kind: 'put', key: key as ByteString, record, previousLease: 0n },
      { kind: 'revision', revision },
    ]);
  }
  return state;
}

function detailsOf(state: MemoryState, ...keys: string[]): string[] {
  const ranges = (keys as ByteString[]).map(start => ({ start, end: successor(start) }));
  return expectKeys(state, ranges, undefined).reads.map(({ detail }) => detail);
}

test('values are requested only while the response stays small', () => {
  const state = stateWith({ a: 10_000, b: 10_000, c: 100 });
  expect(detailsOf(state, 'a', 'b', 'c', 'none')).toEqual(['all', 'revisions', 'all', 'revisions']);
});

test('a key that a compaction may have made unsafe to read is only counted', () => {
  const state = stateWith({ a: 1, b: 1 });
  state.advance([{ kind: 'compact', revision: 2 }]);
  expect(detailsOf(state, 'a', 'b')).toEqual(['count', 'all']);
});

test('the sweep counts a bounded range, and its last range is open', () => {
  const names = Array.from({ length: 1_500 }, (_, i) => [`k${1_000 + i}`, 1]);
  const state = stateWith(Object.fromEntries(names));
  expect(expectKeys(state, [], FROM_KEY)).toMatchObject({
    reads: [{ start: FROM_KEY, end: 'k2000' }],
    digests: ['1000'],
  });
  expect(expectKeys(state, [], 'k2000' as ByteString)).toMatchObject({
    reads: [{ end: undefined }],
    digests: ['500'],
  });
});
