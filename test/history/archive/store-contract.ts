import { randomBytes } from 'node:crypto';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { sliceName } from '../../../src/history/archive/format/names.ts';
import { findNewestSlice } from '../../../src/history/archive/objects.ts';
import { probeStore } from '../../../src/history/archive/stores/probe.ts';
import type { ListRange, Store } from '../../../src/history/archive/stores/store.ts';

export const { signal } = new AbortController();

export async function contents(store: Store, name: string, maxBytes?: number) {
  const body = await store.read(name, signal, maxBytes);
  return body && Buffer.concat(await Array.fromAsync(body));
}

export async function names(store: Store, folder: string, range?: ListRange): Promise<string[]> {
  return await Array.fromAsync(store.list(folder, signal, range), ({ name }) => name);
}

export async function newFolder(): Promise<string> {
  const dir = await mkdtemp(join(tmpdir(), 'store-'));
  onTestFinished(() => rm(dir, { recursive: true, force: true }));
  return dir;
}

/** Defines the tests that every store must pass. */
export function testStore(open: () => Promise<Store>): void {
  test('passes the probe', async () => {
    using store = await open();
    expect(await probeStore(store, signal)).toEqual({ allowsDeletes: true });
  });

  test('lets one of two writers create an object, and keeps its contents', async () => {
    using store = await open();
    const bodies = ['a', 'b'].map(letter => Buffer.from(letter.repeat(100)));
    const results = await Promise.all(bodies.map(body => store.create('x/y', body, signal)));
    expect(results.toSorted()).toEqual(['created', 'exists']);
    expect(await contents(store, 'x/y')).toEqual(bodies[results.indexOf('created')]);
    expect(await contents(store, 'x/y', 10)).toHaveLength(10);
    expect(await contents(store, 'x/y', 1_000)).toHaveLength(100);
    expect(await contents(store, 'x/z')).toBeUndefined();
  });

  test('creates an object from a large file, once', async () => {
    using store = await open();
    const [path, bytes] = [join(await newFolder(), 'file'), randomBytes(17 * 1024 ** 2)];
    await writeFile(path, bytes);
    expect(await store.create('bases/1', { path }, signal)).toBe('created');
    await writeFile(path, 'other');
    expect(await store.create('bases/1', { path }, signal)).toBe('exists');
    expect((await contents(store, 'bases/1'))?.equals(bytes)).toBe(true);
  });

  test('lists in order, from any name on, and finds the newest slice beyond holes', async () => {
    using store = await open();
    expect(await findNewestSlice(store, 0, signal)).toBeUndefined();
    const numbers = [...Array.from({ length: 40 }, (_, i) => 980 + i), 5_000, 123_456];
    for (const name of [...numbers.map(sliceName), 'slices/notes.txt', 'bases/1'])
      await store.create(name, Buffer.from('x'), signal);
    expect(await names(store, 'slices/')).toEqual([...numbers.map(sliceName), 'slices/notes.txt']);
    expect(await names(store, 'slices/', { after: sliceName(998), limit: 3 })).toEqual(
      [999, 1_000, 1_001].map(sliceName),
    );
    expect(await names(store, 'slices/', { after: sliceName(2_000), limit: 1 })).toEqual([
      sliceName(5_000),
    ]);
    expect(await findNewestSlice(store, 0, signal)).toMatchObject({ number: 123_456, bytes: 1 });
    expect(await findNewestSlice(store, 123_456, signal)).toBeUndefined();
  });

  test('deletes an object, also a missing one', async () => {
    using store = await open();
    await store.create('x/y', Buffer.from('x'), signal);
    expect(await store.delete('x/y', signal)).toBe('deleted');
    expect(await store.delete('x/z', signal)).toBe('deleted');
    const listed = await Array.fromAsync(store.list('x/', signal));
    expect(listed.filter(({ isDeleted }) => !isDeleted)).toEqual([]);
  });
}
