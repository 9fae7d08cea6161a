import { mkdirSync, truncateSync } from 'node:fs';
import { gzipSync } from 'node:zlib';
import { describe, expect, test } from 'vitest';
import { exportSnapshot } from '../../../src/storage/snapshot/export.ts';
import { SnapshotFile } from '../../../src/storage/snapshot/snapshot-file.ts';
import { Folder, failure, readAll, withTrailer } from './file.ts';
import {
  branchPage,
  bucketValue,
  Image,
  inlineValue,
  type LeafElement,
  leafPage,
  metaPage,
  type PageOptions,
} from './image.ts';
import { etcdBuckets, etcdImage, field, lease, revision, row, uint64 } from './records.ts';

const ROWS = Array.from({ length: 40 }, (_, i) => row(i + 2, `k${i}`));
const plain = (): Image => etcdImage({ key: ROWS });

async function failureOf(data: Buffer): Promise<string> {
  using folder = new Folder();
  return await failure(folder.write(data));
}

/** Builds an image whose `key` bucket consists of the given leaf. */
function withLeaf(make: (id: number) => Buffer): Buffer {
  const image = new Image();
  const id = image.allocate();
  image.set(id, make(id));
  etcdBuckets(image, { key: bucketValue(id) });
  return image.build();
}

/** Like `withLeaf`, with a valid leaf that `change` then corrupts. */
function withChangedLeaf(change: (page: Buffer) => void, options: PageOptions = {}): Buffer {
  return withLeaf(id => {
    const page = leafPage(id, [row(2, 'a'), row(3, 'b'), row(4, 'c')], options);
    change(page);
    return page;
  });
}

describe('input that is not a database', () => {
  test.each([
    ['nothing', Buffer.alloc(0)],
    ['text', Buffer.from('not a database\n'.repeat(1_000))],
    ['zeros', Buffer.alloc(64 * 1_024)],
    ['a few bytes', Buffer.from('abc')],
  ])('%s', async (_, data) => {
    expect(await failureOf(data)).toMatch(/^SNAPSHOT_NOT_BBOLT: FILE: /);
  });

  test.each([
    ['the file is empty', Buffer.alloc(0)],
    ['packed with gzip: unpack it with `gunzip` first', gzipSync(plain().build())],
    ['packed with zip: unpack it with `unzip` first', Buffer.from('PK\x03\x04 and so on')],
  ])('the error identifies a recognizable file: %s', async (text, data) => {
    expect(await failureOf(data)).toContain(text);
  });

  test('rejects a directory and a missing path', async () => {
    using folder = new Folder();
    mkdirSync(folder.path('folder'));
    expect(await failure(folder.path('folder'))).toMatch(/^SNAPSHOT_NOT_BBOLT: /);
    expect(await failure(folder.path('missing'))).toMatch(/^SNAPSHOT_READ: .*ENOENT/);
  });
});

describe('meta pages', () => {
  const changed = (meta: Image['meta']): Buffer => {
    const image = plain();
    image.meta = meta;
    return image.build();
  };

  test.each([
    ['an unknown version', { version: 1 }, 'neither meta page is valid'],
    ['a root past the end', { root: 1_000_000n }, 'root page 1000000 is out of range'],
    ['a root that is a meta page', { root: 1n }, 'root page 1 is out of range'],
    ['a root beyond 2^53', { root: 2n ** 60n }, 'root page 1152921504606846976 is out of range'],
    ['a freelist past the end', { freelist: 99_999n }, 'freelist page 99999 is out of range'],
    [
      'more pages than the file has',
      { highWater: 5_000n },
      'the meta page claims 5000 pages in use',
    ],
    ['no pages', { highWater: 0n }, 'the meta page claims 0 pages in use'],
    [
      'a page size of zero',
      { pageSize: 0 },
      'neither meta page is valid|unsupported page size of 0 bytes',
    ],
    ['a huge page size', { pageSize: 2 ** 31 }, 'unsupported page size of 2147483648 bytes'],
    [
      'a page size that is not a power of two',
      { pageSize: 4_095 },
      'unsupported page size of 4095 bytes',
    ],
  ])('%s', async (_, meta, text) => {
    expect(await failureOf(changed(meta))).toMatch(
      new RegExp(`^SNAPSHOT_DAMAGED: FILE: page 0: (${text})`),
    );
  });

  test('rejects a file in which both checksums are wrong', async () => {
    const data = plain().build();
    data.writeUInt8(1, 60);
    data.writeUInt8(1, 4_096 + 60);
    expect(await failureOf(data)).toBe(
      'SNAPSHOT_DAMAGED: FILE: page 0: neither meta page is valid',
    );
  });

  test.each([
    [8n, 9n, 'second'],
    [9n, 8n, 'first'],
  ])('uses the later transaction when both are valid: %i, %i', async (a, b, later) => {
    const image = new Image();
    const [first, second] = ['first', 'second'].map((text, i) => {
      etcdBuckets(image, { key: bucketValue(image.leaf([row(i + 2, text)])) });
      return BigInt(image.root);
    });
    const data = image.build();
    const meta = { pageSize: 4_096, highWater: BigInt(data.length / 4_096) };
    metaPage(0, { ...meta, root: first ?? 0n, transaction: a }).copy(data, 0);
    metaPage(1, { ...meta, root: second ?? 0n, transaction: b }).copy(data, 4_096);
    using folder = new Folder();
    expect((await readAll(folder.write(data))).rows.map(({ key }) => key)).toEqual([later]);
  });
});

