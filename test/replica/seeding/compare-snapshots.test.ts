import { expect, test } from 'vitest';
import type { ByteString } from '../../../src/base/model/bytes.ts';
import { continuesData } from '../../../src/replica/seeding/compare-snapshots.ts';

/** @param text rows such as `3:key=value`, or `3:key` for a tombstone */
function history(text: string, compactRevision = -1) {
  const rows = text.split(' ').map(row => {
    const [number, key, value] = row.split(/[:=]/);
    const revision = Number(number);
    const put = { createRevision: 2, modRevision: revision, version: 1, lease: 0n };
    const record = value === undefined ? undefined : { ...put, value: Buffer.from(value) };
    return { key: key as ByteString, revision, record };
  });
  return {
    meta: { revision: rows.at(-1)?.revision ?? 1, compactRevision },
    async *rows() {
      yield* rows.toReversed().map(row => [row]);
    },
  };
}

test.each([
  ['later writes', '2:a=1 3:b=1 4:c=1 5:a', -1, 'yes'],
  ['a compaction below the last revision', '4:c=1 5:a 6:b', 3, 'yes'],
  ['a later compaction that keeps the last write', '4:c=1 7:d=1', 6, 'yes'],
  ['a later compaction that drops it', '2:a=1 7:c=2', 7, 'unknown'],
  ['a later compaction that keeps another write', '2:a=1 3:z=1 7:c=2', 7, 'no'],
  ['another value', '2:a=1 3:b=2 4:c=1', -1, 'no'],
  ['another key', '2:a=1 3:b=1 4:d=1 5:c=1', 3, 'no'],
  ['a delete in place of a put', '2:a=1 3:b=1 4:c', -1, 'no'],
  ['missing revisions', '2:a=1 9:z=1', -1, 'no'],
  ['a further write in a revision', '2:x=1 2:a=1 3:b=1 4:c=1', -1, 'no'],
])('a source with %s', async (_, rows, compacted, is) => {
  const standby = history('2:a=1 3:b=1 4:c=1');
  expect(await continuesData(history(rows, compacted), standby)).toMatchObject({ is });
});
