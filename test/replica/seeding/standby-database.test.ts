// @module-tag ci

import { readFileSync, statSync } from 'node:fs';
import { expect, test, vi } from 'vitest';
import { createLogger } from '../../../src/base/logger.ts';
import { verifyAndSync } from '../../../src/download/verified-snapshot.ts';
import { readDatabase, type WrittenDatabase } from '../../../src/etcd/bbolt/patched-database.ts';
import { relabel } from '../../../src/replica/seeding/relabel.ts';
import { writeStandbyDatabase } from '../../../src/replica/seeding/standby-database.ts';
import { seededRandom } from '../../kit/load.ts';
import { Folder, readAll, withTrailer } from '../../storage/snapshot/file.ts';
import { bucketValue, Image, inlineValue } from '../../storage/snapshot/image.ts';
import { etcdBuckets, lease, revision, row } from '../../storage/snapshot/records.ts';

const MEMBER = {
  id: 0xabn,
  name: 's0',
  peerUrls: ['http://s0:2380'],
  clientUrls: [],
  isLearner: false,
};
const IDENTITY = { members: [MEMBER], clusterVersion: '3.6.0', position: { index: 900, term: 7 } };
const logger = createLogger({ level: 'error', format: 'json' });
const SECRET = 'must-not-reach-the-standby';

/** Buffers are slow to compare. */
function rowsAsText({ rows }: Awaited<ReturnType<typeof readAll>>) {
  return rows.map(({ record, ...rest }) => ({
    ...rest,
    ...record,
    value: record?.value.toString(),
  }));
}

/** Returns what a member would receive for a snapshot. */
async function convert(folder: Folder, snapshot: Buffer) {
  const file = folder.write(snapshot);
  const { signal } = new AbortController();
  const written = await writeStandbyDatabase(folder.path('written'), { file }, IDENTITY, signal);
  const bytes = await bytesOf(written);
  expect(bytes.length).toBe(written.bytes);
  expect(readFileSync(file).equals(snapshot)).toBe(true);
  expect(statSync(written.path).mode & 0o777).toBe(0o600);
  const [before, after] = [await readAll(file), await readAll(folder.write(bytes, 'received'))];
  expect(rowsAsText(after)).toEqual(rowsAsText(before));
  expect(after.leases).toEqual(before.leases);
  expect(after.meta).toMatchObject({ ...IDENTITY.position, revision: before.meta.revision });
  expect([...after.meta.membership.members.values()]).toEqual([MEMBER]);
  return { bytes, isPatch: written.base !== undefined };
}

/** Builds a file whose keys lie between free pages, the source's members and an unknown bucket. */
function randomSnapshot(seed: number, freeShare: number): Buffer {
  const random = seededRandom(seed);
  const below = (limit: number): number => Math.floor(random() * limit);
  const image = new Image(1_024 << (seed % 7));
  const member = JSON.stringify({ id: 1, peerURLs: [], name: SECRET });
  const members = bucketValue(image.leaf([{ key: '1', value: member }]));
  const unknown = bucketValue(image.leaf([{ key: 'k', value: SECRET }]));
  const leaves = Array.from({ length: 20 + below(8) }, (_, i) => {
    while (random() < freeShare) image.leaf([row(2, 'deleted', { value: SECRET })]);
    const value = `${i},`.repeat(below(image.pageSize));
    return [revision(i + 2), image.leaf([row(i + 2, `key${below(10)}`, { value })])] as const;
  });
  const leases = Array.from({ length: below(200) }, (_, i) => lease(BigInt(i + 1), 60));
  const key = bucketValue(image.branch(leaves));
  etcdBuckets(image, { key, members, unknown, lease: bucketValue(image.tree(leases, 20)) });
  return seed % 2 === 0 ? withTrailer(image.build()) : image.build();
}

test.each([
  ['a dense file is patched', 0.1, true],
  ['a sparse file is rewritten', 0.7, false],
])('%s, and only its data reaches the members', async (_, freeShare, isPatch) => {
  using folder = new Folder();
  for (let seed = 1; seed <= 21; seed += 1) {
    const received = await convert(folder, randomSnapshot(seed, freeShare));
    expect(received.isPatch, `seed ${seed}`).toBe(isPatch);
    expect(received.bytes.includes(SECRET), `seed ${seed}`).toBe(false);
  }
});

