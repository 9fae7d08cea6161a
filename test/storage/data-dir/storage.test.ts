import { mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { EMPTY_BYTES } from '../../../src/base/model/bytes.ts';
import { type Entry, EntryType } from '../../../src/etcd/wire/types.ts';
import { DataDir } from '../../../src/storage/data-dir/data-dir.ts';
import { closeStorage, openStorage, type Storage } from '../../../src/storage/data-dir/storage.ts';
import { Folder } from '../snapshot/file.ts';

const TERM = 2;

function open({ dir }: Folder): Promise<Storage> {
  return openStorage(new DataDir(dir), 5n, 1 << 20, () => undefined);
}

/**
 * Returns the log's last index after a restart, given five entries in the log and a state at index
 * 3 and `term`.
 */
async function lastAfterRestart(term: number): Promise<number> {
  using folder = new Folder();
  const before = await open(folder);
  const entries = [1, 2, 3, 4, 5].map(
    (index): Entry => ({ index, term: TERM, type: EntryType.Normal, data: EMPTY_BYTES }),
  );
  before.log.append(entries);
  before.state.advance({ index: 3, term }, []);
  await before.state.confirm(3, 3);
  await closeStorage(before);
  const after = await open(folder);
  const { lastIndex } = after.log;
  await closeStorage(after);
  return lastIndex;
}

test('keeps a log that matches the state, even if a 3.4 snapshot did not record the term', async () => {
  expect(await lastAfterRestart(TERM)).toBe(5);
  expect(await lastAfterRestart(0)).toBe(5);
});

test("resets the log to the state's position if their terms differ there", async () => {
  expect(await lastAfterRestart(TERM + 1)).toBe(3);
});

test('stores an entry in the state only once it is durable in the log', async () => {
  using folder = new Folder();
  const storage = await open(folder);
  const { log, state } = storage;
  log.append([{ index: 1, term: TERM, type: EntryType.Normal, data: EMPTY_BYTES }]);
  state.advance({ index: 1, term: TERM }, []);
  await state.confirm(1, 1);
  const stored = { log: log.durableIndex, state: state.confirmed.index };
  await closeStorage(storage);
  expect(stored).toEqual({ log: 1, state: 1 });
});

test('locking the data directory removes the incomplete files that a crash left', async () => {
  using folder = new Folder();
  const record = JSON.stringify({ index: 10, term: 2, members: null });
  for (const name of ['state-copy', 'state-received', 'snapshot']) mkdirSync(folder.path(name));
  for (const name of ['state-copy/data.mdb', 'state-received/data.mdb', 'snapshot/receiving-1.db'])
    writeFileSync(folder.path(name), 'x');
  for (const name of ['10-2.db', '10-2.json'])
    writeFileSync(folder.path(`snapshot/${name}`), record);
  const lock = await new DataDir(folder.dir).lock();
  expect(readdirSync(folder.dir).sort()).toEqual(['lock', 'snapshot']);
  expect(readdirSync(folder.path('snapshot')).sort()).toEqual(['10-2.db', '10-2.json']);
  await lock.release();
});