describe('the length of the file', () => {
  test.each([
    ['inside a page', (size: number) => size - 100],
    ['inside a page, at a block boundary', (size: number) => size - 512],
    ['between two pages', (size: number) => size - 4_096],
    ['in the second meta page', () => 4_096 + 20],
    ['after the first meta page', () => 4_096],
  ])('rejects a file that ends %s', async (_, length) => {
    const data = plain().build();
    expect(await failureOf(data.subarray(0, length(data.length)))).toMatch(/^SNAPSHOT_DAMAGED: /);
  });

  test.each([
    ['a byte of the database', 5_000],
    ['a byte of the hash', -1],
  ])('reports a hash mismatch after a change to %s', async (_, at) => {
    const data = withTrailer(plain().build());
    const index = at < 0 ? data.length + at : at;
    data.writeUInt8(data.readUInt8(index) ^ 1, index);
    expect(await failureOf(data)).toMatch(/^SNAPSHOT_HASH: /);
  });

  test('rejects a truncated database that still has its hash', async () => {
    const data = plain().build();
    const cut = Buffer.concat([
      data.subarray(0, data.length - 4_096),
      withTrailer(data).subarray(-32),
    ]);
    expect(await failureOf(cut)).toMatch(/^SNAPSHOT_DAMAGED: .* claims \d+ pages in use/);
  });

  test('rejects a file that is truncated while it is read', async () => {
    using folder = new Folder();
    const rows = Array.from({ length: 3_000 }, (_, i) =>
      row(i + 2, `k${i}`, { value: 'v'.repeat(200) }),
    );
    const path = folder.write(etcdImage({ key: rows }).build());
    const { SnapshotFile } = await import('../../../src/storage/snapshot/snapshot-file.ts');
    await using file = await SnapshotFile.open(path);
    truncateSync(path, 200_000);
    await expect(file.verify()).rejects.toMatchObject({ code: 'SNAPSHOT_DAMAGED' });
  });
});

