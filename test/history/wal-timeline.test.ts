// @module-tag ci

import { mkdirSync, mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { reachableTarget } from '../../src/cli/history/member-files.ts';
import type { Target } from '../../src/history/replay/target.ts';
import { type RestoreGoal, walTimeline } from '../../src/history/replay/wal-timeline.ts';
import { Workspace } from '../../src/history/replay/workspace.ts';
import { restore } from '../../src/history/restore/restore.ts';
import { fileName, WalImage } from '../etcd/wal/image.ts';
import { Folder, readAll } from '../storage/snapshot/file.ts';
import { bucketValue, Image, inlineValue, leafPage, metaPage } from '../storage/snapshot/image.ts';
import { etcdBuckets, row, uint64 } from '../storage/snapshot/records.ts';
import { put } from './recording.ts';

/* Entry N puts the key kN, at revision N + 1. */

const PAGE = 4_096;
const LATEST: Target = { kind: 'revision', at: Number.POSITIVE_INFINITY };
const facts = { min_lease_ttl: 0, eras: [], readings: [] };

const range = (from: number, to: number) =>
  Array.from({ length: to - from + 1 }, (_, i) => from + i);
const rowsOf = (indexes: readonly number[]) => indexes.map(index => row(index + 1, `k${index}`));

/** The previous commit has applied 3 entries, and keeps its rows in page 2. The last has 5, in page 4. */
function database(pages: Readonly<Record<number, readonly number[] | 'zeros'>> = {}): Buffer {
  const image = new Image();
  const roots = [3, 5].map(index => {
    etcdBuckets(image, {
      key: bucketValue(image.leaf(rowsOf(range(1, index)))),
      meta: inlineValue([{ key: 'consistent_index', value: uint64(index) }]),
      members: inlineValue([{ key: 'abcd', value: '{"id":43981,"peerURLs":[]}' }]),
    });
    return BigInt(image.root);
  });
  const bytes = image.build();
  for (const [id, root] of roots.entries()) {
    const meta = { pageSize: PAGE, root, highWater: 6n, transaction: BigInt(id) };
    metaPage(id, meta).copy(bytes, id * PAGE);
  }
  for (const [id, content] of Object.entries(pages)) {
    const page = bytes.subarray(Number(id) * PAGE).fill(0, 0, PAGE);
    if (content !== 'zeros') leafPage(Number(id), rowsOf(content)).copy(page);
  }
  return bytes;
}

function wal(from: number, to: number, damaged?: number): Buffer {
  const image = new WalImage().begin().state(2, from - 1);
  for (const index of range(from, to)) image.entry(index, 2, put(`k${index}`)).state(2, index);
  const bytes = image.bytes();
  if (damaged !== undefined) bytes.write('X', bytes.indexOf(`k${damaged}`));
  return bytes;
}

async function recover(db: Buffer, log: Buffer, target = LATEST) {
  using folder = new Folder();
  for (const name of ['snap', 'wal']) mkdirSync(folder.path(`member/${name}`), { recursive: true });
  folder.write(db, 'member/snap/db');
  folder.write(log, `member/wal/${fileName(0, 0)}`);
  const goal: RestoreGoal = target === LATEST ? 'latest' : 'position';
  const options = { backup: undefined, goal, facts, hash: async () => [] };
  const timelines = [await walTimeline(folder.dir, options)];
  using workspace = await Workspace.create({ parent: folder.dir, historyRoot: undefined });
  const out = join(mkdtempSync(folder.path('out-')), 'restored.db');
  const reachable = reachableTarget(target, timelines);
  const { timeline } = await restore(timelines, { target: reachable, out, workspace });
  const { database: used, damage, gap } = timeline.memberFiles ?? {};
  const keys = (await readAll(out)).rows.map(({ key }) => key).join(' ');
  return { keys, commit: used?.commit, damage, gap };
}

const upTo = (last: number) =>
  range(1, last)
    .map(index => `k${index}`)
    .join(' ');

test('the database beside a WAL is its base', async () => {
  expect(await recover(database(), wal(3, 7))).toEqual({ keys: upTo(7), commit: 'last' });
  const earlier = await recover(database(), wal(3, 7), { kind: 'revision', at: 3 });
  expect(earlier.keys).toBe(upTo(2));
});

test('a WAL that begins with its cluster needs no database', async () => {
  expect(await recover(Buffer.alloc(0), wal(1, 7))).toEqual({ keys: upTo(7) });
});

test.each([
  ['zeros', 'zeros', 'page 4'],
  ['an older page', [1, 2], 'ends at revision 3'],
] as const)('the previous commit is used if the last has %s', async (_, content, damage) => {
  expect(await recover(database({ 4: content }), wal(3, 7))).toEqual({
    keys: upTo(7),
    commit: 'previous',
    damage: expect.stringContaining(damage),
  });
});

test.each([
  ['is damaged too', 'zeros', 3, 'page 2'],
  ['has later writes', range(1, 6), 3, 'overwritten'],
  ['skips a revision', [1, 3], 3, 'overwritten'],
  ['is older than the WAL', range(1, 3), 5, 'does not continue from its entry 3'],
] as const)('the lost page is named if the previous commit %s', async (_, content, from, text) => {
  await expect(recover(database({ 2: content, 4: 'zeros' }), wal(from, 7))).rejects.toThrow(
    new RegExp(`page 4: .*\n.*${text}`),
  );
});

test('the last commit stays in use if an unfinished one has overwritten the previous', async () => {
  const recovered = await recover(database({ 2: range(1, 7) }), wal(3, 7));
  expect(recovered).toEqual({ keys: upTo(7), commit: 'last' });
});

test.each([
  ['is damaged after the database ends', wal(3, 8, 7), 6, 'checksum mismatch'],
  ['is damaged before the database ends', wal(1, 8, 3), 5, 'checksum mismatch'],
  ['has only zeros', Buffer.alloc(PAGE), 5, 'ends before entry 5'],
  ['has lost its end', wal(1, 4), 5, 'ends before entry 5'],
])('a gap is reported if the WAL %s', async (_, log, last, gap) => {
  expect(await recover(database(), log)).toEqual({
    keys: upTo(last),
    commit: 'last',
    gap: expect.stringContaining(gap),
  });
});

test('a damaged WAL is used alone if the database is lost', async () => {
  expect(await recover(Buffer.alloc(0), wal(1, 8, 3))).toEqual({
    keys: upTo(2),
    damage: expect.stringContaining('the file is empty'),
    gap: expect.stringContaining('after index 2'),
  });
});

test('a database that the WAL does not reach back to is refused', async () => {
  await expect(recover(database(), wal(7, 8))).rejects.toThrow('ends at entry 5');
});
