import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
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
  await store.flushed();
  rmSync(dir, { recursive: true });
  // LMDB would create a new database if it could, so put a regular file at the path.
  writeFileSync(dir, 'no folder');
  await expect(store.releaseMapped()).rejects.toMatchObject({ code: 'STATE_DAMAGED' });
  await expect(store.load(() => undefined)).rejects.toMatchObject({ code: 'STATE_DAMAGED' });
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

/**
 * Copies a store and changes the kernel boot ID recorded in it, so that LMDB sees a reboot. Returns
 * the copy's path.
 */
function reboot(from: string): string {
  const to = `${from}-rebooted`;
  cpSync(from, to, { recursive: true });
  const bootId = Buffer.alloc(8);
  const [first = ''] = readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').split('-');
  bootId.writeBigInt64LE(BigInt(`0x${first}`));
  const file = readFileSync(join(to, 'data.mdb'));
  let at = file.indexOf(bootId);
  expect(at).toBeGreaterThan(0);
  for (; at >= 0 && at < 2 * FLUSHED.end; at = file.indexOf(bootId, at)) file.fill(1, at, at + 8);
  writeFileSync(join(to, 'data.mdb'), file);
  return to;
}

async function positionIn(path: string): Promise<number> {
  const store = await Store.open(path, 5n);
  await store.close();
  return store.meta.position.index;
}

test('a position that was visible after a SIGKILL and restart also survives a reboot', async () => {
  const file = join(dir, 'data.mdb');
  const store = await Store.open(dir, 5n);
  const commit = async (index: number): Promise<void> => {
    await store.commit({ ...store.meta, position: { index, term: 1 } }, () => undefined);
    await store.flushed();
  };
  await commit(5);
  const flushed = readFileSync(file).subarray(FLUSHED.begin, FLUSHED.end);
  await commit(9);
  await store.close();
  // Simulate a SIGKILL between the commit of entry 9 and its flush.
  const killed = readFileSync(file);
  killed.set(flushed, FLUSHED.begin);
  writeFileSync(file, killed);
  expect(await positionIn(reboot(dir))).toBe(5);

  const again = await Store.open(dir, 5n);
  expect(again.meta.position.index).toBe(9);
  rmSync(`${dir}-rebooted`, { recursive: true });
  expect(await positionIn(reboot(dir))).toBe(9);
  await again.close();
  rmSync(`${dir}-rebooted`, { recursive: true });
});

test('a copy opened on another host has every commit that was visible when it started, flushed or not', async () => {
  const store = await Store.open(dir, 5n);
  const key = (i: number): ByteString => `k${i}` as ByteString;
  const write = async (index: number, count: number): Promise<void> => {
    await store.commit({ ...store.meta, position: { index, term: 1 } }, () => {
      for (let i = 0; i < count; i += 1) store.key.put(key(i), Buffer.alloc(1_000, index));
    });
  };
  const waitUntilVisible = async (index: number): Promise<void> => {
    while (store.key.get(key(0))?.[0] !== index) await setImmediate();
  };
  await write(1, 5_000);
  // The second write commits while the first is being flushed.
  const writing = [write(2, 5_000)];
  await waitUntilVisible(2);
  writing.push(write(3, 1));
  await waitUntilVisible(3);
  const copied = join(dir, 'copy');
  mkdirSync(copied);
  await store.copyTo(copied);
  await Promise.all(writing);
  await store.close();
  expect(await positionIn(reboot(copied))).toBe(3);
});

test('refuses a store in another format', async () => {
  await (await Store.open(dir, 5n)).close();
  const env = open<Buffer, Buffer>({ path: dir, encoding: 'binary', maxDbs: 8 });
  const meta = env.openDB<string, string>({ name: 'meta', encoding: 'string' });
  await meta.put('format', JSON.stringify({ version: 2, cluster: '5' }));
  await env.close();
  await expect(Store.open(dir, 5n)).rejects.toMatchObject({ code: 'STATE_FORMAT' });
});

test('refuses a store from another source', async () => {
  await (await Store.open(dir, 5n)).close();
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
});