describe('pages', () => {
  test.each<[string, PageOptions, string]>([
    ['the wrong page ID', { id: 77 }, 'its header has page ID 77'],
    ['a page ID beyond 2^53', { id: 2 ** 60 }, 'its header has page ID 1152921504606846976'],
    ['no flags', { flags: 0 }, 'neither a branch nor a leaf'],
    ['both flags', { flags: 3 }, 'neither a branch nor a leaf'],
    ['the freelist flag', { flags: 0x10 }, 'neither a branch nor a leaf'],
    ['more elements than fit', { count: 60_000 }, '60000 elements do not fit'],
    ['an element count that is too high', { count: 4 }, 'element 0 starts at byte'],
    ['overflow pages past the end', { overflow: 9 }, 'its 9 overflow pages extend past'],
    [
      'the maximum overflow count',
      { overflow: 0xffff_ffff },
      'its 4294967295 overflow pages extend past',
    ],
  ])('rejects a leaf with %s', async (_, options, text) => {
    expect(await failureOf(withChangedLeaf(() => undefined, options))).toMatch(
      new RegExp(`^SNAPSHOT_DAMAGED: FILE: page 2: ${text}`),
    );
  });

  // Element 1 starts at byte 32, with the fields flags, pos, key size and value size.
  test.each<[string, (page: Buffer) => void, string]>([
    [
      'at an offset past the page',
      page => page.writeUInt32LE(0xffff_ff00, 36),
      'element 1 starts at byte 4294',
    ],
    [
      'among the element headers',
      page => page.writeUInt32LE(0, 36),
      'element 1 starts at byte 32, expected',
    ],
    [
      'that overlaps another',
      page => page.writeUInt32LE(page.readUInt32LE(36) - 1, 36),
      'element 1 starts at byte',
    ],
    [
      'with an oversized key',
      page => page.writeUInt32LE(0xffff_ffff, 40),
      'element 1 extends past the end',
    ],
    [
      'with an oversized value',
      page => page.writeUInt32LE(0xffff_ffff, 44),
      'element 1 extends past the end',
    ],
    ['without a key', page => page.writeUInt32LE(0, 40), 'element 1 has no key'],
    ['with unknown flags', page => page.writeUInt32LE(2, 32), 'element 1 has invalid flags'],
  ])('rejects an element %s', async (_, change, text) => {
    expect(await failureOf(withChangedLeaf(change))).toMatch(
      new RegExp(`^SNAPSHOT_DAMAGED: FILE: page 2: .*${text}`),
    );
  });

  test.each([
    ['descend', [row(3, 'a'), row(2, 'b')]],
    ['repeat', [row(2, 'a'), row(2, 'b')]],
  ])('rejects a leaf whose keys %s', async (_, rows) => {
    expect(await failureOf(withLeaf(id => leafPage(id, rows)))).toBe(
      'SNAPSHOT_DAMAGED: FILE: page 2: key 1 is not greater than the previous key',
    );
  });

  test('accepts a very large leaf, but not a branch of that size', async () => {
    using folder = new Folder();
    const size = 80 * 1_024 * 1_024;
    const image = new Image();
    const id = image.allocate(size / 4_096 - 8);
    const pages = (flags: number): string => {
      image.set(id, leafPage(id, [row(2, 'a')], { flags, overflow: size / 4_096 - 9 }));
      etcdBuckets(image, { key: bucketValue(id) });
      return folder.write(image.build(), `large-${flags}.db`);
    };
    expect(await failure(pages(2))).toBe('nothing failed');
    expect(await failure(pages(1))).toMatch(
      /^SNAPSHOT_DAMAGED: FILE: page 2: its size of \d+ bytes exceeds the limit of 4194304/,
    );
  });
});

