import {
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { open } from 'lmdb';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { isDiskFull } from '../../../src/base/errors/errors.ts';
import type { ByteString } from '../../../src/base/model/bytes.ts';
import { Store } from '../../../src/storage/state/store.ts';
import { SmallDisk } from '../../kit/small-disk.ts';

let dir: string;

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-store-'));
});
afterEach(() => rmSync(dir, { recursive: true, force: true }));

test('a store keeps its data and accepts writes after releasing its mapped memory', async () => {
  const store = await Store.open(dir, 5n);
  for (let round = 0; round < 5; round += 1) {
    const key = `k${round}` as ByteString;
    // The transaction is still in flight during the release.
    const writing = store.load(() => {
      store.key.put(key, Buffer.from(`v${round}`));
      store.lease.put(key, Buffer.from('l'));
      store.attachment.put(key, Buffer.from('a'));
    });
    await Promise.all([writing, store.releaseMapped()]);
    expect([...store.key.scan('' as ByteString, undefined)].map(([, value]) => `${value}`)).toEqual(
      Array.from({ length: round + 1 }, (_, i) => `v${i}`),
    );
    expect([store.key.count, store.lease.count, store.attachment.count]).toEqual([
      round + 1,
      round + 1,
      round + 1,
    ]);
  }
  await store.commit({ ...store.meta, position: { index: 7, term: 2 } }, () => undefined);
  await store.releaseMapped();
  expect(store.meta.position.index).toBe(7);
  await store.close();
  const again = await Store.open(dir, 5n);
  expect(again.meta.position).toEqual({ index: 7, term: 2 });
  expect(`${again.key.get('k4' as ByteString)}`).toBe('v4');
  await again.close();
});

test('a store whose directory is removed while it is open fails and rejects further writes', async () => {
  const store = await Store.open(dir, 5n);
  await store.load(() => store.key.put('k' as ByteString, Buffer.from('v')));
  rmSync(dir, { recursive: true });
  // LMDB would create a new database if it could, so put a regular file at the path.
  writeFileSync(dir, 'no folder');
  await expect(store.releaseMapped()).rejects.toMatchObject({ code: 'STATE_DAMAGED' });
  await expect(store.load(() => undefined)).rejects.toMatchObject({ code: 'STATE_DAMAGED' });
  await store.close();
});

test('a truncated store is refused before LMDB maps its missing pages', async () => {
  const store = await Store.open(dir, 5n);
  await store.commit({ ...store.meta, position: { index: 7, term: 2 } }, () => {
    for (let i = 0; i < 1_000; i += 1) store.key.put(`k${i}` as ByteString, Buffer.alloc(500));
  });
  await store.close();
  const file = join(dir, 'data.mdb');
  truncateSync(file, statSync(file).size / 2);
  await expect(Store.open(dir, 5n)).rejects.toMatchObject({ code: 'STATE_DAMAGED' });
});

test('a copy of a store accepts a transaction that frees very many pages', async () => {
  const store = await Store.open(dir, 5n);
  const key = (i: number): ByteString => `k${i}` as ByteString;
  await store.load(() => {
    for (let i = 0; i < 30_000; i += 1) store.key.put(key(i), Buffer.from('v'));
  });
  await store.load(() => store.key.put('more' as ByteString, Buffer.from('v')));
  const copied = join(dir, 'copy');
  mkdirSync(copied);
  await store.copyTo(copied);
  await store.close();
  const copy = await Store.open(copied, 5n);
  await copy.load(() => {
    for (let i = 0; i < 30_000; i += 1) copy.key.remove(key(i));
  });
  expect([...copy.key.scan('' as ByteString, undefined)].map(([name]) => name)).toEqual(['more']);
  await copy.close();
});

/**
 * Where LMDB records the last flushed transaction: the second half of the first page
 * (`mdb_env_write_meta`).
 */
const FLUSHED = { begin: 2_048, end: 4_096 };

async function positionIn(path: string): Promise<number> {
  const store = await Store.open(path, 5n);
  await store.close();
  return store.meta.position.index;
}

