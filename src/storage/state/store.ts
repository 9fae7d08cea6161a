import { open as openHandle, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { type Database, type DatabaseOptions, open, type RootDatabase } from 'lmdb';
import { errorText, SyncerError } from '../../base/errors/errors.ts';
import { NEW_AUTH_STATE } from '../../base/model/auth.ts';
import type { ByteString } from '../../base/model/bytes.ts';
import type { AlarmState, AuthState, MembershipState } from '../../base/model/changes.ts';
import { NEW_MEMBERSHIP } from '../../base/model/membership.ts';
import type { Position, SourceKind } from '../../base/model/position.ts';
import { withTask } from '../../base/tasks.ts';
import { makeDirectory } from '../../base/util/files.ts';
import { undoOnError } from '../../base/util/undo-on-error.ts';
import {
  decodeAlarms,
  decodeAuth,
  decodeMembership,
  encodeAlarms,
  encodeAuth,
  encodeMembership,
} from './meta-codec.ts';
import { BYTE_STRING_KEYS, OrderedTable } from './ordered-table.ts';
import {
  decodeRedo,
  encodeRedo,
  inChunks,
  type MetaRow,
  REDO_COMMIT,
  type Redo,
  redoName,
  type TableWrite,
} from './redo.ts';
import { checkStateFile, recordStateSize, removeStateFile } from './state-file.ts';
import { isUnsynced, markSynced, markUnsynced } from './unsynced-mark.ts';
import { commitError, openError, writeError } from './write-error.ts';

const FORMAT_VERSION = 1;
/** The format version for sources other than raft, whose positions are not raft indexes. */
const NON_RAFT_FORMAT_VERSION = 2;
/**
 * The address space reserved for the file: twice etcd's recommended maximum database size. Beyond
 * it, lmdb remaps. Starting small would make the library double the size repeatedly and keep every
 * mapping, and a page read through several mappings counts several times towards the process's
 * memory.
 */
const MAP_BYTES = 16 * 1024 ** 3;

interface SyncOptions {
  readonly overlappingSync?: boolean;
  readonly noSync?: boolean;
  readonly safeRestore?: boolean;
}

/**
 * By default, lmdb commits first and syncs afterwards. If that sync fails, the next one, or the one
 * at exit, succeeds without the lost pages and records the transaction as flushed.
 */
const SYNC_BEFORE_COMMIT: SyncOptions = { overlappingSync: false };

/** The state's metadata: everything that is small enough to keep in memory. */
export interface Meta {
  readonly position: Position;
  /** The index of the last checkpoint that is known to be written there; 0 if there is none. */
  readonly checkpointIndex: number;
  readonly revision: number;
  readonly compactRevision: number;
  readonly auth: AuthState;
  readonly alarms: AlarmState;
  readonly membership: MembershipState;
}

const NEW_META: Meta = {
  position: { index: 0, term: 0 },
  checkpointIndex: 0,
  revision: 1,
  compactRevision: -1,
  auth: NEW_AUTH_STATE,
  alarms: { alarms: [], runtimeApplier: 'normal' },
  membership: NEW_MEMBERSHIP,
};

/**
 * The on-disk part of the state: an lmdb environment with one table each for keys, leases and lease
 * attachments. A transaction is on disk when `commit` resolves. After a crash or a failed write, the
 * data and its position match, because they are written together.
 */
export class Store {
  readonly key: OrderedTable;
  readonly lease: OrderedTable;
  readonly attachment: OrderedTable;
  #env: RootDatabase<Buffer, Buffer>;
  #metaTable: Database<string, string>;
  readonly dir: string;
  #committedMeta: Meta = NEW_META;
  #failure: SyncerError | undefined;
  #copying: Promise<void> | undefined;
  #isBulkLoading = false;
  /** The transaction in flight, or the last one. */
  #writing: Promise<void> = Promise.resolve();

  private constructor(dir: string, env: RootDatabase<Buffer, Buffer>) {
    this.dir = dir;
    this.#env = env;
    try {
      this.#metaTable = openMetaTable(env);
      this.key = new OrderedTable(openTable(env, 'key'));
      this.lease = new OrderedTable(openTable(env, 'lease'));
      this.attachment = new OrderedTable(openTable(env, 'attachment'));
    } catch (error) {
      throw openError(error, dir);
    }
  }

  /**
   * Opens or creates a store, and completes any interrupted write. Throws STATE_FORMAT,
   * STATE_DAMAGED, STATE_WRITE or SOURCE_CLUSTER_MISMATCH.
   *
   * @param kind the kind of source that the store's positions must belong to; undefined to accept
   *   any
   */
  static async open(dir: string, clusterId: bigint, kind?: SourceKind): Promise<Store> {
    try {
      await makeDirectory(dir);
      if (isUnsynced(dir)) await removeStateFile(dir);
      if (await checkStateFile(dir)) await rollBackUnflushed(dir);
      else await markUnsynced(dir);
      const env = openFile(dir);
      return await undoOnError(
        () => new Store(dir, env).#recover(clusterId, kind),
        () => env.close(),
      );
    } catch (error) {
      throw error instanceof SyncerError ? error : writeError(error);
    }
  }

  async #recover(clusterId: bigint, kind: SourceKind | undefined): Promise<this> {
    const read = (): Meta => readMeta(this.#metaTable, clusterId, kind, this.dir);
    this.#committedMeta = read();
    const stored = this.#metaTable.get('format');
    const { source = 'raft' }: Partial<StateFormat> = stored
      ? JSON.parse(stored)
      : { source: kind };
    const format = encodeFormat(clusterId.toString(16), source);
    // Written even if unchanged: a killed process may have left its last meta page in the page cache.
    await this.#transaction(() => this.#putMeta([['format', format]]));
    if (await this.#redo()) this.#committedMeta = read();
    if (kind === 'watch') await this.#convertToRevisions(clusterId);
    await recordStateSize(this.dir);
    await markSynced(this.dir);
    return this;
  }

  /**
   * Converts a state written by the raft source for use by the watch source, by replacing its raft
   * index with its revision.
   */
  async #convertToRevisions(clusterId: bigint): Promise<void> {
    const { source = 'raft' } = JSON.parse(
      this.#metaTable.get('format') ?? '{}',
    ) as Partial<StateFormat>;
    if (source !== 'raft') return;
    const before = this.#committedMeta;
    const index = before.position.index === 0 ? 0 : before.revision;
    // The revision that matches the checkpoint's raft index is unknown. Record only whether there
    // was a checkpoint, as 1 or 0.
    const checkpointIndex = Math.min(before.checkpointIndex, 1);
    const meta = { ...before, position: { index, term: 0 }, checkpointIndex };
    await this.#transaction(() => {
      this.#metaTable.putSync('format', encodeFormat(clusterId.toString(16), 'watch'));
      this.#putMeta(metaRows(meta, before));
    });
    this.#committedMeta = meta;
  }

  get meta(): Meta {
    return this.#committedMeta;
  }

  /** True if all three tables are empty. */
  get isEmpty(): boolean {
    return this.key.count + this.lease.count + this.attachment.count === 0;
  }

  /**
   * Commits one transaction with the table writes of `write` and the metadata that changed. `write`
   * must not throw, because lmdb would commit its partial writes. Throws STATE_WRITE on failure,
   * after which the store rejects all writes.
   */
  async commit(meta: Meta, write: () => void): Promise<void> {
    const rows = metaRows(meta, this.#committedMeta);
    await this.#transaction(() => {
      write();
      this.#putMeta(rows);
    });
    this.#committedMeta = meta;
    this.#env.resetReadTxn();
  }

  /**
   * Like `commit`, for so many writes that one transaction would block the event loop. Uses several
   * transactions, one per turn. All writes are stored as redo records before the first is applied,
   * and `open` completes them after a crash. Until the last transaction, readers may see some of
   * the writes together with the old metadata.
   */
  async commitInTurns(meta: Meta, writes: Iterable<TableWrite>): Promise<void> {
    let number = 1;
    for (const chunk of inChunks(writes)) {
      await this.#storeRedo(redoName(number), { rows: [], writes: chunk });
      number += 1;
    }
    // This is the commit point: from here on the writes will be applied, if necessary by the next
    // `open`.
    await this.#storeRedo(REDO_COMMIT, { rows: metaRows(meta, this.#committedMeta), writes: [] });
    await this.#redo();
    this.#committedMeta = meta;
    this.#env.resetReadTxn();
  }

  async #storeRedo(name: string, redo: Redo): Promise<void> {
    const text = encodeRedo(redo);
    await this.#transaction(() => this.#putMeta([[name, text]]));
  }

  /**
   * Applies and deletes the redo records. This is idempotent. Returns false if there was no commit
   * record.
   */
  async #redo(): Promise<boolean> {
    this.#env.resetReadTxn();
    const text = this.#metaTable.get(REDO_COMMIT);
    const commit = text === undefined ? undefined : decodeRedo(text);
    const names = commit === undefined ? [] : [REDO_COMMIT];
    for (let chunk = 1; ; chunk += 1) {
      const name = redoName(chunk);
      const stored = this.#metaTable.get(name);
      if (stored === undefined) break;
      names.push(name);
      // Without the commit record the chunks are incomplete, so they are only deleted.
      if (commit === undefined) continue;
      // Decode outside the transaction, which must not throw.
      const { writes } = decodeRedo(stored);
      await this.#transaction(() => this.#writeAll(writes));
    }
    if (names.length === 0) return false;
    await this.#transaction(() => {
      this.#putMeta(commit?.rows ?? []);
      for (const name of names) this.#metaTable.removeSync(name);
    });
    return commit !== undefined;
  }

  #putMeta(rows: readonly MetaRow[]): void {
    for (const [name, text] of rows) this.#metaTable.putSync(name, text);
  }

  #writeAll(writes: readonly TableWrite[]): void {
    for (const { table, key, value } of writes) {
      if (value === undefined) this[table].remove(key);
      else this[table].put(key, value);
    }
  }

  /**
   * Runs `fill`, which writes a new store, and syncs once at the end. Keys that arrive in no order
   * change the same pages in many transactions, and syncing each of them doubles the time. If this
   * does not finish, the store stays marked as unsynced. The caller must have exclusive use of it.
   */
  async bulkLoad(fill: () => Promise<void>): Promise<void> {
    // Opened first, so that it gets the error of any page that the kernel fails to write meanwhile.
    await using file = await openHandle(join(this.dir, 'data.mdb'), 'r+').catch(throwWriteError);
    await markUnsynced(this.dir).catch(throwWriteError);
    this.#isBulkLoading = true;
    await this.releaseMapped();
    await fill();
    await withTask('waiting for the disk to store the state', () =>
      file.sync().catch(throwWriteError),
    );
    this.#isBulkLoading = false;
    await this.releaseMapped();
    await markSynced(this.dir).catch(throwWriteError);
  }

  /**
   * Writes part of a snapshot that is being loaded. The metadata and the position follow in the
   * final `commit`. Throws STATE_WRITE on failure, after which the store rejects all writes.
   */
  async load(write: () => void): Promise<void> {
    await this.#transaction(write);
    this.#env.resetReadTxn();
  }

  async #transaction(write: () => void): Promise<void> {
    this.#writing = this.#write(write);
    await this.#writing;
  }

  async #write(write: () => void): Promise<void> {
    if (this.#failure !== undefined) throw this.#failure;
    try {
      await this.#env.transaction(write);
    } catch (error) {
      this.#failure = await commitError(error, this.dir);
      throw this.#failure;
    }
  }

  /** Returns the disk space that `copyTo` needs. */
  async copyBytes(): Promise<number> {
    return (await stat(join(this.dir, 'data.mdb'))).size;
  }

  /**
   * Copies a consistent view of the committed data into an empty directory, and returns the path of
   * the file. Throws STATE_WRITE on failure.
   */
  async copyTo(dir: string): Promise<string> {
    try {
      if (this.#failure !== undefined) throw this.#failure;
      // Do not compact the copy: lmdb 3.5.6 aborts the process when a transaction frees many pages
      // in a compacted file (`mdb_page_alloc`, "key.mv_size > 0").
      this.#copying = this.#env.backup(dir, false);
      await this.#copying;
    } catch (error) {
      throw error instanceof SyncerError ? error : writeError(error);
    }
    return join(dir, 'data.mdb');
  }

  /**
   * Reopens the file to release its memory map. Every page that was read stays mapped and counts
   * towards the process's memory, which matters to a caller that touches the whole store. That
   * caller must have exclusive use of the store, and must not use the tables until this resolves.
   * Throws STATE_WRITE or STATE_DAMAGED, after which the store rejects all writes.
   */
  async releaseMapped(): Promise<void> {
    await this.#writing;
    if (this.#failure !== undefined) throw this.#failure;
    try {
      await this.#env.close();
      const env = openFile(this.dir, { ...SYNC_BEFORE_COMMIT, noSync: this.#isBulkLoading });
      this.#env = env;
      this.#metaTable = openMetaTable(env);
      this.key.setDatabase(openTable(env, 'key'));
      this.lease.setDatabase(openTable(env, 'lease'));
      this.attachment.setDatabase(openTable(env, 'attachment'));
    } catch (error) {
      this.#failure = error instanceof SyncerError ? error : writeError(error);
      throw this.#failure;
    }
  }

  /**
   * A store that has failed must be closed too. Otherwise the next `open` in this process would share
   * its environment, which may refuse every transaction with MDB_PANIC.
   */
  async close(): Promise<void> {
    await Promise.allSettled([this.#copying, this.#writing]);
    await this.#env.close();
    if (this.#failure === undefined) await recordStateSize(this.dir).catch(throwWriteError);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }
}

function throwWriteError(error: unknown): never {
  throw writeError(error);
}

/**
 * Earlier releases committed before they flushed. Unless told otherwise, lmdb trusts such a
 * transaction until the next reboot, although a volume that was detached has lost its pages.
 */
async function rollBackUnflushed(dir: string): Promise<void> {
  await openFile(dir, { safeRestore: true }).close();
}

/** Throws STATE_DAMAGED if lmdb cannot open the file, or STATE_WRITE if the disk fails. */
function openFile(
  dir: string,
  sync: SyncOptions = SYNC_BEFORE_COMMIT,
): RootDatabase<Buffer, Buffer> {
  try {
    return open<Buffer, Buffer>({
      path: dir,
      encoding: 'binary',
      keyEncoding: 'binary',
      maxDbs: 8,
      mapSize: MAP_BYTES,
      ...sync,
      // Pages that are adjacent in the tree are not adjacent in the file. If the file exceeds the
      // memory limit, read-ahead on each page fault evicts the pages that are needed next.
      noReadAhead: true,
      // With batching, a failed commit would cause an unhandled rejection of lmdb's internal batch
      // promise.
      eventTurnBatching: false,
      permissionsMode: 0o600,
    } as Parameters<typeof open>[0]) as RootDatabase<Buffer, Buffer>;
  } catch (error) {
    throw openError(error, dir);
  }
}

function openMetaTable(env: RootDatabase<Buffer, Buffer>): Database<string, string> {
  return env.openDB<string, string>({ name: 'meta', encoding: 'string' });
}

function openTable(env: RootDatabase<Buffer, Buffer>, name: string): Database<Buffer, ByteString> {
  return env.openDB<Buffer, ByteString>({
    name,
    encoding: 'binary',
    keyEncoder: BYTE_STRING_KEYS,
  } as DatabaseOptions & { name: string });
}

function readMeta(
  db: Database<string, string>,
  clusterId: bigint,
  kind: SourceKind | undefined,
  dir: string,
): Meta {
  const id = clusterId.toString(16);
  const format = db.get('format');
  if (format === undefined) return NEW_META;
  try {
    const { version, cluster, source = 'raft' } = JSON.parse(format) as StateFormat;
    const expected = source === 'raft' ? FORMAT_VERSION : NON_RAFT_FORMAT_VERSION;
    if (version !== expected) {
      const text = `${dir} has format version ${version}, but this release requires version ${expected}`;
      throw new SyncerError('STATE_FORMAT', text);
    }
    const isConvertible = source === 'raft' && kind === 'watch';
    if (kind !== undefined && source !== kind && !isConvertible) {
      const text = `${dir} was written with --source=${source} and cannot be used with --source=${kind}`;
      throw new SyncerError('STATE_FORMAT', text);
    }
    const position = db.get('position');
    // A start that has stored nothing does not bind the directory to a source.
    const isUnused = position === undefined && db.get(REDO_COMMIT) === undefined;
    if (cluster !== id && !isUnused) {
      throw new SyncerError(
        'SOURCE_CLUSTER_MISMATCH',
        `${dir} belongs to cluster ${cluster}, but the source is cluster ${id}`,
      );
    }
    if (position === undefined) return NEW_META;
    return {
      ...decodePosition(position),
      auth: decodeWith(db.get('auth'), decodeAuth, NEW_META.auth),
      alarms: decodeWith(db.get('alarms'), decodeAlarms, NEW_META.alarms),
      membership: decodeWith(db.get('membership'), decodeMembership, NEW_META.membership),
    };
  } catch (error) {
    if (error instanceof SyncerError) throw error;
    throw new SyncerError('STATE_DAMAGED', `${dir}: ${errorText(error)}`, {}, { cause: error });
  }
}

interface StateFormat {
  readonly version: number;
  readonly cluster: string;
  /** Omitted for the raft source. */
  readonly source?: SourceKind;
}

function encodeFormat(cluster: string, source: SourceKind): string {
  const format: StateFormat =
    source === 'raft'
      ? { version: FORMAT_VERSION, cluster }
      : { version: NON_RAFT_FORMAT_VERSION, cluster, source };
  return JSON.stringify(format);
}

function decodeWith<T>(text: string | undefined, decode: (text: string) => T, initial: T): T {
  return text === undefined ? initial : decode(text);
}

/** Encodes the position, and the metadata that differs from `before`, as rows of the meta table. */
function metaRows(meta: Meta, before: Meta): readonly MetaRow[] {
  const rows: MetaRow[] = [['position', encodePosition(meta)]];
  if (meta.auth !== before.auth) rows.push(['auth', encodeAuth(meta.auth)]);
  if (meta.alarms !== before.alarms) rows.push(['alarms', encodeAlarms(meta.alarms)]);
  if (meta.membership !== before.membership) {
    rows.push(['membership', encodeMembership(meta.membership)]);
  }
  return rows;
}

function encodePosition(meta: Meta): string {
  const { position, checkpointIndex, revision, compactRevision } = meta;
  return JSON.stringify({ position, checkpointIndex, revision, compactRevision });
}

function decodePosition(
  text: string,
): Pick<Meta, 'position' | 'checkpointIndex' | 'revision' | 'compactRevision'> {
  return JSON.parse(text) as Pick<
    Meta,
    'position' | 'checkpointIndex' | 'revision' | 'compactRevision'
  >;
}
