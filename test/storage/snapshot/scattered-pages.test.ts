import { expect, test, vi } from 'vitest';
import { BlockFile } from '../../../src/etcd/bbolt/block-file.ts';
import { SnapshotFile } from '../../../src/storage/snapshot/snapshot-file.ts';
import { Folder, failure } from './file.ts';
import { bucketValue, Image, type PageOptions } from './image.ts';
import { etcdBuckets, revision, row } from './records.ts';

const REVISIONS = Array.from({ length: 100 }, (_, i) => i + 2);

/** Most leaves are one page. Some have overflow pages, and one is larger than a block. */
function valueAt(main: number): string {
  return `${main},`.repeat(main === 50 ? 30_000 : main % 7 === 0 ? 3_000 : 1);
}

/** @param damage applies to one of the leaves */
function writeScattered(folder: Folder, damage: PageOptions = {}): string {
  const image = new Image();
  const leaves = REVISIONS.map(main => {
    image.allocate(300);
    const rows = [row(main, 'k', { value: valueAt(main) })];
    return [revision(main), image.leaf(rows, main === 10 ? damage : {})] as const;
  });
  etcdBuckets(image, { key: bucketValue(image.branch(leaves)) });
  return image.writeSparse(folder.path('scattered.db'));
}

test.each(['ascending', 'descending'] as const)(
  'scattered leaves are read in %s order without their blocks',
  async direction => {
    using folder = new Folder();
    await using file = await SnapshotFile.open(writeScattered(folder));
    using blockReads = vi.spyOn(BlockFile.prototype, 'read');
    const values: string[] = [];
    for await (const batch of file.rows(direction))
      values.push(...batch.map(({ record }) => String(record?.value)));
    expect(direction === 'ascending' ? values : values.reverse()).toEqual(REVISIONS.map(valueAt));
    expect(blockReads.mock.calls.length).toBeLessThan(10);
  },
);

test.each<[PageOptions, string]>([
  [{ id: 3 }, 'its header has page ID 3'],
  [{ count: 999 }, 'do not fit'],
  [{ overflow: 400 }, 'referenced twice'],
  [{ overflow: 2 ** 32 - 1 }, 'extend past the last page'],
])('a scattered leaf with %o is rejected', async (damage, text) => {
  using folder = new Folder();
  expect(await failure(writeScattered(folder, damage))).toContain(text);
});
