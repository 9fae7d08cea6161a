import { expect, test } from 'vitest';
import { Writer } from '../../../src/etcd/wire/cursor.ts';
import { EntryType } from '../../../src/etcd/wire/types.ts';
import { countWrites } from '../../../src/learner/node/late-writes.ts';

/** An entry whose InternalRaftRequest has the given field number set. */
function request(field: number) {
  return {
    type: EntryType.Normal,
    data: new Writer().bytesField(field, new Uint8Array()).finish(),
  };
}

const [put, leaseRevoke] = [request(4), request(9)];
const [authenticate, userDelete] = [request(1012), request(1101)];
const noOp = { type: EntryType.Normal, data: new Uint8Array() };
const confChange = { type: EntryType.ConfChange, data: new Uint8Array() };
const entries = [put, noOp, leaseRevoke, put, confChange, authenticate, userDelete].map(
  (item, i) => ({
    ...item,
    term: 1,
    index: 11 + i,
  }),
);
const log = {
  base: { index: 10, term: 1 },
  lastIndex: 17,
  // Returns two entries per read, as the real log does with large entries.
  read: async (from: number) => entries.slice(from - 11, from - 9),
};

test.each([
  [10, 3],
  [11, 2],
  [16, 1],
  [17, 0],
  [20, 0],
  [9, undefined],
])('counts the client writes after entry %i: %s', async (index, writes) => {
  expect(await countWrites(log, index)).toBe(writes);
});