describe('trees', () => {
  const KEYS = [2, 3, 4, 5].map(main => row(main, `k${main}`));

  function withBranch(
    make: (a: number, b: number, self: number) => (readonly [Buffer | string, number])[],
    options: PageOptions = {},
  ): Buffer {
    const image = new Image();
    const a = image.leaf(KEYS.slice(0, 2));
    const b = image.leaf(KEYS.slice(2));
    const self = image.allocate();
    image.set(self, branchPage(self, make(a, b, self), options));
    etcdBuckets(image, { key: bucketValue(self) });
    return image.build();
  }

  test.each<[string, Parameters<typeof withBranch>[0], string]>([
    [
      'itself',
      (a, _, self) => [
        [revision(2), a],
        [revision(4), self],
      ],
      'page 4: it is referenced twice',
    ],
    [
      'children in the wrong order',
      (a, b) => [
        [revision(2), b],
        [revision(4), a],
      ],
      'page 2: a key is below the lower bound set by the parent branch',
    ],
    [
      'a child whose keys are below its range',
      (a, b) => [
        [revision(3), a],
        [revision(4), b],
      ],
      'page 2: a key is below the lower bound set by the parent branch',
    ],
    [
      "a child whose keys are in the next child's range",
      (a, b) => [
        [revision(2), a],
        [revision(3), b],
      ],
      'page 2: a key belongs in a later page',
    ],
    [
      'descending keys',
      (a, b) => [
        [revision(4), a],
        [revision(2), b],
      ],
      'page 4: key 1 is not greater',
    ],
    [
      'a child past the end',
      a => [
        [revision(2), a],
        [revision(4), 4_000],
      ],
      'page 4000: the page ID is outside the valid range',
    ],
    [
      'a meta page as a child',
      a => [
        [revision(2), a],
        [revision(4), 1],
      ],
      'page 1: the page ID is outside the valid range',
    ],
    [
      'the root page as a child',
      a => [
        [revision(2), a],
        [revision(4), 5],
      ],
      'page 5: it is referenced twice',
    ],
    ['no children', () => [], 'page 4: the branch has no children'],
  ])('rejects a branch with %s', async (_, make, text) => {
    expect(await failureOf(withBranch(make))).toContain(`SNAPSHOT_DAMAGED: FILE: ${text}`);
  });

  test('rejects a branch that lists a child twice', async () => {
    const image = new Image();
    const leaf = image.leaf([{ key: 'k', value: 'v' }]);
    const top = image.branch([
      ['k', leaf],
      ['l', leaf],
    ]);
    etcdBuckets(image, { foreign: bucketValue(top) });
    expect(await failureOf(image.build())).toMatch(/page 2: it is referenced twice/);
  });

  test('rejects an empty leaf below a branch', async () => {
    const image = new Image();
    const full = image.leaf([row(2, 'a')]);
    const top = image.branch([
      [revision(2), full],
      [revision(3), image.leaf([])],
    ]);
    etcdBuckets(image, { key: bucketValue(top) });
    expect(await failureOf(image.build())).toMatch(/page 3: the leaf is empty/);
  });

  test('rejects a branch whose elements do not fit in the page', async () => {
    expect(
      await failureOf(
        withBranch(
          (a, b) => [
            [revision(2), a],
            [revision(4), b],
          ],
          { count: 500 },
        ),
      ),
    ).toMatch(/page 4: 500 elements do not fit/);
  });

  test('enforces the key range of a branch on all levels below it', async () => {
    const image = new Image();
    const leaf = image.leaf([row(2, 'a'), row(9, 'b')]);
    const middle = image.branch([[revision(2), leaf]]);
    const top = image.branch([
      [revision(2), middle],
      [revision(8), image.leaf([row(10, 'c')])],
    ]);
    etcdBuckets(image, { key: bucketValue(top) });
    expect(await failureOf(image.build())).toMatch(/page 2: a key belongs in a later page/);
  });

  test('rejects a tree that is too deep', async () => {
    const image = new Image();
    let next = image.leaf([row(2, 'a')]);
    for (let i = 0; i < 40; i += 1) next = image.branch([[revision(2), next]]);
    etcdBuckets(image, { key: bucketValue(next) });
    expect(await failureOf(image.build())).toMatch(/SNAPSHOT_DAMAGED: .*the tree is too deep/);
  });

  test('rejects two buckets that share pages', async () => {
    const image = new Image();
    const shared = image.leaf([{ key: 'k', value: 'v' }]);
    etcdBuckets(image, { one: bucketValue(shared), two: bucketValue(shared) });
    expect(await failureOf(image.build())).toMatch(/page 2: it is referenced twice/);
  });

  test("rejects a freelist that is a bucket's page or extends past the end", async () => {
    const image = plain();
    image.meta = { freelist: 2n };
    expect(await failureOf(image.build())).toMatch(/page 2: not a freelist page/);
    const other = plain();
    const id = other.allocate();
    other.set(id, leafPage(id, [], { flags: 0x10, overflow: 40 }));
    other.meta = { freelist: BigInt(id) };
    expect(await failureOf(other.build())).toMatch(/the freelist extends past the last page/);
  });

  test('a damaged freelist stops an export, which etcd would open, but no reader', async () => {
    using folder = new Folder();
    const image = plain();
    image.meta = { freelist: BigInt(image.allocate()) };
    const path = folder.write(image.build());
    await using file = await SnapshotFile.open(path);
    expect((await file.verify()).rows).toBe(40);
    await expect(exportSnapshot(path, folder.path('out.db'))).rejects.toThrow(
      /page \d+: .*its data is intact.*etcd-syncer restore/,
    );
  });

  test('accepts a valid freelist', async () => {
    using folder = new Folder();
    const image = plain();
    const id = image.allocate();
    image.set(id, leafPage(id, [], { flags: 0x10 }));
    image.meta = { freelist: BigInt(id) };
    expect((await readAll(folder.write(image.build()))).rows).toHaveLength(40);
  });
});

