import { execFileSync } from 'node:child_process';
import {
  mkdirSync,
  readdirSync,
  readFileSync,
  statSync,
  truncateSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { crc32, gzipSync, zstdCompressSync } from 'node:zlib';
import { createSync, Header, WriteEntry } from 'tar';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { toSyncerError } from '../../src/base/errors/errors.ts';
import { withHistory } from '../../src/cli/history/input.ts';
import { withBackup } from '../../src/cli/options/backup.ts';
import { SnapshotFile } from '../../src/storage/snapshot/snapshot-file.ts';
import { unpackBackup } from '../../src/storage/backup/unpack.ts';
import { Folder, withTrailer } from '../storage/snapshot/file.ts';
import { etcdImage, row } from '../storage/snapshot/records.ts';

const GIB = 1024 ** 3;
const ROWS = Array.from({ length: 100 }, (_, i) => row(i + 2, `k${i}`, { value: `value ${i}` }));
const DATABASE = etcdImage({ key: ROWS }).build();
const SNAPSHOT = withTrailer(DATABASE);
const OTHER = etcdImage({ key: ROWS.slice(0, 3) }).build();
const ZEROS = gzipSync(Buffer.alloc(16 * 1024 ** 2));
const MEMBER = {
  'member/snap/0000000000000009.snap.db': OTHER,
  'member/snap/db': DATABASE,
  'member/wal/0000000000000000-0000000000000000.wal': Buffer.alloc(200_000),
};
const OPENSHIFT = {
  'snapshot_2026-01-01_000000.db': SNAPSHOT,
  'static_kuberesources_2026-01-01_000000.tar.gz': gzipSync('manifests'),
};

type Files = Readonly<Record<string, Buffer>>;

let folder: Folder;
let workDir: string;

beforeEach(() => {
  folder = new Folder();
  workDir = folder.path('work');
  mkdirSync(workDir);
  vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  for (const method of ['on', 'once'] as const) vi.spyOn(process, method).mockReturnValue(process);
});

afterEach(() => {
  vi.restoreAllMocks();
  expect(readdirSync(workDir)).toEqual([]);
  folder[Symbol.dispose]();
});

function folderOf(files: Files): string {
  const root = folder.path('backup');
  mkdirSync(root);
  for (const [name, data] of Object.entries(files)) {
    mkdirSync(dirname(join(root, name)), { recursive: true });
    writeFileSync(join(root, name), data);
  }
  return root;
}

const tarOf = (files: Files): Buffer => execFileSync('tar', ['-cf-', '-C', folderOf(files), '.']);

/** Stores the files without compressing them. */
function zipOf(files: Files): Buffer {
  const contents: Buffer[] = [];
  const directory: Buffer[] = [];
  for (const [name, data] of Object.entries(files)) {
    const fields = Buffer.alloc(26);
    fields.writeUInt32LE(crc32(data), 10);
    for (const at of [14, 18]) fields.writeUInt32LE(data.length, at);
    fields.writeUInt16LE(name.length, 22);
    const place = Buffer.alloc(14);
    place.writeUInt32LE(Buffer.concat(contents).length, 10);
    contents.push(Buffer.from('PK\x03\x04'), fields, Buffer.from(name), data);
    directory.push(Buffer.from('PK\x01\x02\0\0'), fields, place, Buffer.from(name));
  }
  const end = Buffer.alloc(22, 0);
  end.write('PK\x05\x06');
  for (const at of [8, 10]) end.writeUInt16LE(Object.keys(files).length, at);
  end.writeUInt32LE(Buffer.concat(directory).length, 12);
  end.writeUInt32LE(Buffer.concat(contents).length, 16);
  return Buffer.concat([...contents, ...directory, end]);
}

function declaring(bytes: number): Buffer {
  const image = etcdImage({ key: ROWS });
  image.meta = { highWater: BigInt(bytes / image.pageSize) };
  return image.build();
}

const file = (data: Buffer): string => folder.write(data, 'given');
const read = (path: string): Promise<Buffer> =>
  withBackup(path, { workDir }, async backup => readFileSync(backup.path));

async function refusalOf(path: string): Promise<string> {
  const verifying = withBackup(path, { workDir }, async backup => {
    await using snapshot = await SnapshotFile.open(backup.path);
    await snapshot.verify();
  });
  const { code, message } = await verifying.then(() => expect.fail('accepted'), toSyncerError);
  return `${code}: ${message.replaceAll(`${folder.dir}/`, '')}`;
}

describe('a backup is read', () => {
  const halves = [SNAPSHOT.subarray(0, 5_000), SNAPSHOT.subarray(5_000)];

  test.each<[string, () => string, Buffer]>([
    ['as it is', () => file(SNAPSHOT), SNAPSHOT],
    ['from gzip', () => file(gzipSync(SNAPSHOT)), SNAPSHOT],
    ['from gzip in parts', () => file(Buffer.concat(halves.map(h => gzipSync(h)))), SNAPSHOT],
    ['from zstd', () => file(zstdCompressSync(SNAPSHOT)), SNAPSHOT],
    [
      'from zstd in frames',
      () => file(Buffer.concat(halves.map(h => zstdCompressSync(h)))),
      SNAPSHOT,
    ],
    ['from zip', () => file(zipOf({ 'a.txt': Buffer.from('a'), snapshot: SNAPSHOT })), SNAPSHOT],
    ['from tar', () => file(tarOf(OPENSHIFT)), SNAPSHOT],
    ['from a data directory in tar.gz', () => file(gzipSync(tarOf(MEMBER))), DATABASE],
    ['from tar.zst', () => file(zstdCompressSync(tarOf(OPENSHIFT))), SNAPSHOT],
    ['from a data directory', () => folderOf(MEMBER), DATABASE],
    ['from its folder member', () => join(folderOf(MEMBER), 'member'), DATABASE],
    ['from its folder snap', () => join(folderOf(MEMBER), 'member/snap'), DATABASE],
    ["from OpenShift's folder", () => folderOf(OPENSHIFT), SNAPSHOT],
    ['from a folder with one packed file', () => folderOf({ a: gzipSync(SNAPSHOT) }), SNAPSHOT],
  ])('%s', async (_, make, expected) => {
    expect((await read(make())).equals(expected)).toBe(true);
  });

  test('into a private file, wherever the archive says to put it', async () => {
    const entry = new WriteEntry({ path: '../../escaped', mode: 0o777 }, SNAPSHOT);
    const archive = Buffer.concat([...createSync({ preservePaths: true }, [entry])]);
    await withBackup(file(archive), { workDir }, async ({ path }) => {
      expect(statSync(path).mode & 0o777).toBe(0o600);
      expect(readdirSync(folder.dir).sort()).toEqual(['given', 'work']);
    });
  });
});

describe('an unpacked backup', () => {
  test('is as old as its archive', async () => {
    const archive = file(gzipSync(SNAPSHOT));
    utimesSync(archive, 1_000, 1_000);
    const age = withBackup(archive, { workDir }, async ({ path }) => statSync(path).mtimeMs);
    expect(await age).toBe(1_000_000);
  });

  test.each([
    ['a data directory', MEMBER, true],
    ['a snapshot', OPENSHIFT, false],
  ])("of %s says whether the member's last writes may be missing", async (_, files, mayLack) => {
    await read(file(tarOf(files)));
    const notes = vi.mocked(process.stderr.write).mock.calls.join();
    expect(notes.includes("may lack the member's last writes")).toBe(mayLack);
  });

  test('does not hide a Ctrl-C that comes before the replay begins', async () => {
    const flags = { snapshot: file(gzipSync(SNAPSHOT)), workDir, dataDir: folder.path('data') };
    await withHistory(flags, async ({ workspace }) => {
      // At that time, only the handler of the unpacking exists.
      const [, interrupt] =
        vi.mocked(process.once).mock.calls.find(([name]) => name === 'SIGINT') ?? [];
      interrupt?.();
      expect(workspace.signal.reason).toMatchObject({ code: 'INTERRUPTED' });
    });
  });
});

describe('a refusal names the cause', () => {
  const flipped = (data: Buffer, text: string): Buffer => {
    const copy = Buffer.from(data);
    copy.write(text.toUpperCase(), copy.indexOf(text));
    return copy;
  };
  const sparseTar = (format: string): string => {
    const root = folderOf({ db: DATABASE });
    truncateSync(join(root, 'db'), 16 * 1024 ** 2);
    return file(execFileSync('tar', ['-cSf-', `--format=${format}`, '-C', root, 'db']));
  };
  const encryptedZip = (): string => {
    const zip = zipOf({ db: DATABASE });
    const header = zip.lastIndexOf('PK\x01\x02');
    zip.writeUInt16LE(1, header + 8);
    // An encrypted entry begins with 12 more bytes.
    zip.writeUInt32LE(DATABASE.length - 12, header + 24);
    return file(zip);
  };
  const pipe = (): string => {
    execFileSync('mkfifo', [folder.path('given')]);
    return folder.path('given');
  };

  test.each<[string, () => string]>([
    ['given: the file is encrypted with age', () => file(Buffer.from('age-encryption.org/v1\n'))],
    ['given: the file is packed with xz', () => file(Buffer.from('fd377a585a0000', 'hex'))],
    ['given: the file is packed with gzip', () => file(gzipSync(gzipSync(SNAPSHOT)))],
    ['given: a pipe can be read only once', pipe],
    ['SNAPSHOT_READ: missing: ENOENT', () => folder.path('missing')],
    ['backup: the folder has neither', () => folderOf({ 'a.txt': Buffer.from('a') })],
    ['several backups ("a", "b"): name', () => folderOf({ a: SNAPSHOT, b: gzipSync(OTHER) })],
    ['several backups ("a", "b"): extract', () => file(zipOf({ a: SNAPSHOT, b: OTHER }))],
    ['"db" is sparse, so extract', () => sparseTar('gnu')],
    ['/db" is sparse, so extract', () => sparseTar('pax')],
    ['"db" is encrypted, so extract', encryptedZip],
    ['extract "a.gz" first', () => file(zipOf({ 'a.gz': gzipSync(SNAPSHOT) }))],
    ['DAMAGED: given: could not unpack', () => file(gzipSync(SNAPSHOT).subarray(0, -20))],
    ['DAMAGED: given: ', () => file(zstdCompressSync(SNAPSHOT).subarray(0, -20))],
    ['DAMAGED: given: could not unpack it', () => file(tarOf(MEMBER).subarray(0, 100_000))],
    ['a checksum does not match', () => file(flipped(zipOf({ db: DATABASE }), 'value 7'))],
    [
      'incorrect data check',
      () => file(flipped(gzipSync(tarOf({ db: DATABASE }), { level: 0 }), 'value 7')),
    ],
    ['SNAPSHOT_HASH: given: ', () => file(gzipSync(flipped(SNAPSHOT, 'value 7')))],
    ['follow the database', () => file(Buffer.concat([SNAPSHOT, Buffer.from('Snapshot saved\n')]))],
  ])('%s', async (text, make) => {
    expect(await refusalOf(make())).toContain(text);
  });
});

describe('an expansion is stopped', () => {
  const endless = (start: Buffer): string =>
    file(Buffer.concat([gzipSync(start), ...Array.from({ length: 640 }, () => ZEROS)]));

  test('if it is no database', async () => {
    expect(await refusalOf(endless(Buffer.alloc(1)))).toContain('not a bbolt database');
  });

  test('if the database declares more than the limit', async () => {
    expect(await refusalOf(endless(declaring(129 * GIB)))).toContain('the limit of 128.0 GiB');
  });

  test('if another file of the archive does', async () => {
    const header = new Header({ path: 'large', type: 'File', size: 129 * GIB, mode: 0o600 });
    const block = Buffer.alloc(512);
    header.encode(block);
    expect(await refusalOf(endless(block))).toContain('the limit of 128.0 GiB');
  });

  test('if it continues after the database, or after the archive', async () => {
    expect(await refusalOf(endless(DATABASE))).toContain('expands far beyond');
    expect(await refusalOf(endless(tarOf({ db: DATABASE })))).toContain('expands far beyond');
  });

  test('before it begins, if the disk is too small', async () => {
    const requireSpace = vi.fn().mockRejectedValue(toSyncerError(new Error('no room')));
    const target = {
      path: join(workDir, 'db'),
      signal: new AbortController().signal,
      requireSpace,
    };
    await expect(unpackBackup(endless(declaring(GIB)), target)).rejects.toThrow('no room');
    expect(requireSpace).toHaveBeenCalledWith(GIB);
  });

  test.each([
    ['SIGINT', 'once'],
    ['SIGHUP', 'on'],
  ] as const)('by %s', async (signal, method) => {
    vi.mocked(process[method]).mockImplementation((event, listener) => {
      if (event === signal) setImmediate(listener);
      return process;
    });
    expect(await refusalOf(endless(declaring(GIB)))).toContain('INTERRUPTED');
  });
});
