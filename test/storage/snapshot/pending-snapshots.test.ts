import { existsSync, mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { PendingSnapshots } from '../../../src/storage/snapshot/pending-snapshots.ts';
import { Folder } from './file.ts';

const MEMBERS = {
  members: new Map([
    [7n, { id: 7n, name: 'm', peerUrls: ['http://a:1'], clientUrls: [], isLearner: true }],
  ]),
  removed: new Set([9n]),
  clusterVersion: '3.5.0',
};

async function add(pending: PendingSnapshots, index: number, term = 2): Promise<void> {
  const file = join(pending.dir, `receiving-${index}.db`);
  writeFileSync(file, `database ${index}`);
  await pending.add(file, { index, term }, index === 20 ? MEMBERS : undefined, index);
}

test('keeps snapshots across a restart and returns the newest first', async () => {
  using folder = new Folder();
  const pending = await PendingSnapshots.open(folder.dir);
  expect(pending.find()).toBeUndefined();
  await add(pending, 20);
  await add(pending, 10);
  const again = await PendingSnapshots.open(folder.dir);
  expect(again.find()).toEqual(pending.find());
  expect(again.find()).toMatchObject({
    position: { index: 20, term: 2 },
    membership: MEMBERS,
    rows: 20,
  });
  expect(again.find(10)?.membership).toBeUndefined();
  expect(again.find(15)).toBeUndefined();
  await again.removeUpTo(10);
  expect(readdirSync(folder.dir).sort()).toEqual(['20-2.db', '20-2.json']);
});

test('keeps only the oldest and the newest snapshot while none can be installed', async () => {
  using folder = new Folder();
  const pending = await PendingSnapshots.open(folder.dir);
  for (const index of [10, 20, 30, 40]) await add(pending, index);
  const kept = ['10-2.db', '10-2.json', '40-2.db', '40-2.json'];
  expect(readdirSync(folder.dir).sort()).toEqual(kept);
  expect([10, 20, 30, 40].map(index => pending.find(index) !== undefined)).toEqual([
    true,
    false,
    false,
    true,
  ]);
});

describe('recovery from a crash', () => {
  /** The crash point, the files it leaves, and whether the snapshot is kept. */
  const STEPS: readonly (readonly [string, readonly string[], boolean])[] = [
    ['while the snapshot is received', ['receiving-1.db'], false],
    ['before the record is written', ['10-2.db'], false],
    ['while the record is written', ['10-2.db', '10-2.json.tmp'], false],
    ['after the record is written', ['10-2.db', '10-2.json'], true],
    ['while the snapshot is removed', ['10-2.db'], false],
  ];
  test.each(STEPS)('%s', async (_, names, isKept) => {
    using folder = new Folder();
    const record = JSON.stringify({ index: 10, term: 2, members: null });
    for (const name of names)
      writeFileSync(join(folder.dir, name), name.endsWith('.json') ? record : 'x');
    const pending = await PendingSnapshots.open(folder.dir);
    expect(pending.find()?.position).toEqual(isKept ? { index: 10, term: 2 } : undefined);
    expect(readdirSync(folder.dir).sort()).toEqual(isKept ? [...names].sort() : []);
  });

  test('discards a record whose snapshot file is missing', async () => {
    using folder = new Folder();
    const pending = await PendingSnapshots.open(folder.dir);
    await add(pending, 10);
    await add(pending, 20);
    rmSync(join(folder.dir, '20-2.db'));
    const again = await PendingSnapshots.open(folder.dir);
    expect(again.find()?.position.index).toBe(10);
    expect(existsSync(join(folder.dir, '20-2.json'))).toBe(false);
  });
});

test('reports a damaged record as DATA_DIR and removes nothing', async () => {
  using folder = new Folder();
  const pending = await PendingSnapshots.open(folder.dir);
  await add(pending, 10);
  writeFileSync(join(folder.dir, '10-2.json'), '{');
  await expect(PendingSnapshots.open(folder.dir)).rejects.toMatchObject({ code: 'DATA_DIR' });
  expect(readdirSync(folder.dir).sort()).toEqual(['10-2.db', '10-2.json']);
});

test('removes a snapshot whose record cannot be written, because the disk may be full', async () => {
  using folder = new Folder();
  const pending = await PendingSnapshots.open(folder.dir);
  mkdirSync(join(folder.dir, '20-2.json'));
  await expect(add(pending, 20)).rejects.toThrow('EISDIR');
  expect(pending.find()).toBeUndefined();
  expect(existsSync(join(folder.dir, '20-2.db'))).toBe(false);
});

test('keeps the pending snapshots when a new file cannot be added', async () => {
  using folder = new Folder();
  const pending = await PendingSnapshots.open(folder.dir);
  await add(pending, 10);
  const missing = join(folder.dir, 'receiving-none.db');
  await expect(pending.add(missing, { index: 20, term: 2 }, undefined, 0)).rejects.toThrow(
    'ENOENT',
  );
  expect(pending.find()?.position.index).toBe(10);
  expect((await PendingSnapshots.open(folder.dir)).find()?.position.index).toBe(10);
});
