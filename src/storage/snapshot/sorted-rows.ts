import { errorText, SyncerError } from '../../base/errors/errors.ts';
import type { ByteString } from '../../base/model/bytes.ts';
import type { KeyRecord } from '../../base/model/changes.ts';
import { undoOnError } from '../../base/util/undo-on-error.ts';
import { yieldTurn } from '../../base/util/yield-turn.ts';
import { readFailed, snapshotDamaged } from '../../etcd/bbolt/errors.ts';
import { KeyValueFields } from '../../etcd/wire/backend.ts';
import { Reader, WireError } from '../../etcd/wire/cursor.ts';
import { LocationSort, type RowLocation } from './location-sort.ts';
import type { SnapshotRow } from './rows.ts';

/** A batch ends at the first of these limits. */
const BATCH_ROWS = 1_000;
const BATCH_BYTES = 1024 * 1024;
const BATCH_MS = 10;
/** The unit in which the kernel reads a file. */
const PAGE_BYTES = 4096;

/** A snapshot file whose rows can be read in any order. */
export interface RowFile {
  readonly path: string;
  /** Validates the rows, and yields their locations, oldest first. */
  locations(): AsyncIterable<readonly RowLocation[]>;
  /** Reads synchronously, and returns the number of bytes read. */
  readInto(target: Buffer, offset: number): number;
}

export interface LiveRow extends SnapshotRow {
  readonly record: KeyRecord;
}

interface SortOptions {
  /** For a temporary file, which holds the keys without their values. */
  readonly dir: string;
  /** Called with `done` during the first pass. */
  readonly onProgress: (done: number) => void;
  readonly signal: AbortSignal;
  /** Lets tests force many runs. */
  readonly runRows?: number;
}

/**
 * The current row of each of a snapshot's keys, in key order. The file has its rows in revision
 * order, in which a load would rewrite each page of the state several times.
 *
 * A first pass sorts the rows' locations. The second reads each row with a synchronous call, as the
 * state does, because an asynchronous one would cost several times the CPU.
 */
export class SortedRows implements AsyncDisposable {
  readonly #file: RowFile;
  readonly #sort: LocationSort;
  readonly #fields = new KeyValueFields();
  readonly #pages = Buffer.allocUnsafeSlow(2 * PAGE_BYTES);
  /** The part of the file that `#pages` holds. */
  #pagesStart = 0;
  #pagesEnd = 0;
  #scanned = 0;
  #merged = 0;

  private constructor(file: RowFile, sort: LocationSort) {
    this.#file = file;
    this.#sort = sort;
  }

  /** Makes the first pass. Throws SNAPSHOT_DAMAGED, SNAPSHOT_READ or STATE_WRITE. */
  static async of(file: RowFile, options: SortOptions): Promise<SortedRows> {
    const { dir, onProgress, signal, runRows } = options;
    const writeFailed = (cause: unknown): never => {
      const text = `could not sort the keys of a snapshot in ${dir}: ${errorText(cause)}`;
      throw new SyncerError('STATE_WRITE', text, {}, { cause });
    };
    const sort = await LocationSort.create(dir, runRows).catch(writeFailed);
    const rows = new SortedRows(file, sort);
    const scan = async (): Promise<void> => {
      for await (const locations of file.locations()) {
        await sort.add(locations).catch(writeFailed);
        rows.#scanned += locations.length;
        onProgress(rows.done);
        signal.throwIfAborted();
      }
      await sort.endRun().catch(writeFailed);
    };
    await undoOnError(scan, () => sort[Symbol.asyncDispose]());
    return rows;
  }

  /** The progress, which ends at the number of rows in the file. Each pass counts for half. */
  get done(): number {
    return Math.floor((this.#scanned * (1 + this.#merged / Math.max(1, this.#sort.count))) / 2);
  }

  /** Makes the second pass. Throws SNAPSHOT_DAMAGED or SNAPSHOT_READ. */
  async *batches(): AsyncGenerator<readonly LiveRow[]> {
    let batch: LiveRow[] = [];
    let space = Buffer.alloc(0);
    let endMs = performance.now() + BATCH_MS;
    let lastKey: ByteString | undefined;
    for (const location of this.#sort.merge()) {
      const { key, size } = location;
      const isLive = key !== lastKey && size > 0;
      const needsSpace = isLive && size > space.length;
      if (needsSpace || batch.length === BATCH_ROWS || performance.now() > endMs) {
        yield batch;
        await yieldTurn();
        [batch, endMs] = [[], performance.now() + BATCH_MS];
      }
      lastKey = key;
      this.#merged += 1;
      if (!isLive) continue;
      if (needsSpace) space = Buffer.allocUnsafeSlow(Math.max(size, BATCH_BYTES));
      batch.push(this.#read(location, space.subarray(0, size)));
      space = space.subarray(size);
    }
    yield batch;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#sort[Symbol.asyncDispose]();
  }

  #read({ key, offset }: RowLocation, bytes: Buffer): LiveRow {
    const { path } = this.#file;
    const fields = this.#fields;
    let isSame = false;
    try {
      if (this.#readInto(bytes, offset) === bytes.length) {
        fields.read(new Reader(bytes));
        isSame = bytes.toString('latin1', fields.keyStart, fields.keyEnd) === key;
      }
    } catch (error) {
      if (!(error instanceof WireError)) throw readFailed(path, error);
    }
    if (!isSame) throw snapshotDamaged(path, undefined, `the row at byte ${offset} has changed`);
    const { createRevision, modRevision, version, lease } = fields;
    const value = bytes.subarray(fields.valueStart, fields.valueEnd);
    const record = { createRevision, modRevision, version, lease, value };
    return { key, revision: modRevision, record };
  }

  /** Small rows whose keys were written in order share a page, which is then read only once. */
  #readInto(target: Buffer, offset: number): number {
    if (target.length > PAGE_BYTES) return this.#file.readInto(target, offset);
    const end = offset + target.length;
    if (offset < this.#pagesStart || end > this.#pagesEnd) {
      const start = offset - (offset % PAGE_BYTES);
      const pages = end - start > PAGE_BYTES ? this.#pages : this.#pages.subarray(0, PAGE_BYTES);
      [this.#pagesStart, this.#pagesEnd] = [start, start + this.#file.readInto(pages, start)];
      if (end > this.#pagesEnd) return 0;
    }
    return this.#pages.copy(target, 0, offset - this.#pagesStart, end - this.#pagesStart);
  }
}
