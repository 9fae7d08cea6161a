import { readdir, readFile } from 'node:fs/promises';
import { basename, dirname, join, resolve } from 'node:path';
import { errorText, SyncerError, systemCode } from '../../base/errors/errors.ts';
import { required } from '../../base/util/required.ts';
import type { Entry } from '../wire/types.ts';
import { type EntryLocation, type Run, RunBuilder, type RunEnd } from './runs.ts';
import {
  findHole,
  isCutShort,
  readWalFile,
  rereadRecord,
  type WalFileOptions,
  walDamaged,
} from './wal-file.ts';

/* Read-only access to an etcd member's WAL. */

interface WalFile {
  readonly path: string;
  /** The file's sequence number, from its name. */
  readonly sequence: bigint;
}

const FILE_NAME = /^([0-9a-f]{16})-[0-9a-f]{16}\.wal$/;

/**
 * A run of consecutive entries in a member's WAL, validated and indexed once when it is opened. The
 * member may still be running, in which case the last file is read as far as it has been written.
 * One file (64 MiB, plus at most one record) is held in memory at a time.
 */
export class WalDirectory {
  readonly memberId: bigint;
  readonly clusterId: bigint;
  /** The last entry that the run's own records show to be committed. */
  readonly commit: number;
  /** The highest commit index in a hard state, even if the run lacks that entry. */
  readonly highestCommit: number;
  /** The WAL's last file, if it ends this run and has been cut short. */
  readonly cutFile: string | undefined;
  /** True if `etcdutl snapshot restore` wrote the first entries, so that data precedes them. */
  readonly isRestored: boolean;
  /** undefined if the run reaches the end of the member's log. */
  readonly end: RunEnd | undefined;
  readonly #locations: readonly EntryLocation[];

  private constructor(run: Run) {
    this.memberId = run.memberId;
    this.clusterId = run.clusterId;
    this.commit = run.commit;
    this.highestCommit = run.highestCommit;
    this.cutFile = run.cutFile;
    this.isRestored = run.hasRestoreSnapshot && run.entries[0]?.index === 1;
    this.end = run.end;
    this.#locations = run.entries;
  }

  /** Returns the newest entries of an intact WAL. Throws WAL_READ or WAL_DAMAGED. */
  static async open(dir: string): Promise<WalDirectory> {
    const runs = await WalDirectory.openRuns(dir);
    for (const { end } of runs) if (end?.kind === 'damage') throw end.error;
    return required(runs.findLast(run => run.lastIndex > 0) ?? runs[0], `a run in ${dir}`);
  }

  /**
   * Returns at least one run, oldest first. After damage, reading resumes with the next file.
   * Throws WAL_READ.
   *
   * @param dir a member's data directory, its folder `member`, or the folder with the .wal files
   */
  static async openRuns(dir: string): Promise<WalDirectory[]> {
    const files = await filesIn(dir);
    const builder = new RunBuilder();
    let crc = 0;
    for (const [i, { path, sequence }] of files.entries()) {
      const previous = files[i - 1];
      if (previous !== undefined && sequence !== previous.sequence + 1n) {
        const text = `the preceding file is missing from the sequence (the last one found is ${previous.path})`;
        builder.interrupt({ kind: 'damage', error: walDamaged(path, 0, text) });
        crc = 0;
      }
      crc = addFile(builder, {
        path,
        bytes: await read(path),
        isLast: i === files.length - 1,
        crc,
      });
    }
    return builder.finish().map(run => new WalDirectory(run));
  }

  /** The entry before the first. */
  get baseIndex(): number {
    return this.firstIndex === 0 ? this.commit : this.firstIndex - 1;
  }

  /** 0 if there are no entries. */
  get firstIndex(): number {
    return this.#locations[0]?.index ?? 0;
  }

  /** The last index, which may not be committed yet: see `commit`. */
  get lastIndex(): number {
    return this.#locations.at(-1)?.index ?? 0;
  }

  /**
   * Yields entries in index order. For an index that was overwritten, yields the latest entry.
   * Throws WAL_READ or WAL_DAMAGED.
   */
  async *entries(from = 0, to = Number.MAX_SAFE_INTEGER): AsyncGenerator<Entry> {
    let loadedPath = '';
    let bytes: Buffer = Buffer.alloc(0);
    for (const { index, path, at } of this.#locations) {
      if (index < from || index > to) continue;
      if (path !== loadedPath) bytes = await read(path);
      loadedPath = path;
      const record = rereadRecord(path, bytes, at);
      if (record.kind !== 'entry')
        throw walDamaged(path, at, 'the entry is no longer at this offset');
      yield record.entry;
    }
  }
}

/**
 * Returns the path of the member's folder `snap`, if the WAL is still in its place in a data
 * directory. Throws WAL_READ.
 */
export async function snapFolderBeside(dir: string): Promise<string | undefined> {
  const folder = dirname(required((await filesIn(dir))[0], `a file in ${dir}`).path);
  return basename(resolve(folder)) === 'wal' ? join(folder, '..', 'snap') : undefined;
}

/** Returns the checksum with which the next file must begin; 0 if it is unknown. */
function addFile(builder: RunBuilder, file: WalFileOptions): number {
  const { path, bytes, isLast } = file;
  let { crc } = file;
  let lastAt: number | undefined;
  try {
    for (const located of readWalFile(file)) {
      builder.add(located.record, { path, at: located.at });
      crc = located.crc;
      lastAt = located.at;
    }
  } catch (error) {
    if (!(error instanceof SyncerError)) throw error;
    builder.interrupt({ kind: 'damage', error });
    // A file that does not continue the checksum may be intact, if its predecessor was cut short.
    return lastAt === undefined && crc !== 0 ? addFile(builder, { ...file, crc: 0 }) : 0;
  }
  const at = isLast ? findHole(bytes, lastAt) : undefined;
  if (at !== undefined) builder.interrupt({ kind: 'hole', path, at });
  else if (isLast && isCutShort(bytes, lastAt)) builder.markCutShort(path);
  return crc;
}

async function filesIn(dir: string): Promise<WalFile[]> {
  for (const folder of [dir, join(dir, 'wal'), join(dir, 'member', 'wal')]) {
    let names: string[];
    try {
      names = await readdir(folder);
    } catch (error) {
      if (folder !== dir && systemCode(error) === 'ENOENT') continue;
      if (folder === dir && systemCode(error) === 'ENOTDIR') throw notDirectory(dir);
      throw readFailed(folder, error);
    }
    const files = names.sort().flatMap(name => {
      const sequence = FILE_NAME.exec(name)?.[1];
      return sequence === undefined
        ? []
        : [{ path: join(folder, name), sequence: BigInt(`0x${sequence}`) }];
    });
    if (files.length > 0) return files;
  }
  throw new SyncerError('WAL_READ', `${dir}: no .wal files found`, { dir });
}

async function read(path: string): Promise<Buffer> {
  try {
    return await readFile(path);
  } catch (error) {
    throw readFailed(path, error);
  }
}

function notDirectory(dir: string): SyncerError {
  const text = `${dir} is not a directory. Pass a member's data directory, or the folder with its .wal files. If they are in an archive, extract it first`;
  return new SyncerError('WAL_READ', text, { dir });
}

function readFailed(path: string, error: unknown): SyncerError {
  const message = `${path}: ${errorText(error)}`;
  return new SyncerError('WAL_READ', message, { path }, { cause: error });
}
