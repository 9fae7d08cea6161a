import { readdirSync, readFileSync, statSync, symlinkSync } from 'node:fs';
import { Command } from 'commander';
import { afterEach, describe, expect, test, vi } from 'vitest';
import { snapshotCommand } from '../../../src/cli/inspect/snapshot.ts';
import { META_BYTES } from '../../../src/etcd/bbolt/meta.ts';
import { exportSnapshot } from '../../../src/storage/snapshot/export.ts';
import { SnapshotFile } from '../../../src/storage/snapshot/snapshot-file.ts';
import { Folder, withTrailer } from './file.ts';
import { metaPage } from './image.ts';
import { etcdImage, field, lease, row, tombstone, uint64 } from './records.ts';

const database = etcdImage({
  key: [
    row(2, '/a/\x00\x1b"\\', { value: 'secret value', lease: 5n }),
    row(3, '/b/x'),
    row(4, '/a/y'),
    tombstone(5, '/b/x'),
  ],
  lease: [lease(5n, 30)],
  auth: [
    { key: 'authEnabled', value: '\x01' },
    { key: 'authRevision', value: uint64(9_007_199_254_740_991n) },
  ],
  authUsers: [
    {
      key: 'root\x07',
      value: Buffer.concat([field(1, 'root\x07'), field(2, 'secret hash'), field(3, 'root')]),
    },
  ],
  authRoles: [
    {
      key: 'all',
      value: Buffer.concat([
        field(1, 'all'),
        field(2, Buffer.concat([field(1, 2), field(2, '\0'), field(3, '\0')])),
      ]),
    },
  ],
  members: [
    {
      key: 'fedcba9876543210',
      value: '{"id":1,"peerURLs":["http://a:1"],"name":"m\\u001b[2J","isLearner":true}',
    },
  ],
  members_removed: [{ key: 'ab', value: 'removed' }],
  alarm: [{ key: Buffer.concat([field(1, 255), field(2, 1)]), value: '' }],
}).build();

afterEach(() => {
  vi.restoreAllMocks();
});

/** Runs `etcd-syncer snapshot ...` in this process and returns its output. */
async function run(...args: readonly string[]): Promise<string> {
  let printed = '';
  vi.spyOn(process.stdout, 'write').mockImplementation(chunk => {
    printed += String(chunk);
    return true;
  });
  const program = new Command().exitOverride();
  snapshotCommand(program);
  try {
    await program.parseAsync(['snapshot', ...args], { from: 'user' });
  } finally {
    vi.restoreAllMocks();
  }
  return printed;
}

