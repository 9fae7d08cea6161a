import { expect, test } from 'vitest';
import type { ByteString } from '../../../src/base/model/bytes.ts';
import { continuesData } from '../../../src/replica/seeding/compare-snapshots.ts';

/** @param text rows such as `3:key=value`, which may end in `^createRevision@lease`, or `3:key` for a tombstone */
function history(text: string, compactRevision = -1) {
  const rows = text.split(' ').map(row => {
    const [number, key, value, created = number, lease = 0] = row.split(/[:=^@]/);
    const revision = Number(number);
    const createRevision = Number(created);
    const put = {
      createRevision,
      modRevision: revision,
      version: revision - createRevision + 1,
      lease: BigInt(lease),
    };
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
  expect(await continuesData(history(rows, compacted), standby, 'last-write')).toMatchObject({
    is,
  });
});

test.each([
  ['the newest key was overwritten', '2:a=1 3:b=1', '2:a=1 7:b=2^3', 'yes'],
  ['an older key was deleted', '2:a=1 3:b=1', '7:b=2^3', 'yes'],
  ['a write after the deleted key remains', '2:a=1 3:b=1 4:c=1 5:a=2^2', '4:c=1 7:a=3^2', 'yes'],
  ['a leased key has expired', '2:a=1 3:b=1^3@9', '7:a=2^2', 'yes'],
  ['the standby has seen the delete', '2:a=1 3:b=1 4:b', '7:a=2^2', 'yes'],
  ['the newest key has vanished', '2:a=1 3:b=1 4:a=2^2', '7:a=3^2', 'unknown'],
  ['the newest key was created again', '2:a=1 3:b=1', '2:a=1 7:b=2', 'unknown'],
  ['another write has its revision', '2:a=1 3:b=1', '3:z=1 7:a=2^2', 'no'],
])('if only vanished keys count, and %s', async (_, standby, source, is) => {
  const answer = await continuesData(history(source, 7), history(standby), 'no-vanished-key');
  expect(answer).toMatchObject({ is });
});

test.each([
  ['a change', '2:a=1 3:b=1 4:a=2^2', '2:a=1 7:b=2^3'],
  ['a delete', '2:a=1 3:b=1 4:a', '2:a=1 7:b=2^3'],
  ['a delete of a key that it has changed since', '2:a=1 3:b=1 4:a', '7:a=2^2'],
])('a compaction does not hide that the source has lost %s', async (_, standby, source) => {
  const answer = await continuesData(history(source, 7), history(standby), 'no-vanished-key');
  expect(answer).toMatchObject({ is: 'no' });
});