describe('buckets', () => {
  const withBucket = (value: Buffer): Buffer => {
    const image = new Image();
    etcdBuckets(image, { key: value });
    return image.build();
  };

  test('rejects an element of the root bucket that is not a bucket', async () => {
    const image = new Image();
    image.root = image.leaf([{ key: 'key', value: 'x' }]);
    expect(await failureOf(image.build())).toMatch(/page 2: element 0 is not a bucket/);
  });

  test("rejects a database that lacks one of etcd's buckets", async () => {
    const image = new Image();
    image.buckets({ key: inlineValue([]) });
    expect(await failureOf(image.build())).toMatch(/page 2: the bucket lease is missing/);
  });

  test.each([
    [
      'has a short value',
      withBucket(Buffer.alloc(15)),
      'the header of bucket 5 is truncated \\(15 bytes\\)',
    ],
    [
      'has a truncated inline page',
      withBucket(Buffer.alloc(20)),
      'the inline page of bucket 5 is truncated \\(4 bytes\\)',
    ],
    [
      'has a root past the end',
      withBucket(bucketValue(500)),
      'page 500: the page ID is outside the valid range',
    ],
    [
      'has a root beyond 2^53',
      withBucket(bucketValue(2n ** 63n)),
      'the page ID is outside the valid range',
    ],
    [
      'has a branch as its inline page',
      withBucket(Buffer.concat([bucketValue(0), branchPage(0, [['a', 2]])])),
      'the inline page of bucket 5 is a branch',
    ],
    [
      'has more elements than fit in its inline page',
      withBucket(inlineValue([row(2, 'a')], { count: 9 })),
      '9 elements do not fit',
    ],
    [
      'has a bucket in its inline page',
      withBucket(inlineValue([{ key: 'a', value: bucketValue(2), isBucket: true }])),
      'inline bucket 5 contains another bucket',
    ],
  ])('rejects a bucket that %s', async (_, data, text) => {
    expect(await failureOf(data)).toMatch(new RegExp(`^SNAPSHOT_DAMAGED: FILE: .*${text}`));
  });

  test('rejects buckets that are nested too deeply', async () => {
    const image = new Image();
    let next = image.leaf([{ key: 'k', value: 'v' }]);
    for (let i = 0; i < 30; i += 1) {
      next = image.leaf([{ key: 'b', value: bucketValue(next), isBucket: true }]);
    }
    etcdBuckets(image, { foreign: bucketValue(next) });
    expect(await failureOf(image.build())).toMatch(/SNAPSHOT_DAMAGED: .*nested too deeply/);
  });

  test('rejects user records that would exhaust memory', async () => {
    const image = new Image();
    const large = (name: string): LeafElement => ({
      key: name,
      value: Buffer.concat([field(1, name), field(2, Buffer.alloc(23 * 1_024 * 1_024))]),
    });
    const root = image.tree([large('a'), large('b'), large('c')], 1);
    etcdBuckets(image, { authUsers: bucketValue(root) });
    expect(await failureOf(image.build())).toMatch(/SNAPSHOT_DAMAGED: .*metadata buckets exceed/);
  });

  test('rejects more than 1,000 buckets', async () => {
    const image = new Image();
    const names = Array.from({ length: 1_001 }, (_, i) => [`b${i}`, inlineValue([])] as const);
    etcdBuckets(image, Object.fromEntries(names));
    expect(await failureOf(image.build())).toMatch(/more than 1000 buckets/);
  });
});