test.each([
  { outcome: 'keeps a transaction that an earlier release has flushed', index: 9 },
  {
    outcome: 'drops a transaction that an earlier release has not flushed, even without a reboot',
    index: 5,
  },
])('$outcome', async ({ index: lastFlushed }) => {
  await (await Store.open(dir, 5n)).close();
  const file = join(dir, 'data.mdb');
  const env = open({ path: dir, overlappingSync: true });
  const meta = env.openDB<string, string>({ name: 'meta', encoding: 'string' });
  let flushed = Buffer.alloc(0);
  for (const index of [5, 9]) {
    await meta.put('position', JSON.stringify({ position: { index, term: 1 } }));
    await env.flushed;
    if (index === lastFlushed) flushed = readFileSync(file).subarray(FLUSHED.begin, FLUSHED.end);
  }
  await env.close();
  writeFileSync(file, readFileSync(file).fill(flushed, FLUSHED.begin, FLUSHED.end));

  const store = await Store.open(dir, 5n);
  expect(store.meta.position.index).toBe(lastFlushed);
  await store.commit({ ...store.meta, position: { index: 12, term: 1 } }, () => undefined);
  await store.close();
  expect(await positionIn(dir)).toBe(12);
});

test('a commit depends on no later flush, which could succeed without its pages', async () => {
  const file = join(dir, 'data.mdb');
  await positionIn(dir);
  const store = await Store.open(dir, 5n);
  const flushed = readFileSync(file).subarray(FLUSHED.begin, FLUSHED.end);
  await store.commit({ ...store.meta, position: { index: 9, term: 1 } }, () => undefined);
  await store.close();
  writeFileSync(file, readFileSync(file).fill(flushed, FLUSHED.begin, FLUSHED.end));
  expect(await positionIn(dir)).toBe(9);
});

test('a copy that is made during a commit has matching data and position', async () => {
  await using store = await Store.open(dir, 5n);
  const write = (index: number): Promise<void> =>
    store.commit({ ...store.meta, position: { index, term: 1 } }, () => {
      for (let i = 0; i < 5_000; i += 1)
        store.key.put(`k${i}` as ByteString, Buffer.alloc(1_000, index));
    });
  await write(1);
  const copied = join(dir, 'copy');
  mkdirSync(copied);
  await Promise.all([write(2).then(() => write(3)), store.copyTo(copied)]);
  await using copy = await Store.open(copied, 5n);
  const values = [...copy.key.scan('' as ByteString, undefined)].map(([, value]) => value[0]);
  expect(values).toEqual(Array(5_000).fill(copy.meta.position.index));
});

test('a store whose creation has failed is created again, whatever the disk has kept', async () => {
  // This makes the last write of the creation fail.
  mkdirSync(join(dir, 'data.size'));
  await expect(Store.open(dir, 5n)).rejects.toMatchObject({ code: 'STATE_WRITE' });
  rmSync(join(dir, 'data.size'), { recursive: true });
  writeFileSync(join(dir, 'data.mdb'), Buffer.alloc(8_192));
  expect(await positionIn(dir)).toBe(0);
});

test('refuses a store in another format', async () => {
  await (await Store.open(dir, 5n)).close();
  const env = open<Buffer, Buffer>({ path: dir, encoding: 'binary', maxDbs: 8 });
  const meta = env.openDB<string, string>({ name: 'meta', encoding: 'string' });
  await meta.put('format', JSON.stringify({ version: 2, cluster: '5' }));
  await env.close();
  await expect(Store.open(dir, 5n)).rejects.toMatchObject({ code: 'STATE_FORMAT' });
});

test('refuses a store from another source, once it has a position', async () => {
  await (await Store.open(dir, 4n)).close();
  const store = await Store.open(dir, 5n);
  await store.commit({ ...store.meta, position: { index: 7, term: 2 } }, () => undefined);
  await store.close();
  await expect(Store.open(dir, 6n)).rejects.toMatchObject({ code: 'SOURCE_CLUSTER_MISMATCH' });
  // A leaked mapping would hold on to the disk space after the directory is removed.
  expect(readFileSync('/proc/self/maps', 'utf8')).not.toContain(dir);
});

test('the file is mapped without read-ahead, which thrashes under a memory limit', async () => {
  await using _ = await Store.open(dir, 5n);
  const maps = readFileSync('/proc/self/smaps', 'utf8');
  const [, flags = ''] = /^VmFlags: (.*)$/m.exec(maps.split(join(dir, 'data.mdb'))[1] ?? '') ?? [];
  // `rr` is MADV_RANDOM, see proc(5).
  expect(flags.split(' ')).toContain('rr');
});

test('a write that fills the disk midway is reported as a full disk', {
  tags: ['tmpfs'],
}, async () => {
  using disk = SmallDisk.mount(1);
  const store = await Store.open(disk.dataDir, 5n);
  const loading = store.load(() => store.key.put('k' as ByteString, Buffer.alloc(2 ** 21)));
  await expect(loading).rejects.toSatisfy(isDiskFull);
  await store.close();
  expect(readFileSync('/proc/self/maps', 'utf8')).not.toContain(disk.dataDir);
});
