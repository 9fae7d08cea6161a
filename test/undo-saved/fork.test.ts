import { expect, test } from 'vitest';
import type { ByteString } from '../../src/base/model/bytes.ts';
import type { KeyRecord } from '../../src/base/model/changes.ts';
import { findFork } from '../../src/mirror/writer/seeding/find-fork.ts';

/** Returns the state after one write for each revision from 2 on: `KEY=VALUE`, or `KEY` to delete it. */
function stateAfter(history: string) {
  const records = new Map<ByteString, KeyRecord>();
  let revision = 1;
  for (const write of history.split(' ')) {
    revision += 1;
    const [key, value] = write.split('=') as [ByteString, string?];
    const { createRevision = revision, version = 0 } = records.get(key) ?? {};
    const head = { createRevision, modRevision: revision, version: version + 1, lease: 0n };
    if (value === undefined) records.delete(key);
    else records.set(key, { ...head, value: Buffer.from(value) });
  }
  return {
    revision,
    getKey: (key: ByteString) => records.get(key),
    scanKeys: (start: ByteString) =>
      [...records].filter(([key]) => key >= start).sort(([a], [b]) => (a < b ? -1 : 1)),
  };
}

/** The fork is at revision 3. */
const BACKUP = 'a=1 b=1';

test.for([
  ['has not written since', 'a=2 c=1', '', 3, 3],
  ['puts a key again with its value', 'a=2 c=1 d=1', ' e=1 b=1', 0, 3],
  ['repeats a lost write at its revision', 'a=2 c=1', ' a=3 c=1', 3, 3],
  ['has created a lost key again', 'c=1 d=1', ' e=1 c=1', 3, 4],
  ['has only other keys', 'c=1 d=1', ' e=1 f=1 g=1', 3, 5],
] as const)('bounds the fork if a restored primary %s', async ([, lost, since, from, to]) => {
  const standby = stateAfter(`${BACKUP} ${lost}`);
  const bounds = await findFork(standby, stateAfter(BACKUP + since), standby.revision);
  expect(bounds).toEqual({ earliest: from, latest: to });
});

test('a copy that lags the standby counts only if it is not of the restored primary', async () => {
  const primary = stateAfter(`${BACKUP} c=1 d=1 e=1`);
  expect((await findFork(stateAfter(`${BACKUP} c=1`), primary, 5)).earliest).toBe(0);
  expect((await findFork(stateAfter(`${BACKUP} a=2`), primary, 5)).earliest).toBe(3);
});

test('compares every page of keys', async () => {
  const backup = Array.from({ length: 4_001 }, (_, i) => `${10_000 + i}=1`).join(' ');
  const standby = stateAfter(`${backup} 10000=2`);
  expect((await findFork(standby, stateAfter(backup), standby.revision)).earliest).toBe(4_002);
});
