import { expect, test } from 'vitest';
import type { ByteString } from '../../../src/base/model/bytes.ts';
import type { KeyRecord } from '../../../src/base/model/changes.ts';
import { compareHistories } from '../../../src/mirror/pipeline/compare-histories.ts';

/** Each write is `key=value`, `key=value@lease` or `-key`, and takes one revision. */
function after(writes: string) {
  const keys = new Map<ByteString, KeyRecord>();
  let revision = 1;
  for (const write of writes.split(' ').filter(Boolean)) {
    revision += 1;
    const [key, value = '', lease = 0] = write.replace('-', '').split(/[=@]/) as [ByteString];
    const createRevision = keys.get(key)?.createRevision ?? revision;
    const head = { createRevision, modRevision: revision, version: 1, lease: BigInt(lease) };
    if (write.startsWith('-')) keys.delete(key);
    else keys.set(key, { ...head, value: Buffer.from(value) });
  }
  return {
    revision,
    getKey: (key: ByteString) => keys.get(key),
    scanKeys: (start: ByteString) =>
      [...keys].filter(([key]) => key >= start).sort(([a], [b]) => (a < b ? -1 : 1)),
  };
}

async function answer(earlier: string, later: string, unsavedRevisions = 0, isCompacted = true) {
  const laterHad = async (key: ByteString, { modRevision, value }: KeyRecord) =>
    !isCompacted && later.split(' ')[modRevision - 2] === `${key}=${value}`;
  const reachedRevision = after(earlier).revision + unsavedRevisions;
  const histories = { earlier: after(earlier), later: after(later), laterHad, reachedRevision };
  return (await compareHistories(histories, new AbortController().signal)).is;
}

test.each([
  ['yes', 'the last write is still there', 'a=1 b=1', 'a=1 b=1 a=2 c=1'],
  ['yes', 'only a leased key came later', 'a=1 b=1@7', 'a=1 b=1@7 -b'],
  ['unknown', 'the last write was overwritten', 'a=1 b=1', 'a=1 b=1 b=2'],
  ['unknown', 'the last key was deleted', 'a=1 b=1', 'a=1 b=1 -b'],
  ['no', 'a change was lost', 'a=1 b=1 a=2', 'a=1 b=1 b=2 b=3'],
  ['no', 'a deletion was lost', 'a=1 b=1 -a', 'a=1 b=1 b=2 b=3'],
  ['no', 'a revision was used for another key', 'a=1 b=1', 'a=1 c=1 c=2'],
  ['no', 'a revision was used for another value', 'a=1 a=2', 'a=1 a=3 b=1'],
])('%s if %s', async (expected, _, earlier, later) => {
  expect(await answer(earlier, later)).toBe(expected);
});

test('a copy that lags behind the standby proves nothing about its last writes', async () => {
  expect(await answer('a=1', 'a=1 b=1 c=1', 1)).toBe('unknown');
  expect(await answer('', 'a=1 b=1', 1)).toBe('unknown');
});

test('finds a difference beyond the first page', async () => {
  const many = Array.from({ length: 4_500 }, (_, i) => `k${i}=1`).join(' ');
  expect(await answer(`${many} z=1`, `${many} z=2 a=1`)).toBe('no');
});

test('a last write that was overwritten proves the history until it is compacted', async () => {
  expect(await answer('a=1 b=1 b=2', 'a=1 b=1 b=2 b=3', 0, false)).toBe('yes');
  expect(await answer('a=1 b=1 b=2', 'a=1 b=1 b=9 b=3', 0, false)).toBe('unknown');
});