test.each([
  ['a dense file is relabeled in place', 0.1, true],
  ['a sparse file is relabeled as a copy', 0.7, false],
])('%s, and seeds the same data afterwards', async (_, freeShare, isInPlace) => {
  using folder = new Folder();
  const { signal } = new AbortController();
  const other = { ...IDENTITY, members: [{ ...MEMBER, id: 5n }], position: { index: 8, term: 2 } };
  for (let seed = 1; seed <= 7; seed += 1) {
    const file = folder.write(randomSnapshot(seed, freeShare));
    const [before, { ino }] = [await readAll(file), statSync(file)];
    const base = await relabel(await verifyAndSync(file, logger), other, signal);
    expect(statSync(file).ino === ino).toBe(isInPlace);
    expect(base).toEqual(await verifyAndSync(file, logger));
    expect([...base.meta.membership.members.values()]).toEqual(other.members);

    const written = await writeStandbyDatabase(folder.path('written'), base, IDENTITY, signal);
    const sent = await bytesOf(written);
    const after = await readAll(folder.write(sent, 'received'));
    expect([rowsAsText(after), after.leases]).toEqual([rowsAsText(before), before.leases]);
    expect(sent.includes(SECRET)).toBe(false);
  }
});

test('a file is verified and patched beyond 2, 4 and 8 GiB', async () => {
  using folder = new Folder();
  const image = new Image();
  const leaves = [2, 3, 4, 5].map(main => {
    image.allocate(2 ** 31 / image.pageSize);
    return leaf(image, main);
  });
  etcdBuckets(image, { key: bucketValue(image.branch(leaves)) });
  const file = image.writeSparse(folder.path('large.db'));
  const [before, snapshot] = [await readAll(file), await verifyAndSync(file, logger)];
  // The file's holes stand for keys.
  vi.spyOn(snapshot.keyPages ?? expect.fail(), 'density', 'get').mockReturnValue(1);
  await relabel(snapshot, IDENTITY, new AbortController().signal);
  const after = await readAll(file);
  expect(after.meta.bytes).toBeGreaterThan(2 ** 33);
  expect(after.meta).toMatchObject({ ...IDENTITY.position, revision: 5 });
  expect(rowsAsText(after)).toEqual(rowsAsText(before));
});

test('a download with a wrong hash or a damaged page does not become a base', async () => {
  using folder = new Folder();
  const flipped = randomSnapshot(2, 0);
  flipped.write('8', flipped.indexOf('7,7,'));
  const damaged = withTrailer(withKeys(at => [[revision(2), at.allocate()], leaf(at, 3)]));
  const verify = (bytes: Buffer) => verifyAndSync(folder.write(bytes), logger);
  await expect(verify(flipped)).rejects.toMatchObject({ code: 'SNAPSHOT_HASH' });
  await expect(verify(damaged)).rejects.toMatchObject({ code: 'SNAPSHOT_DAMAGED' });
});

type Child = readonly [Buffer, number];

function leaf(image: Image, main: number): Child {
  return [revision(main), image.leaf([row(main, 'k', { value: 'v'.repeat(40_000) })])];
}

function branch(image: Image, first: Child, ...others: Child[]): Child {
  return [first[0], image.branch([first, ...others])];
}

function withKeys(children: (image: Image) => Child[]): Buffer {
  const image = new Image();
  etcdBuckets(image, { key: bucketValue(image.branch(children(image))) });
  return image.build();
}

test.each<[string, boolean, (image: Image) => Child[]]>([
  ['no flaw', true, at => [leaf(at, 2), leaf(at, 4)]],
  [
    "a branch key below its child's first",
    false,
    at => [leaf(at, 2), [revision(3), leaf(at, 4)[1]]],
  ],
  ['leaves at different depths', false, at => [leaf(at, 2), branch(at, leaf(at, 3), leaf(at, 4))]],
  ['a branch with one child', false, at => [leaf(at, 2)]],
])('a readable tree with %s is kept: %s', async (_, isPatch, children) => {
  using folder = new Folder();
  expect((await convert(folder, withKeys(children))).isPatch).toBe(isPatch);
});

test('an inline key bucket is rewritten', async () => {
  using folder = new Folder();
  const image = new Image();
  etcdBuckets(image, { key: inlineValue([row(2, 'k')]) });
  expect((await convert(folder, image.build())).isPatch).toBe(false);
});

test('a damaged page among the keys is found before anything is sent', async () => {
  using folder = new Folder();
  const file = folder.write(withKeys(at => [[revision(2), at.allocate()], leaf(at, 3)]));
  const { signal } = new AbortController();
  const writing = writeStandbyDatabase(folder.path('written'), { file }, IDENTITY, signal);
  await expect(writing).rejects.toMatchObject({ code: 'SNAPSHOT_DAMAGED' });
});

test("a patch is not applied to another snapshot that has taken its file's name", async () => {
  using folder = new Folder();
  const file = folder.write(randomSnapshot(2, 0));
  const { signal } = new AbortController();
  const written = await writeStandbyDatabase(folder.path('written'), { file }, IDENTITY, signal);
  folder.write(randomSnapshot(2, 0.5));
  await expect(readDatabase(written).next()).rejects.toThrow('replaced after it was verified');
});

async function bytesOf(written: WrittenDatabase): Promise<Buffer> {
  const copies: Buffer[] = [];
  for await (const chunk of readDatabase(written)) copies.push(Buffer.from(chunk));
  return Buffer.concat(copies);
}