describe('snapshot inspect', () => {
  test('prints JSON with 64-bit numbers as strings and escaped bytes, without values or password hashes', async () => {
    using folder = new Folder();
    const path = folder.write(withTrailer(database));
    const printed = await run('inspect', path, '--json');
    expect(JSON.parse(printed)).toEqual({
      file: path,
      bytes: database.length,
      pageSize: 4_096,
      hash: 'right',
      revision: '5',
      compactRevision: '-1',
      index: '99',
      term: '3',
      storageVersion: null,
      clusterVersion: '3.5.0',
      buckets: {
        alarm: 1,
        auth: 2,
        authRoles: 1,
        authUsers: 1,
        cluster: 1,
        key: 4,
        lease: 1,
        members: 1,
        members_removed: 1,
        meta: 2,
      },
      keys: { live: 2, rows: 4, tombstones: 1, valueBytes: 13 },
      prefixes: [{ prefix: '/a/', keys: 2, valueBytes: 13 }],
      keysOfOtherPrefixes: 0,
      leases: { count: 1, minTtl: 30, maxTtl: 30, boundKeys: 1 },
      auth: {
        enabled: true,
        revision: '9007199254740991',
        users: [{ name: 'root\\x07', password: 'set', roles: ['root'] }],
        roles: [
          { name: 'all', permissions: [{ type: 'readwrite', key: '\\x00', rangeEnd: '\\x00' }] },
        ],
      },
      members: [
        {
          id: 'fedcba9876543210',
          name: 'm\\x1b[2J',
          peerUrls: ['http://a:1'],
          clientUrls: [],
          isLearner: true,
        },
      ],
      removedMembers: ['ab'],
      alarms: [{ memberId: 'ff', alarm: 'NOSPACE' }],
    });
    expect(printed).not.toContain('secret');
  });

  test('prints the same facts as text, without control characters', async () => {
    using folder = new Folder();
    const printed = await run('inspect', folder.write(database), '--prefix-depth=2');
    expect(printed).not.toContain('secret');
    // biome-ignore lint/suspicious/noControlCharactersInRegex: they are what may not be there
    expect(printed).not.toMatch(/[\x00-\x09\x0b-\x1f]/);
    for (const line of [
      /^database +\d+ bytes, page size 4096, no SHA-256$/m,
      /^revision +5, compacted never$/m,
      /^index +99, term 3$/m,
      /^keys +2 live, 13 bytes of values$/m,
      /^leases +1, TTL 30 to 30 s, 1 key attached$/m,
      /^ {2}root\\x07 +set +root$/m,
      /^ {2}all +readwrite +\[\\x00, end\)$/m,
      /^ {2}fedcba9876543210 +m\\x1b\[2J +learner +http:\/\/a:1$/m,
      /^ {2}ff +NOSPACE$/m,
    ]) {
      expect(printed).toMatch(line);
    }
  });

  test('sums up the prefixes that it does not list', async () => {
    using folder = new Folder();
    const rows = Array.from({ length: 25 }, (_, i) =>
      row(i + 2, `p${String(i).padStart(2, '0')}/x`),
    );
    const path = folder.write(etcdImage({ key: rows }).build());
    const { prefixes, keysOfOtherPrefixes } = JSON.parse(await run('inspect', path, '--json'));
    expect(prefixes).toHaveLength(20);
    expect(keysOfOtherPrefixes).toBe(5);
    expect(await run('inspect', path)).toMatch(/^ {2}\(others\) +5$/m);
  });

  test('fails on a damaged file or an invalid prefix depth', async () => {
    using folder = new Folder();
    const damaged = Buffer.from(database).fill(0, 2 * 4_096, 3 * 4_096);
    await expect(run('inspect', folder.write(damaged))).rejects.toMatchObject({
      code: 'SNAPSHOT_DAMAGED',
      details: { page: expect.any(Number) },
    });
    await expect(run('inspect', folder.write(database), '--prefix-depth=0')).rejects.toThrow(
      /1 to 16/,
    );
  });
});

describe('exporting a database', () => {
  test('writes the database and its SHA-256 to a file that only the owner can access', async () => {
    using folder = new Folder();
    const out = folder.path('out.db');
    await exportSnapshot(folder.write(database), out);
    expect(readFileSync(out).equals(withTrailer(database))).toBe(true);
    expect(statSync(out).mode & 0o777).toBe(0o600);
    expect(readdirSync(folder.dir).sort()).toEqual(['file.db', 'out.db']);
  });

  test('keeps an existing hash', async () => {
    using folder = new Folder();
    const source = folder.write(withTrailer(database));
    await exportSnapshot(source, folder.path('out.db'));
    expect(readFileSync(folder.path('out.db')).equals(readFileSync(source))).toBe(true);
  });

  test('does not overwrite an existing file', async () => {
    using folder = new Folder();
    const source = folder.write(database);
    const out = folder.write(Buffer.from('mine'), 'out.db');
    await expect(exportSnapshot(source, out)).rejects.toMatchObject({
      code: 'SNAPSHOT_WRITE',
    });
    expect(readFileSync(out, 'utf8')).toBe('mine');
    // The output path is checked before the database is read.
    await expect(exportSnapshot(folder.path('missing'), out)).rejects.toMatchObject({
      code: 'SNAPSHOT_WRITE',
    });
  });

  test('does not overwrite a path that turns out to be taken only after the copy is complete', async () => {
    using folder = new Folder();
    const out = folder.path('out.db');
    // A dangling symlink looks like a missing file, but its name is taken.
    symlinkSync(folder.path('nowhere'), out);
    await expect(exportSnapshot(folder.write(database), out)).rejects.toMatchObject({
      code: 'SNAPSHOT_WRITE',
      message: `${out} already exists`,
    });
    expect(readdirSync(folder.dir).sort()).toEqual(['file.db', 'out.db']);
  });

  test('refuses the database of a running member, because the copy would be inconsistent', async () => {
    using folder = new Folder();
    const path = folder.write(database);
    await using file = await SnapshotFile.open(path);
    await file.verify();
    const chunks = file.chunks();
    expect((await chunks.next()).value).toEqual(database);
    // Simulate the member's next transaction by writing its meta page.
    const meta = { pageSize: 4_096, root: 2n, highWater: 4n, transaction: 8n };
    folder.write(Buffer.concat([metaPage(0, meta), database.subarray(META_BYTES)]));
    const refused = {
      code: 'SNAPSHOT_DAMAGED',
      message: expect.stringContaining('member is still running'),
    };
    await expect(chunks.next()).rejects.toMatchObject(refused);
    await expect(file.verify()).rejects.toMatchObject(refused);
    const rows = file.rows();
    expect((await rows.next()).value).toHaveLength(4);
    await expect(rows.next()).rejects.toMatchObject(refused);
  });

  test('leaves no file if the snapshot is damaged or the output cannot be written', async () => {
    using folder = new Folder();
    const damaged = Buffer.from(database).fill(0xff, 3 * 4_096, 4 * 4_096);
    const source = folder.write(damaged);
    await expect(exportSnapshot(source, folder.path('out.db'))).rejects.toMatchObject({
      code: 'SNAPSHOT_DAMAGED',
    });
    await expect(
      exportSnapshot(folder.write(database), folder.path('no/out.db')),
    ).rejects.toMatchObject({ code: 'SNAPSHOT_WRITE' });
    expect(readdirSync(folder.dir)).toEqual(['file.db']);
  });
});
