import { expect, test } from 'vitest';
import { SnapshotFile } from '../../../src/storage/snapshot/snapshot-file.ts';
import { Folder, failure } from './file.ts';
import { bucketValue, Image, type PageOptions } from './image.ts';
import { etcdBuckets, revision, row } from './records.ts';

const REVISIONS = Array.from({ length: 100 }, (_, i) => i + 2);

/** Most leaves are one page. Some have overflow pages, and one is too large to be read with the others. */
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
  'scattered leaves are read in %s order',
  async direction => {
    using folder = new Folder();
    await using file = await SnapshotFile.open(writeScattered(folder));
    const values: string[] = [];
    for await (const batch of file.rows(direction))
      values.push(...batch.map(({ record }) => String(record?.value)));
    expect(direction === 'ascending' ? values : values.reverse()).toEqual(REVISIONS.map(valueAt));
  },
);

test('the rows that a filter selects outlive the memory that they were read into', async () => {
  using folder = new Folder();
  const image = new Image();
  const branches = [REVISIONS.slice(0, 50), REVISIONS.slice(50)].map(mains => {
    const leafOf = (main: number) => image.leaf([row(main, 'k', { value: valueAt(main) })]);
    return [
      revision(mains[0] ?? 0),
      image.branch(mains.map(n => [revision(n), leafOf(n)])),
    ] as const;
  });
  etcdBuckets(image, { key: bucketValue(image.branch(branches)) });
  await using file = await SnapshotFile.open(image.writeSparse(folder.path('deep.db')));
  const isOdd = (main: number) => main % 2 === 1;
  const batches = await Array.fromAsync(file.rows('ascending', undefined, (_, __, n) => isOdd(n)));
  expect(batches.flat().map(({ record }) => String(record?.value))).toEqual(
    REVISIONS.filter(isOdd).map(valueAt),
  );
});

test.each<[PageOptions, string]>([
  [{ id: 3 }, 'its header has page ID 3'],
  [{ count: 999 }, 'do not fit'],
  [{ overflow: 400 }, 'referenced twice'],
  [{ overflow: 2 ** 32 - 1 }, 'extend past the last page'],
])('a scattered leaf with %o is rejected', async (damage, text) => {
  using folder = new Folder();
  expect(await failure(writeScattered(folder, damage))).toContain(text);
});
