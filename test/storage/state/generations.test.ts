import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, expect, test, vi } from 'vitest';
import { utf8ToByteString } from '../../../src/base/model/bytes.ts';
import { Generations } from '../../../src/storage/state/generations.ts';
import { State } from '../../../src/storage/state/state.ts';
import { crashesIn } from '../crashes.ts';

vi.mock('node:fs/promises', { spy: true });

const dirs: string[] = [];
afterEach(() => {
  for (const dir of dirs.splice(0)) rmSync(dir, { recursive: true, force: true });
});

function folder(): string {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-generations-'));
  dirs.push(dir);
  return dir;
}

const KEY = utf8ToByteString('key');

/**
 * Loads one key into the generation for `index`. A generation is complete once its position is
 * written.
 */
async function load(state: State, index: number, isComplete: boolean) {
  const store = await state.openGeneration(index);
  const record = {
    createRevision: 1,
    modRevision: index,
    version: 1,
    lease: 0n,
    value: Buffer.from('v'),
  };
  const { encodeKeyRecord } = await import('../../../src/storage/state/record-codec.ts');
  await store.load(() => store.key.put(KEY, encodeKeyRecord(record)));
  if (isComplete) {
    await store.commit(
      { ...store.meta, position: { index, term: 2 }, revision: index },
      () => undefined,
    );
  }
  return store;
}

/** Reopens the state and returns its confirmed index and the key's mod revision. */
async function afterRestart(dir: string): Promise<unknown> {
  const state = await State.open(dir, 5n);
  const result = [state.confirmed.index, state.getKey(KEY)?.modRevision];
  await state.close();
  return result;
}

test('a crash at any step leaves the old state or the new one', async () => {
  const dir = folder();
  const state = await State.open(dir, 5n);
  expect(await afterRestart(folder())).toEqual([0, undefined]);

  // A crash during the load.
  await (await load(state, 100, false)).close();
  await state.close();
  expect(await afterRestart(dir)).toEqual([0, undefined]);

  // A crash between the load and the switch: the loaded generation is reused.
  const second = await State.open(dir, 5n);
  const loaded = await load(second, 100, true);
  await loaded.close();
  await second.close();
  expect(await afterRestart(dir)).toEqual([0, undefined]);
  const third = await State.open(dir, 5n);
  const again = await third.openGeneration(100);
  expect(again.meta.position.index).toBe(100);

  // A crash at each file operation of the switch, after an earlier one left a partial CURRENT.
  writeFileSync(join(dir, 'CURRENT.tmp'), '9');
  const crashes = await crashesIn(dir, () => third.switchTo(again, 40));
  expect([third.confirmed.index, third.checkpointIndex, third.getKey(KEY)?.modRevision]).toEqual([
    100, 40, 100,
  ]);
  await third.close();
  expect(await afterRestart(dir)).toEqual([100, 100]);
  expect(readdirSync(dir).filter(name => /^\d/.test(name))).toEqual(['100']);
  const seen = new Set<string>();
  for (const crashed of crashes) {
    // A missing generation would be recreated empty, and look like the old one.
    const { currentDir } = await Generations.open(crashed.dir);
    expect(existsSync(currentDir)).toBe(true);
    const recovered = await State.open(crashed.dir, 5n);
    const { confirmed, checkpointIndex } = recovered;
    seen.add(`${confirmed.index} ${checkpointIndex} ${recovered.getKey(KEY)?.modRevision}`);
    await recovered.close();
  }
  expect([...seen]).toEqual(['0 0 undefined', '100 40 100']);

  // A crash between the switch and the cleanup: the next start removes the old generation and keeps
  // the one being loaded.
  mkdirSync(join(dir, '0'));
  mkdirSync(join(dir, '300'));
  const fourth = await State.open(dir, 5n);
  expect([existsSync(join(dir, '0')), existsSync(join(dir, '300'))]).toEqual([false, true]);
  await (await load(fourth, 300, false)).close();
  await fourth.close();
  expect(await afterRestart(dir)).toEqual([100, 100]);
});

