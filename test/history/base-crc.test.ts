import { createHash } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { openIntactBase, storeBaseCrc } from '../../src/history/store/base-crc.ts';
import type { TimelineFolder } from '../../src/history/store/layout.ts';
import { crcOfFile } from '../../src/storage/snapshot/file-crc.ts';
import { Folder } from '../storage/snapshot/file.ts';
import { etcdImage, row } from '../storage/snapshot/records.ts';

const databaseAt = (revision: number) => etcdImage({ key: [row(revision, 'key')] }).build();

/** Its trailing hash is wrong, so it opens only if its CRC is known. */
function writeBase(folder: Folder, revision: number): string {
  return folder.write(Buffer.concat([databaseAt(revision), Buffer.alloc(32)]), `${revision}.db`);
}

async function revisionIn(folder: Folder, path: string): Promise<number> {
  await using base = await openIntactBase(folder.dir, path);
  return base.meta.revision;
}

const withBases = ({ dir }: Folder, length: number) =>
  ({ dir, bases: { length } }) as TimelineFolder;

test('a timeline knows the CRC of each base that it has, and forgets the others', async () => {
  using folder = new Folder();
  const [expired = '', ...kept] = [2, 3, 4].map(revision => writeBase(folder, revision));
  await storeBaseCrc(withBases(folder, 0), expired);
  for (const base of kept) await storeBaseCrc(withBases(folder, 1), base);
  expect(await Promise.all(kept.map(base => revisionIn(folder, base)))).toEqual([3, 4]);
  await expect(revisionIn(folder, expired)).rejects.toMatchObject({ code: 'SNAPSHOT_HASH' });
});

test("0.6.0's file, which has only the newest CRC, is still used", async () => {
  using folder = new Folder();
  const base = writeBase(folder, 2);
  writeFileSync(folder.path('base-crc.json'), `{"format":1,"crc":${await crcOfFile(base)}}`);
  expect(await revisionIn(folder, base)).toBe(2);
});

test('a base that has changed since its CRC was stored is refused', async () => {
  using folder = new Folder();
  const database = databaseAt(2);
  const hash = createHash('sha256').update(database).digest();
  const base = folder.write(Buffer.concat([database, hash]));
  await storeBaseCrc(withBases(folder, 0), base);
  folder.write(Buffer.concat([databaseAt(3), hash]));
  await expect(revisionIn(folder, base)).rejects.toMatchObject({ code: 'SNAPSHOT_HASH' });
});
