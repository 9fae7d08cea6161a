import { readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { sliceName } from '../../../src/history/archive/format/names.ts';
import { findNewestSlice } from '../../../src/history/archive/objects.ts';
import { FolderStore } from '../../../src/history/archive/stores/folder-store.ts';
import { probeStore } from '../../../src/history/archive/stores/probe.ts';
import { MemoryStore } from './memory-store.ts';
import { contents, names, newFolder, signal, testStore } from './store-contract.ts';

describe('the store of the tests', () => testStore(async () => new MemoryStore()));

describe('a folder', () => {
  testStore(async () => new FolderStore(await newFolder()));

  test('has private files, and no partial one', async () => {
    const store = new FolderStore(await newFolder());
    for (const _ of [1, 2]) await store.create('x/y', Buffer.from('x'), signal);
    expect((await stat(join(store.url, 'x/y'))).mode & 0o777).toBe(0o600);
    expect(await readdir(join(store.url, '.partial'))).toEqual([]);
  });

  test('that is missing is an error, and not an empty archive', async () => {
    const store = new FolderStore(join(await newFolder(), 'unmounted'));
    const failure = { code: 'ARCHIVE_STORE', message: expect.stringContaining('does not exist') };
    await expect(names(store, 'bases/')).rejects.toMatchObject(failure);
    await expect(contents(store, 'x/y')).rejects.toMatchObject(failure);
    await expect(store.create('x/y', Buffer.from('x'), signal)).rejects.toMatchObject(failure);
  });
});

test('the probe refuses a store that overwrites', async () => {
  const store = new MemoryStore();
  store.before = (request, name) => void (request === 'create' && store.objects.delete(name));
  await expect(probeStore(store, signal)).rejects.toThrow('lets an object be created twice');
});

test('the probe accepts a store that refuses deletes', async () => {
  const store = new MemoryStore();
  store.allowsDeletes = false;
  expect(await probeStore(store, signal)).toEqual({ allowsDeletes: false });
});

test.each([1, 15, 16, 17, 32, 1_000, 5_001])(
  'the newest of %i slices takes few listings',
  async count => {
    const store = new MemoryStore();
    for (let number = 1; number <= count; number += 1)
      store.objects.set(sliceName(number), { bytes: Buffer.alloc(0), storedMs: 0 });
    expect(await findNewestSlice(store, 0, signal)).toMatchObject({ number: count });
    expect(store.requests.length).toBeLessThan(20);
  },
);