describe('records', () => {
  const bad = (key: Buffer | string, value: Buffer | string): LeafElement => ({ key, value });

  test.each<[string, Parameters<typeof etcdImage>[0], string]>([
    ['a row whose key is short', { key: [bad('short', 'x')] }, 'is not a revision'],
    [
      'a row whose key has no separator',
      { key: [bad(Buffer.alloc(17), 'x')] },
      'is not a revision',
    ],
    [
      'a row with an unknown marker',
      { key: [bad(revision(2, 0, 'x'), field(1, 'k'))] },
      'is not a revision',
    ],
    ['a row beyond 2^53', { key: [bad(revision(2n ** 60n), field(1, 'k'))] }, 'is not a revision'],
    ['a row that is not valid protobuf', { key: [bad(revision(2), '\xff')] }, 'element 0: '],
    [
      'a row with a field of the wrong type',
      { key: [bad(revision(2), field(1, 5))] },
      'element 0: ',
    ],
    ['a row without a key', { key: [bad(revision(2), field(3, 2))] }, 'has an empty key'],
    ['a tombstone without a key', { key: [bad(revision(2, 0, 't'), '')] }, 'has an empty key'],
    [
      'a row with a mismatched mod revision',
      { key: [row(2, 'k', { mod: 3 })] },
      'its mod revision is 3',
    ],
    [
      'a row created after its mod revision',
      { key: [row(2, 'k', { create: 3 })] },
      'invalid create revision 3',
    ],
    [
      'a row with create revision 0',
      { key: [row(2, 'k', { create: 0 })] },
      'invalid create revision 0',
    ],
    ['a row with version 0', { key: [row(2, 'k', { version: 0 })] }, 'version 0'],
    ['a lease with a short key', { lease: [bad('x', '')] }, 'is not a lease ID'],
    [
      'a lease with a mismatched ID',
      { lease: [bad(uint64(1), lease(2n, 5).value)] },
      'the ID of lease .* does not match its key',
    ],
    ['a lease that is not valid protobuf', { lease: [bad(uint64(1), '\x08')] }, 'element 0: '],
    [
      'a lease with a TTL beyond 2^53',
      { lease: [bad(uint64(1), Buffer.concat([field(1, 1), field(2, 2n ** 60n)]))] },
      'exceeds 2\\^53',
    ],
    [
      'a user with a mismatched name',
      { authUsers: [bad('a', field(1, 'b'))] },
      'name of a user or role does not match its key',
    ],
    ['a user that is not valid protobuf', { authUsers: [bad('a', '\x0a\xff')] }, 'element 0: '],
    [
      'a role with a mismatched name',
      { authRoles: [bad('a', field(1, 'b'))] },
      'name of a user or role does not match its key',
    ],
    [
      'a role with a malformed permission',
      { authRoles: [bad('a', Buffer.concat([field(1, 'a'), field(2, '\xff')]))] },
      'element 0: ',
    ],
    ['an alarm that is not valid protobuf', { alarm: [bad('\xff', '')] }, 'element 0: '],
    ['a member that is not JSON', { members: [bad('ab', '{')] }, 'not JSON'],
    ['a member that is a list', { members: [bad('ab', '[]')] }, 'not an object'],
    ['a member without an ID', { members: [bad('xyz', '{}')] }, 'invalid member ID'],
    [
      'a removed member without an ID',
      { members_removed: [bad('AB', 'removed')] },
      'invalid member ID',
    ],
    [
      'a truncated index',
      { meta: [bad('consistent_index', 'x')] },
      'consistent_index is not a valid number',
    ],
    [
      'a term beyond 2^53',
      { meta: [bad('term', uint64(2n ** 60n))] },
      'term is not a valid number',
    ],
    [
      'a malformed compaction revision',
      { meta: [bad('finishedCompactRev', 'x')] },
      'finishedCompactRev is not a valid revision',
    ],
    [
      'a truncated auth revision',
      { auth: [bad('authRevision', 'x')] },
      'authRevision is not a valid number',
    ],
  ])('%s', async (_, contents, text) => {
    expect(await failureOf(etcdImage(contents).build())).toMatch(
      new RegExp(`^SNAPSHOT_DAMAGED: FILE: page \\d+: .*${text}`),
    );
  });

  test('rejects a bucket in place of a row, a lease or a user', async () => {
    for (const name of ['key', 'lease', 'authUsers']) {
      const image = new Image();
      const inner = inlineValue([]);
      const at = name === 'lease' ? uint64(1) : revision(2);
      etcdBuckets(image, {
        [name]: bucketValue(image.leaf([{ key: at, value: inner, isBucket: true }])),
      });
      expect(await failureOf(image.build())).toMatch(/^SNAPSHOT_DAMAGED: FILE: page 2: /);
    }
  });

  test('errors never contain a value, password or hash', async () => {
    const secret = 'correct horse battery staple';
    for (const contents of [
      {
        key: [
          bad(
            revision(2),
            Buffer.concat([field(1, 'k'), field(5, secret), Buffer.from('\xff', 'latin1')]),
          ),
        ],
      },
      { authUsers: [bad('a', Buffer.concat([field(1, 'b'), field(2, secret)]))] },
      { members: [bad('ab', `{"${secret}`)] },
    ]) {
      const text = await failureOf(etcdImage(contents).build());
      expect(text).toMatch(/^SNAPSHOT_DAMAGED/);
      expect(text).not.toContain(secret);
    }
  });
});
