import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { errorText, SyncerError, systemCode } from '../../base/errors/errors.ts';
import type { Entry } from '../wire/types.ts';
import { findHole, readWalFile, rereadRecord, walDamaged } from './wal-file.ts';

/* Read-only access to an etcd member's WAL. */

interface WalFile {
  readonly path: string;
  /** The file's sequence number, from its name. */
  readonly sequence: bigint;
}

interface EntryLocation {
  readonly index: number;
  readonly file: number;
  readonly at: number;
}

interface Hole {
  readonly path: string;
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
  /** True if `etcdutl snapshot restore` wrote the first entries, so that data precedes them. */
  readonly isRestored: boolean;
  /** Set if the last file goes on after the zeros at which the log ends. */
  readonly hole: Hole | undefined;
  readonly #files: readonly WalFile[];
  readonly #locations: readonly EntryLocation[];

  private constructor(files: readonly WalFile[], walIndex: WalIndex) {
    this.memberId = walIndex.memberId;
    this.clusterId = walIndex.clusterId;
    this.commit = walIndex.commit;
    this.isRestored = walIndex.hasRestoreSnapshot && walIndex.locations[0]?.index === 1;
    this.hole = walIndex.hole;
    this.#files = files;
    this.#locations = walIndex.locations;
  }

  /**
   * Reads all WAL files in `dir`, which is either a member's data directory or the folder with the
   * .wal files. Throws WAL_READ or WAL_DAMAGED.
   */
  static async open(dir: string): Promise<WalDirectory> {
    const files = await filesIn(dir);
    const walIndex = new WalIndex();
    for (const [i, { path, sequence }] of files.entries()) {
      const previous = files[i - 1];
      if (previous !== undefined && sequence !== previous.sequence + 1n) {
        throw walDamaged(
          path,
          0,
          `the preceding file is missing from the sequence (the last one found is ${previous.path})`,
        );
      }
      walIndex.addFile(path, i, await read(path), i === files.length - 1);
    }
    return new WalDirectory(files, walIndex);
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
    let loadedFile = -1;
    let bytes: Buffer = Buffer.alloc(0);
    for (const { index, file, at } of this.#locations) {
      const path = this.#files[file]?.path;
      if (index < from || index > to || path === undefined) continue;
      if (file !== loadedFile) bytes = await read(path);
      loadedFile = file;
      const record = rereadRecord(path, bytes, at);
      if (record.kind !== 'entry')
        throw walDamaged(path, at, 'the entry is no longer at this offset');
      yield record.entry;
    }
  }
}

/**
 * Collects the IDs, the commit index and the location of each entry from the records of all files.
 */
class WalIndex {
  memberId = 0n;
  clusterId = 0n;
  commit = 0;
  /** A restore writes a snapshot in term 1, whereas the first leader is elected in term 2. */
  hasRestoreSnapshot = false;
  hole: Hole | undefined;
  readonly locations: EntryLocation[] = [];
  #snapshotIndex = 0;
  /** CRC of all records so far. */
  #crc = 0;

  addFile(path: string, file: number, bytes: Buffer, isLast: boolean): void {
    let lastAt = 0;
    for (const { at, record, crc } of readWalFile({ path, bytes, isLast, crc: this.#crc })) {
      this.#crc = crc;
      lastAt = at;
      if (record.kind === 'metadata') {
        this.memberId = record.memberId;
        this.clusterId = record.clusterId;
      } else if (record.kind === 'state') this.commit = record.commit;
      else if (record.kind === 'snapshot') {
        this.#snapshotIndex = record.index;
        this.hasRestoreSnapshot ||= record.term === 1;
      } else if (record.kind === 'entry') this.#addEntry(path, file, at, record.entry.index);
    }
    const holeAt = isLast ? findHole(bytes, lastAt) : undefined;
    if (holeAt !== undefined) this.hole = { path, at: holeAt };
  }

  /**
   * An entry truncates the log from its index on. A gap is valid only directly after a snapshot.
   */
  #addEntry(path: string, file: number, at: number, index: number): void {
    const last = this.locations.at(-1)?.index;
    if (last !== undefined && index > last + 1) {
      if (index !== this.#snapshotIndex + 1) {
        throw walDamaged(path, at, `gap in the log: entry ${index} follows entry ${last}`);
      }
      this.locations.length = 0;
    }
    const first = this.locations[0]?.index ?? index;
    if (index < first) this.locations.length = 0;
    else this.locations.length = index - first;
    this.locations.push({ index, file, at });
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
