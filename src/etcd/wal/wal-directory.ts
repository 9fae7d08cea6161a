import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { errorText, SyncerError, systemCode } from '../../base/errors/errors.ts';
import type { Entry } from '../wire/types.ts';
import { damaged, readWalFile, reread } from './wal-file.ts';

/* Read-only access to an etcd member's WAL, for tools and tests. */

interface WalFile {
  readonly path: string;
  /** The file's sequence number, from its name. */
  readonly sequence: bigint;
}

interface EntryPlace {
  readonly index: number;
  readonly file: number;
  readonly at: number;
}

const FILE_NAME = /^([0-9a-f]{16})-[0-9a-f]{16}\.wal$/;

/**
 * The WAL in a member's data directory, validated and indexed once when it is opened. The member
 * may still be running, in which case the last file is read as far as it has been written. One file
 * (64 MiB, plus at most one record) is held in memory at a time.
 */
export class WalDirectory {
  readonly memberId: bigint;
  readonly clusterId: bigint;
  /** The commit index in the member's last persisted hard state. */
  readonly commit: number;
  readonly #files: readonly WalFile[];
  readonly #places: readonly EntryPlace[];

  private constructor(files: readonly WalFile[], survey: Survey) {
    this.memberId = survey.memberId;
    this.clusterId = survey.clusterId;
    this.commit = survey.commit;
    this.#files = files;
    this.#places = survey.places;
  }

  /**
   * Reads all WAL files in `dir`, which is either a member's data directory or the folder with the
   * .wal files. Throws WAL_READ or WAL_DAMAGED.
   */
  static async open(dir: string): Promise<WalDirectory> {
    const files = await filesIn(dir);
    const survey = new Survey();
    for (const [i, { path, sequence }] of files.entries()) {
      const before = files[i - 1];
      if (before !== undefined && sequence !== before.sequence + 1n) {
        throw damaged(
          path,
          0,
          `the preceding file is missing from the sequence (the last one found is ${before.path})`,
        );
      }
      survey.take(path, i, await read(path), i === files.length - 1);
    }
    return new WalDirectory(files, survey);
  }

  /** 0 if there are no entries. */
  get firstIndex(): number {
    return this.#places[0]?.index ?? 0;
  }

  /** The last index, which may not be committed yet: see `commit`. */
  get lastIndex(): number {
    return this.#places.at(-1)?.index ?? 0;
  }

  /**
   * Yields entries in index order. For an index that was overwritten, yields the latest entry.
   * Throws WAL_READ or WAL_DAMAGED.
   */
  async *entries(from = 0, to = Number.MAX_SAFE_INTEGER): AsyncGenerator<Entry> {
    let held = -1;
    let bytes: Buffer = Buffer.alloc(0);
    for (const { index, file, at } of this.#places) {
      const path = this.#files[file]?.path;
      if (index < from || index > to || path === undefined) continue;
      if (file !== held) bytes = await read(path);
      held = file;
      const record = reread(path, bytes, at);
      if (record.kind !== 'entry') throw damaged(path, at, 'the entry is no longer at this offset');
      yield record.entry;
    }
  }
}

/**
 * Collects the IDs, the commit index and the location of each entry from the records of all files.
 */
class Survey {
  memberId = 0n;
  clusterId = 0n;
  commit = 0;
  readonly places: EntryPlace[] = [];
  #snapshotIndex = 0;
  /** CRC of all records so far. */
  #crc = 0;

  take(path: string, file: number, bytes: Buffer, isLast: boolean): void {
    for (const { at, record, crc } of readWalFile({ path, bytes, isLast, crc: this.#crc })) {
      this.#crc = crc;
      if (record.kind === 'metadata') {
        this.memberId = record.memberId;
        this.clusterId = record.clusterId;
      } else if (record.kind === 'state') this.commit = record.commit;
      else if (record.kind === 'snapshot') this.#snapshotIndex = record.index;
      else if (record.kind === 'entry') this.#place(path, file, at, record.entry.index);
    }
  }

  /**
   * An entry truncates the log from its index on. A gap is valid only directly after a snapshot.
   */
  #place(path: string, file: number, at: number, index: number): void {
    const last = this.places.at(-1)?.index;
    if (last !== undefined && index > last + 1) {
      if (index !== this.#snapshotIndex + 1) {
        throw damaged(path, at, `gap in the log: entry ${index} follows entry ${last}`);
      }
      this.places.length = 0;
    }
    const first = this.places[0]?.index ?? index;
    if (index < first) this.places.length = 0;
    else this.places.length = index - first;
    this.places.push({ index, file, at });
  }
}

async function filesIn(dir: string): Promise<WalFile[]> {
  for (const folder of [dir, join(dir, 'member', 'wal')]) {
    let names: string[];
    try {
      names = await readdir(folder);
    } catch (error) {
      if (folder !== dir && systemCode(error) === 'ENOENT') break;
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

function readFailed(path: string, error: unknown): SyncerError {
  const message = `${path}: ${errorText(error)}`;
  return new SyncerError('WAL_READ', message, { path }, { cause: error });
}