test('refuses to reopen the current generation for loading after it has advanced', async () => {
  const dir = folder();
  const state = await State.open(dir, 5n);
  await state.switchTo(await load(state, 100, true), 0);
  state.advance({ index: 101, term: 2 }, []);
  await state.confirm(101, 101);
  await expect(state.openGeneration(100)).rejects.toMatchObject({ code: 'INTERNAL' });
  await state.close();
  expect(await afterRestart(dir)).toEqual([101, 100]);
});

test('removes a loaded but unused generation once the state has reached its index', async () => {
  const dir = folder();
  const state = await State.open(dir, 5n);
  await (await load(state, 100, true)).close();
  for (const index of [99, 100]) {
    state.advance({ index, term: 2 }, []);
    await state.confirm(index, 0);
  }
  await state.close();
  expect(await afterRestart(dir)).toEqual([100, undefined]);
  expect(readdirSync(dir)).toEqual(['0']);
});

test('refuses to replace a state that has unconfirmed entries', async () => {
  const dir = folder();
  const state = await State.open(dir, 5n);
  const store = await load(state, 100, true);
  state.advance({ index: 1, term: 1 }, []);
  await expect(state.switchTo(store, 0)).rejects.toThrow('unconfirmed');
  await store.close();
  await state.close();
  expect(await afterRestart(dir)).toEqual([0, undefined]);
});

test.each(['', 'x', '../../etc', '99999999999999999', '1 2'])(
  'reports a CURRENT file that contains %j as STATE_DAMAGED',
  async text => {
    const dir = folder();
    writeFileSync(join(dir, 'CURRENT'), text);
    await expect(Generations.open(dir)).rejects.toMatchObject({ code: 'STATE_DAMAGED' });
  },
);

test('keeps files that are not generations', async () => {
  const dir = folder();
  writeFileSync(join(dir, 'note.txt'), 'theirs');
  for (const name of ['1', '2', '3']) mkdirSync(join(dir, name));
  const generations = await Generations.open(dir);
  await generations.switchTo(2);
  await generations.removeOthers(3);
  expect(readdirSync(dir).sort()).toEqual(['2', '3', 'CURRENT', 'note.txt']);
});

test('discards the data of an interrupted load when the next one starts', async () => {
  const state = await State.open(folder(), 5n);
  await (await load(state, 20, false)).close();
  const again = await state.openGeneration(20);
  expect(again.key.get(KEY)).toBeUndefined();
  await again.close();
  // A complete load is kept.
  await (await load(state, 20, true)).close();
  const complete = await state.openGeneration(20);
  expect(complete.key.get(KEY)).toBeDefined();
  await complete.close();
  await state.close();
});

test('discards a bulk load that was not synced, without opening its file', async () => {
  const dir = folder();
  const state = await State.open(dir, 5n);
  const store = await load(state, 20, true);
  await expect(store.bulkLoad(() => Promise.reject(new Error('cut')))).rejects.toThrow('cut');
  await store.close();
  writeFileSync(join(dir, '20', 'data.mdb'), 'what a power failure has left');

  await using again = await state.openGeneration(20);
  expect(again.isEmpty).toBe(true);
  await state.close();
});

test('keeps a finished bulk load', async () => {
  const state = await State.open(folder(), 5n);
  const store = await state.openGeneration(20);
  await store.bulkLoad(async () => {
    for (const value of ['a', 'b', 'c'])
      await store.load(() => store.key.put(KEY, Buffer.from(value)));
    await store.commit({ ...store.meta, position: { index: 20, term: 2 } }, () => undefined);
  });
  await store.close();

  await using again = await state.openGeneration(20);
  expect([again.meta.position.index, String(again.key.get(KEY))]).toEqual([20, 'c']);
  await state.close();
});
