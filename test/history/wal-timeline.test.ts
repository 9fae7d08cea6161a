// @module-tag ci

import { mkdirSync, mkdtempSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { reachableTarget, reasonsForLoss } from '../../src/cli/history/member-files.ts';
import type { Target } from '../../src/history/replay/target.ts';
import { type RestoreGoal, walTimeline } from '../../src/history/replay/wal-timeline.ts';
import { Workspace } from '../../src/history/replay/workspace.ts';
import { type Restored, restore } from '../../src/history/restore/restore.ts';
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

/** Cuts a WAL within an entry. */
const cutIn = (log: Buffer, index: number) => log.subarray(0, log.indexOf(`k${index}`));

interface Extras {
  readonly target?: Target;
  readonly backup?: Buffer | undefined;
  /** The name of a file in member/snap. */
  readonly snap?: string;
  /** The WAL is extended with zeros to this size. */
  readonly walBytes?: number;
}

async function recover(db: Buffer | undefined, log: Buffer, extras: Extras = {}) {
  const { target = LATEST, snap, walBytes = log.length } = extras;
  using folder = new Folder();
  for (const name of ['snap', 'wal']) mkdirSync(folder.path(`member/${name}`), { recursive: true });
  if (db) folder.write(db, 'member/snap/db');
  if (snap) folder.write(Buffer.alloc(0), `member/snap/${snap}`);
  truncateSync(folder.write(log, `member/wal/${fileName(0, 0)}`), walBytes);
  const backup = extras.backup && { path: folder.write(extras.backup, 'backup.db') };
  const goal: RestoreGoal = target === LATEST ? 'latest' : 'position';
  const options = { backup, goal, facts, hash: async () => [] };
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
  const earlier = await recover(database(), wal(3, 7), { target: { kind: 'revision', at: 3 } });
  expect(earlier.keys).toBe(upTo(2));
});

test.each([
  ['is empty', Buffer.alloc(0), 'the file is empty'],
  ['is missing', undefined, 'the file is missing'],
])('a WAL that begins with its cluster is enough if the database %s', async (_, db, damage) => {
  expect(await recover(db, wal(1, 7))).toEqual({
    keys: upTo(7),
    damage: expect.stringContaining(damage),
  });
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

describe.each([
  ['alone', undefined],
  ['with a backup', database()],
])('a WAL that is used %s', (_, backup) => {
  const snap = (index: number) => `0000000000000002-${index.toString(16).padStart(16, '0')}.snap`;
  const committed = new WalImage().begin();
  for (const index of range(1, 6)) committed.entry(index, 2, put(`k${index}`));

  test.each<[string, Buffer, Extras, string]>([
    ['it is cut within a record', cutIn(wal(1, 8), 7), {}, 'cut short'],
    ['it is cut between records', wal(1, 6).subarray(0, -PAGE), {}, 'cut short'],
    ['a record is damaged', wal(1, 8, 7), {}, 'checksum mismatch'],
    ['a .snap file is of a later entry', wal(1, 6), { snap: snap(26) }, 'before entry 26'],
    ['its hard state is of a later entry', committed.state(2, 9).bytes(), {}, 'before entry 9'],
  ])('has a gap if %s', async (_, log, extras, gap) => {
    expect(await recover(undefined, log, { ...extras, backup })).toMatchObject({
      keys: upTo(6),
      gap: expect.stringContaining(gap),
    });
  });

  test('has no gap if its last write is torn', async () => {
    const extras = { backup, snap: snap(6), walBytes: 64_000_000 };
    const torn = new WalImage().begin();
    for (const index of range(1, 6)) torn.entry(index, 2, put(`k${index}`)).state(2, index);
    const log = cutIn(torn.entry(7, 2, put('k7'.repeat(1_000))).bytes(), 7);
    expect(await recover(undefined, log, extras)).toMatchObject({ keys: upTo(6), gap: undefined });
  });
});

test("a damaged database's index shows a gap, also with a backup", async () => {
  const backup = database().fill(0, PAGE, 2 * PAGE);
  expect(await recover(database({ 2: 'zeros', 4: 'zeros' }), wal(3, 4), { backup })).toMatchObject({
    keys: upTo(4),
    gap: expect.stringContaining('before entry 5'),
  });
});

test('a WAL that is cut short has a gap after an intact database', async () => {
  expect(await recover(database(), cutIn(wal(3, 8), 7))).toMatchObject({
    keys: upTo(6),
    gap: expect.stringContaining('cut short'),
  });
});

test('an empty WAL without a database is not taken for an empty cluster', async () => {
  await expect(recover(undefined, Buffer.alloc(0))).rejects.toThrow('has no entries');
});

test.each([
  ['is empty', Buffer.alloc(0)],
  ['has lost its meta pages', database().fill(0, 0, 2 * PAGE)],
])('a backup is asked for if the WAL needs a database that %s', async (_, db) => {
  await expect(recover(db, wal(3, 7))).rejects.toMatchObject({
    code: 'SNAPSHOT_DAMAGED',
    message: expect.stringContaining('add a backup with --snapshot'),
  });
});

test('a database that the WAL does not reach back to is refused', async () => {
  await expect(recover(database(), wal(7, 8))).rejects.toThrow('ends at entry 5');
});

test.each([
  [['a', 'b', 'c'], ['2 other voting members']],
  [
    ['a', 'b', 'c', 'etcd-syncer-of-1-1'],
    ['2 other voting members', 'was a standby'],
  ],
  [['a', 'etcd-syncer-of-1-1', 'etcd-syncer-of-1-2'], ['was a standby']],
])('of the voters %j, only real members have files with later writes', (names, reasons) => {
  const timeline = { memberFiles: { lastIndex: 1 } };
  const restored = { timeline, voters: names.map(name => ({ name })) } as unknown as Restored;
  expect(reasonsForLoss(restored, LATEST)).toEqual(
    reasons.map(text => expect.stringContaining(text)),
  );
});
