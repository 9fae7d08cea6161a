import { describe, expect, test } from 'vitest';
import { toSyncerError } from '../../../src/base/errors/errors.ts';
import { WalDirectory } from '../../../src/etcd/wal/wal-directory.ts';
import { Folder } from '../../storage/snapshot/file.ts';
import { fileName, WalImage } from './image.ts';

/**
 * Returns the term, index and data of every entry, or the error code and message if reading fails.
 */
async function entriesOf(folder: Folder): Promise<string[] | string> {
  try {
    const wal = await WalDirectory.open(folder.dir);
    const found: string[] = [];
    for await (const { index, term, data } of wal.entries()) {
      found.push(`${term}/${index} ${Buffer.from(data).toString()}`);
    }
    return found;
  } catch (error) {
    const { code, message } = toSyncerError(error);
    return `${code}: ${message.replaceAll(`${folder.dir}/`, '')}`;
  }
}

const shortLog = (): WalImage =>
  new WalImage().begin().snapshot(0, 0).entry(1, 1, 'a').entry(2, 1, 'bb').state(1, 2);

describe('a WAL of one file', () => {
  test('yields its member ID, cluster ID, commit index and entries', async () => {
    using folder = new Folder();
    folder.write(shortLog().entry(3, 2, 'c').bytes(), fileName(0, 0));
    const wal = await WalDirectory.open(folder.dir);
    expect(wal.memberId).toBe(0xabcdn);
    expect(wal.clusterId).toBe(0xef01n);
    expect([wal.firstIndex, wal.lastIndex, wal.commit]).toEqual([1, 3, 2]);
    expect(await entriesOf(folder)).toEqual(['1/1 a', '1/2 bb', '2/3 c']);
  });

  test('lets an entry replace the one at its index and all later ones', async () => {
    using folder = new Folder();
    folder.write(shortLog().entry(3, 1, 'old').entry(2, 2, 'new').bytes(), fileName(0, 0));
    expect(await entriesOf(folder)).toEqual(['1/1 a', '2/2 new']);
  });

  test('lets a snapshot replace the entries before it', async () => {
    using folder = new Folder();
    folder.write(shortLog().snapshot(90, 3).entry(91, 3, 'z').bytes(), fileName(0, 0));
    expect(await entriesOf(folder)).toEqual(['3/91 z']);
  });

  test('is damaged if it has a gap without a snapshot', async () => {
    using folder = new Folder();
    const image = shortLog();
    const at = image.length;
    folder.write(image.entry(4, 1, 'd').bytes(), fileName(0, 0));
    expect(await entriesOf(folder)).toBe(
      `WAL_DAMAGED: ${fileName(0, 0)}: offset ${at}: gap in the log: entry 4 follows entry 2`,
    );
  });

  test('ends before its last record if that is truncated at any point', async () => {
    using folder = new Folder();
    const image = shortLog();
    const before = image.length;
    const intact = image.entry(3, 1, 'the last one').bytes(0);
    for (let length = before; length < intact.length; length += 1) {
      folder.write(intact.subarray(0, length), fileName(0, 0));
      expect(await entriesOf(folder), `${length} bytes`).toEqual(['1/1 a', '1/2 bb']);
    }
    folder.write(intact, fileName(0, 0));
    expect(await entriesOf(folder)).toHaveLength(3);
  });

  test('treats a sector of zeros in its last record as a torn write', async () => {
    using folder = new Folder();
    const bytes = shortLog().entry(3, 1, 'x'.repeat(2_000)).bytes();
    bytes.fill(0, 1_024, 1_536);
    folder.write(bytes, fileName(0, 0));
    expect(await entriesOf(folder)).toEqual(['1/1 a', '1/2 bb']);
  });

  test('never yields a wrong entry after a bit flip, and silently loses at most the last record', async () => {
    using folder = new Folder();
    const image = shortLog().entry(3, 1, 'cc').entry(4, 1, 'dd');
    const bytes = image.bytes();
    const intact = ['1/1 a', '1/2 bb', '1/3 cc', '1/4 dd'];
    const silent: number[] = [];
    for (let at = 0; at < image.length; at += 1) {
      const changed = Buffer.from(bytes);
      changed[at] = (changed[at] ?? 0) ^ 0x10;
      folder.write(changed, fileName(0, 0));
      const outcome = await entriesOf(folder);
      if (typeof outcome === 'string') expect(outcome).toMatch(/^WAL_DAMAGED: .*: offset \d+: /);
      else {
        // At most the tail is missing. A flip in the padding has no effect.
        expect(outcome).toEqual(intact.slice(0, outcome.length));
        if (outcome.length < intact.length) silent.push(at);
      }
    }
    // Undetectable: damage that makes the last record look like an unfinished write.
    expect(silent.filter(at => at < image.length - 32)).toEqual([]);
  });
});

describe('a WAL of several files', () => {
  const files = (): [string, Buffer][] => {
    const image = new WalImage().begin().entry(1, 1, 'a').entry(2, 1, 'b');
    const first = image.bytes(0);
    const second = image.begin().entry(3, 1, 'c').bytes(0);
    const third = image.begin().entry(4, 1, 'd').bytes();
    return [
      [fileName(0, 0), first],
      [fileName(1, 3), second],
      [fileName(2, 4), third],
    ];
  };

  test('yields one sequence of entries, with the checksum chained across files', async () => {
    using folder = new Folder();
    for (const [name, bytes] of files()) folder.write(bytes, name);
    expect(await entriesOf(folder)).toEqual(['1/1 a', '1/2 b', '1/3 c', '1/4 d']);
  });

  test('is readable after the member has purged its first files', async () => {
    using folder = new Folder();
    for (const [name, bytes] of files().slice(1)) folder.write(bytes, name);
    expect(await entriesOf(folder)).toEqual(['1/3 c', '1/4 d']);
  });

  test('is damaged if a file in the middle is missing', async () => {
    using folder = new Folder();
    const [first, , third] = files();
    for (const file of [first, third]) if (file !== undefined) folder.write(file[1], file[0]);
    expect(await entriesOf(folder)).toMatch(
      /^WAL_DAMAGED: .*offset 0: the preceding file is missing/,
    );
  });

  test('is damaged if a file before the last is truncated or comes from another WAL', async () => {
    using folder = new Folder();
    const [first, second, third] = files();
    if (first === undefined || second === undefined || third === undefined) throw new Error();
    folder.write(first[1], first[0]);
    folder.write(third[1], third[0]);
    folder.write(second[1].subarray(0, second[1].length - 8), second[0]);
    expect(await entriesOf(folder)).toMatch(/^WAL_DAMAGED: .*extends past the end of the file/);
    folder.write(new WalImage().begin().entry(3, 1, 'foreign').bytes(0), second[0]);
    expect(await entriesOf(folder)).toMatch(/^WAL_DAMAGED: .*record checksum mismatch/);
  });
});

test('asks for a directory if it is given an archive', async () => {
  using folder = new Folder();
  const archive = folder.write(Buffer.alloc(512), 'member.tgz');
  await expect(WalDirectory.open(archive)).rejects.toThrow(/is not a directory.*extract it/);
});

test('reports a directory that contains no WAL', async () => {
  using folder = new Folder();
  expect(await entriesOf(folder)).toMatch(/^WAL_READ: .*no .wal files found/);
  const outcome = await WalDirectory.open(folder.path('nowhere')).catch(toSyncerError);
  expect(outcome).toMatchObject({ code: 'WAL_READ' });
});
