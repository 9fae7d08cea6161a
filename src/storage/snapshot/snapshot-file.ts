import { constants, readSync } from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import { SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import type { ByteString } from '../../base/model/bytes.ts';
import type { Alarm, AuthState, LeaseRecord, MembershipState } from '../../base/model/changes.ts';
import { startTask } from '../../base/tasks.ts';
import {
  type Bucket,
  Database,
  type Direction,
  type ScanOptions,
} from '../../etcd/bbolt/database.ts';
import { notBbolt, readFailed, snapshotDamaged } from '../../etcd/bbolt/errors.ts';
import { type Commit, readerOf, readMeta, readVersion, versionOf } from '../../etcd/bbolt/meta.ts';
import { type Page, sizeOf } from '../../etcd/bbolt/page.ts';
import { PageReader } from '../../etcd/bbolt/page-reader.ts';
import type { PageSet } from '../../etcd/bbolt/page-set.ts';
import { TreePages } from '../../etcd/bbolt/tree-pages.ts';
import type { RowLocation } from './location-sort.ts';
import {
  checkRow,
  copyOf,
  decodeLeaseRow,
  decodeRow,
  type RowFilter,
  readRow,
  type SnapshotRow,
} from './rows.ts';
import { BucketName, isTombstone, mainRevision } from './schema.ts';
import { readSmallBuckets, type SmallBuckets } from './small-buckets.ts';
import type { RowFile } from './sorted-rows.ts';
import { checkTrailer, chunksOf, hasTrailer, TRAILER_BYTES } from './trailer.ts';

/*
 * Reads and verifies etcd database files. Read this file, then load-state.ts. Every file is treated
 * as untrusted input, whatever its origin. The "small" buckets are all except `key` and `lease`.
 */

export type { SnapshotRow } from './rows.ts';

/**
 * A batch ends with the leaf page that reaches this many rows, or this many bytes of keys and
 * values.
 */
const BATCH_ROWS = 1_000;
const BATCH_BYTES = 1024 * 1024;

export interface SnapshotMeta {
  /** The size of the database, excluding the trailing hash. */
  readonly bytes: number;
  readonly pageSize: number;
  /** True if the database is followed by a valid SHA-256. */
  readonly hasHash: boolean;
  /**
   * consistent_index: the last entry that the member had applied. With etcd 3.4, the file may
   * contain effects of later entries.
   */
  readonly index: number;
  /** 0 if unknown (etcd 3.4). */
  readonly term: number;
  readonly revision: number;
  /** -1 if never compacted. */
  readonly compactRevision: number;
  /** Lower than `compactRevision` while the member is still deleting that compaction's rows. */
  readonly finishedCompactRevision: number;
  readonly auth: AuthState;
  readonly alarms: readonly Alarm[];
  readonly membership: MembershipState;
  /** Empty before etcd 3.6. */
  readonly storageVersion: string;
}

/** A file with a source's data at one position, from which a state can be loaded. */
export interface KeySnapshot extends AsyncDisposable {
  readonly path: string;
  readonly meta: Pick<
    SnapshotMeta,
    'bytes' | 'revision' | 'compactRevision' | 'auth' | 'alarms' | 'membership'
  >;
  leases(): AsyncIterable<readonly (readonly [bigint, LeaseRecord])[]>;
  /** A later row for a key replaces an earlier one. */
  rows(): AsyncIterable<readonly SnapshotRow[]>;
  close(): Promise<void>;
}

/** The element counts of a whole file. */
export interface SnapshotCounts {
  /** The number of elements in each top-level bucket. */
  readonly buckets: ReadonlyMap<ByteString, number>;
  /** The number of rows in the `key` bucket, including tombstones. */
  readonly rows: number;
  readonly tombstones: number;
  readonly leases: number;
}

/**
 * A read-only etcd database: one that a member sends to a learner, one written by `etcdctl snapshot
 * save`, or one in a stopped member's data directory. All methods may throw SNAPSHOT_DAMAGED or
 * SNAPSHOT_READ. Once `verify` has passed, the other methods will find no corruption.
 */
export class SnapshotFile implements KeySnapshot, RowFile {
  readonly path: string;
  readonly meta: SnapshotMeta;
  readonly #handle: FileHandle;
  readonly #database: Database;
  readonly #buckets: ReadonlyMap<ByteString, Bucket>;
  /** Of the file's last commit, when it was opened. */
  readonly #version: string;
  #keyPages: TreePages | undefined;

  private constructor(
    handle: FileHandle,
    database: Database,
    buckets: ReadonlyMap<ByteString, Bucket>,
    version: string,
    meta: SnapshotMeta,
  ) {
    this.path = database.file.path;
    this.meta = meta;
    this.#handle = handle;
    this.#database = database;
    this.#buckets = buckets;
    this.#version = version;
  }

  /**
   * Opens a file and reads its small buckets. If it has a trailing hash, reads the whole file to
   * check it. Throws SNAPSHOT_NOT_BBOLT, SNAPSHOT_HASH, SNAPSHOT_DAMAGED or SNAPSHOT_READ.
   *
   * @param hash 'known' to skip the hash check because it has been done before
   */
  static async open(
    path: string,
    hash: 'check' | 'known' = 'check',
    commit: Commit = 'last',
  ): Promise<SnapshotFile> {
    let handle: FileHandle;
    try {
      // O_NONBLOCK prevents blocking if the path is a named pipe.
      handle = await open(path, constants.O_RDONLY | constants.O_NONBLOCK);
    } catch (error) {
      throw readFailed(path, error);
    }
    try {
      return await SnapshotFile.#read(path, handle, hash, commit);
    } catch (error) {
      await handle.close();
      throw readFailed(path, error);
    }
  }

  static async #read(
    path: string,
    handle: FileHandle,
    hash: 'check' | 'known',
    commit: Commit,
  ): Promise<SnapshotFile> {
    const stats = await handle.stat();
    if (!stats.isFile()) throw notBbolt(path, 'not a regular file');
    const hasHash = hasTrailer(stats.size);
    const bytes = hasHash ? stats.size - TRAILER_BYTES : stats.size;
    const meta = await readMeta(path, bytes, readerOf(handle), commit);
    const version = commit === 'last' ? versionOf(meta) : await readVersion(path, readerOf(handle));
    if (hasHash && hash === 'check') await checkTrailer(path, handle, bytes);
    const database = new Database(new PageReader(path, handle, meta));
    const seen = database.pageSet();
    const buckets = await database.buckets(seen);
    for (const name of Object.values(BucketName)) {
      if (!buckets.has(name))
        throw snapshotDamaged(path, meta.root, `the bucket ${name} is missing`);
    }
    const small = await readSmallBuckets(database, buckets, seen);
    const revisions = revisionsOf(small, await lastRevision(database, buckets, seen));
    const { index, term, auth, alarms, membership, storageVersion } = small;
    return new SnapshotFile(handle, database, buckets, version, {
      bytes,
      pageSize: meta.pageSize,
      hasHash,
      index,
      term,
      ...revisions,
      auth,
      alarms,
      membership,
      storageVersion,
    });
  }

  /** Yields the leases in batches, in ascending order of their unsigned IDs. */
  async *leases(): AsyncGenerator<readonly (readonly [bigint, LeaseRecord])[]> {
    for await (const leaf of this.leaves(BucketName.Lease)) {
      const batch: (readonly [bigint, LeaseRecord])[] = [];
      for (let i = 0; i < leaf.count; i += 1) batch.push(decodeLeaseRow(this.path, leaf, i));
      if (batch.length > 0) yield batch;
    }
  }

  /**
   * Yields the rows of the `key` bucket in revision order, in batches of several leaf pages.
   * Applying them in ascending order produces the current state. In `descending` order, the first
   * row for each key is the current one.
   *
   * @param step lists the pass as a task, for a caller that does not count the rows itself
   * @param filter makes the pass several times faster if it selects few rows. Batches may be empty.
   */
  async *rows(
    direction: Direction = 'ascending',
    step?: string,
    filter?: RowFilter,
  ): AsyncGenerator<readonly SnapshotRow[]> {
    using task = step === undefined ? undefined : startTask(step, 'bytes', this.meta.bytes);
    let batch: SnapshotRow[] = [];
    let bytes = 0;
    for await (const leaves of this.scanKeys({ direction, memory: filter ? 'reused' : 'new' })) {
      task?.advance(sizeOf(leaves));
      for (const leaf of leaves) {
        for (let i = 0; i < leaf.count; i += 1) {
          const index = direction === 'ascending' ? i : leaf.count - 1 - i;
          const row = decodeRow(this.path, leaf, index, filter);
          if (row === undefined) continue;
          bytes += row.key.length + (row.record?.value.length ?? 0);
          batch.push(filter ? copyOf(row) : row);
        }
        // A caller checks for cancellation between batches, however few rows its filter selects.
        const isDue = filter !== undefined && leaf === leaves.at(-1);
        if (batch.length < BATCH_ROWS && bytes < BATCH_BYTES && !isDue) continue;
        yield batch;
        batch = [];
        bytes = 0;
      }
    }
    if (batch.length > 0) yield batch;
    await this.#checkUnchanged();
  }

  async *locations(): AsyncGenerator<readonly RowLocation[]> {
    const { inlineOffset } = this.#keyBucket;
    for await (const leaves of this.scanKeys({ memory: 'reused' })) {
      const batch: RowLocation[] = [];
      for (const leaf of leaves) {
        const start = inlineOffset ?? leaf.id * this.meta.pageSize;
        for (let i = 0; i < leaf.count; i += 1) {
          const row = readRow(this.path, leaf, i);
          if (row === undefined) continue;
          const key = leaf.bytes.toString('latin1', row.keyStart, row.keyEnd) as ByteString;
          const size = isTombstone(leaf.keySize(i)) ? 0 : leaf.valueSize(i);
          batch.push({ key, offset: start + leaf.keyStart(i) + leaf.keySize(i), size });
        }
      }
      yield batch;
    }
    await this.#checkUnchanged();
  }

  readInto(target: Buffer, offset: number): number {
    return readSync(this.#handle.fd, target, 0, target.length, offset);
  }

  /**
   * Decodes the contents of every bucket, and checks that no page is referenced twice.
   *
   * @param scope 'freelist' adds that page, which holds no data. Only etcd needs it, to open this
   *   very file.
   */
  async verify(scope: 'data' | 'freelist' = 'data'): Promise<SnapshotCounts> {
    const database = this.#database;
    const seen = database.pageSet();
    await database.buckets(seen);
    await readSmallBuckets(database, this.#buckets, seen);
    const buckets = new Map<ByteString, number>();
    const count = { rows: 0, tombstones: 0, leases: 0 };
    for (const [name, bucket] of this.#buckets) {
      if (name === BucketName.Key) {
        this.#keyPages = await this.#visitKeys(seen, leaf => {
          count.rows += leaf.count;
          for (let i = 0; i < leaf.count; i += 1) {
            if (checkRow(this.path, leaf, i) === 'tombstone') count.tombstones += 1;
          }
        });
        buckets.set(name, count.rows);
      } else if (name === BucketName.Lease) {
        for await (const leaf of database.leaves(bucket, seen)) {
          count.leases += leaf.count;
          for (let i = 0; i < leaf.count; i += 1) decodeLeaseRow(this.path, leaf, i);
        }
        buckets.set(name, count.leases);
      } else {
        // The pages of the small buckets are already in `seen`, from reading them above.
        const pages = SMALL_BUCKETS.has(name) ? database.pageSet() : seen;
        buckets.set(name, await database.count(bucket, pages));
      }
    }
    if (scope === 'freelist') await this.#checkFreelist(seen);
    await this.#checkUnchanged();
    return { buckets, ...count };
  }

  /** Validates the pages of the `key` bucket, unless `verify` has, and returns them. */
  async keyPages(signal?: AbortSignal): Promise<TreePages> {
    this.#keyPages ??= await this.#visitKeys(this.#database.pageSet(), () =>
      signal?.throwIfAborted(),
    );
    return this.#keyPages;
  }

  /** Yields the raw leaf pages of a bucket, as views into the file. */
  async *leaves(name: ByteString, direction?: Direction): AsyncGenerator<Page> {
    const bucket = this.#buckets.get(name);
    if (bucket === undefined) return;
    yield* this.#database.leaves(bucket, this.#database.pageSet(), direction);
  }

  /** Yields the leaf pages of the `key` bucket in batches. */
  scanKeys(options: ScanOptions): AsyncGenerator<readonly Page[]> {
    return this.#database.scan(this.#keyBucket, this.#database.pageSet(), options);
  }

  /**
   * Yields the bytes of the database in order. Each chunk is valid only until the next is
   * requested.
   */
  async *chunks(): AsyncGenerator<Buffer> {
    yield* chunksOf(this.path, this.#handle, this.meta.bytes, 'copying a snapshot');
    await this.#checkUnchanged();
  }

  async close(): Promise<void> {
    await this.#handle.close();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  get #keyBucket(): Bucket {
    return this.#buckets.get(BucketName.Key) as Bucket;
  }

  async #checkFreelist(seen: PageSet): Promise<void> {
    try {
      await this.#database.checkFreelist(seen);
    } catch (error) {
      const { code, message, details } = toSyncerError(error);
      if (code !== 'SNAPSHOT_DAMAGED') throw error;
      const text = `${message}. etcd cannot open this file, but its data is intact. To get one that it can open, pass it as --snapshot to \`etcd-syncer restore\``;
      throw new SyncerError(code, text, details);
    }
  }

  async #visitKeys(seen: PageSet, visit: (leaf: Page) => void): Promise<TreePages> {
    const tree = new TreePages(this.#database.meta);
    using task = startTask('verifying a snapshot', 'bytes', this.meta.bytes);
    const scan = this.#database.scan(this.#keyBucket, seen, { tree, memory: 'reused' });
    for await (const leaves of scan) {
      for (const leaf of leaves) visit(leaf);
      task.advance(sizeOf(leaves));
    }
    return tree;
  }

  /**
   * Throws if the file has a newer transaction than when it was opened. A running member reuses a
   * transaction's pages once the next one commits. Until then, everything that was read is
   * consistent.
   */
  async #checkUnchanged(): Promise<void> {
    const newest = await readVersion(this.path, readerOf(this.#handle));
    if (newest === this.#version) return;
    throw snapshotDamaged(
      this.path,
      undefined,
      'the file changed while it was being read, so its etcd member is still running',
    );
  }
}

const SMALL_BUCKETS: ReadonlySet<ByteString> = new Set(
  Object.values(BucketName).filter(name => name !== BucketName.Key && name !== BucketName.Lease),
);

/**
 * Computes the current and compacted revisions (mvcc store.restore). The current revision is at
 * least the compacted one, because the latest row may have been a tombstone that compaction
 * removed.
 */
function revisionsOf(
  { scheduledCompact, finishedCompact }: SmallBuckets,
  last: number,
): Pick<SnapshotMeta, 'revision' | 'compactRevision' | 'finishedCompactRevision'> {
  const compactRevision = Math.max(scheduledCompact, finishedCompact);
  const revision = Math.max(1, last, compactRevision);
  return { revision, compactRevision, finishedCompactRevision: finishedCompact };
}

/** Returns the main revision of the last row of any kind, or 0 if there are no rows. */
async function lastRevision(
  database: Database,
  buckets: ReadonlyMap<ByteString, Bucket>,
  seen: PageSet,
): Promise<number> {
  const bucket = buckets.get(BucketName.Key);
  if (bucket === undefined) return 0;
  for await (const leaf of database.leaves(bucket, seen, 'descending')) {
    if (leaf.count === 0) continue;
    const revision = mainRevision(leaf.key(leaf.count - 1));
    if (revision >= 0) return revision;
    throw snapshotDamaged(database.file.path, leaf.id, 'the key of the last row is not a revision');
  }
  return 0;
}
