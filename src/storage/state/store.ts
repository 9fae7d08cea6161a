import { mkdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { type Database, type DatabaseOptions, open, type RootDatabase } from 'lmdb';
import { errorText, SyncerError } from '../../base/errors/errors.ts';
import { NEW_AUTH_STATE } from '../../base/model/auth.ts';
import type { ByteString } from '../../base/model/bytes.ts';
import type { AlarmState, AuthState, MembershipState } from '../../base/model/changes.ts';
import { NEW_MEMBERSHIP } from '../../base/model/membership.ts';
import type { Position, SourceKind } from '../../base/model/position.ts';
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
  inPieces,
  type MetaRow,
  REDO_COMMIT,
  type Redo,
  redoName,
  type TableWrite,
} from './redo.ts';
import { checkStateFile, noteStateSize } from './state-file.ts';

const FORMAT_VERSION = 1;
/** Format of the state of a source that is not followed by its raft log: its positions are no entries. */
const KINDS_FORMAT_VERSION = 2;
/**
 * Address space for the file, twice what etcd advises as its largest database; beyond it lmdb maps anew. From a small
 * start the library would double it again and again and keep every map: a page read through several maps counts several
 * times as our memory.
 */
const MAP_BYTES = 16 * 1024 ** 3;

/** The parts of the state that are small enough to be values. */
export interface Meta {
  readonly position: Position;
  /** Index of the last checkpoint known to be at the destination; 0 = none. */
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
 * The embedded store: lmdb with one table per kind. A transaction is visible when `commit` resolves and on
 * disk when `flushed` does; a crash leaves the last committed state, a power cut the last flushed one
 * (lmdb's overlapping sync), each a whole transaction with the index in it.
 */
export class Store {
  readonly key: OrderedTable;
  readonly lease: OrderedTable;
  readonly attachment: OrderedTable;
  #env: RootDatabase<Buffer, Buffer>;
  #meta: Database<string, string>;
  readonly #dir: string;
  #last: Meta;
  #failure: SyncerError | undefined;
  #copying: Promise<void> | undefined;
  /** The transaction under way, or the last one. */
  #writing: Promise<void> = Promise.resolve();

  private constructor(
    dir: string,
    env: RootDatabase<Buffer, Buffer>,
    meta: Database<string, string>,
    last: Meta,
  ) {
    this.#dir = dir;
    this.#env = env;
    this.#meta = meta;
    this.#last = last;
    this.key = new OrderedTable(openTable(env, 'key'));
    this.lease = new OrderedTable(openTable(env, 'lease'));
    this.attachment = new OrderedTable(openTable(env, 'attachment'));
  }

  /**
   * Errors: STATE_FORMAT, STATE_DAMAGED, STATE_WRITE, SOURCE_CLUSTER_MISMATCH.
   *
   * @param kind the kind of source whose positions the store is to have; undefined = whichever it has
   */
  static async open(dir: string, clusterId: bigint, kind?: SourceKind): Promise<Store> {
    try {
      await mkdir(dir, { recursive: true, mode: 0o700 });
      await checkStateFile(dir);
    } catch (error) {
      throw error instanceof SyncerError ? error : writeError(error);
    }
    const { env, meta } = openFile(dir);
    let last: Meta;
    try {
      last = await readMeta(meta, clusterId, kind, dir);
    } catch (error) {
      // Not closed after a failed write: lmdb would wait for its flush without end.
      if (error instanceof SyncerError) await env.close();
      throw error;
    }
    const store = new Store(dir, env, meta, last);
    try {
      if (await store.#redo()) store.#last = await readMeta(meta, clusterId, kind, dir);
      // After SIGKILL lmdb shows what was committed and not flushed, and after a reboot it does not (`mdb_pick_meta`): it
      // has to be on disk before anybody relies on the position. Without a transaction there is nothing to flush.
      await store.#transaction(() => meta.putSync('opened', new Date().toISOString()));
      if (kind === 'watch') await store.#countByRevisions(clusterId);
      await store.flushed();
      await noteStateSize(dir);
    } catch (error) {
      throw error instanceof SyncerError ? error : writeError(error);
    }
    return store;
  }

  /** Converts the position of a learner's state from an entry to its revision, after which a watch can go on. */
  async #countByRevisions(clusterId: bigint): Promise<void> {
    const { source = 'raft' } = JSON.parse(
      this.#meta.get('format') ?? '{}',
    ) as Partial<StateFormat>;
    if (source !== 'raft') return;
    const before = this.#last;
    const index = before.position.index === 0 ? 0 : before.revision;
    // The checkpoint's revision is not known, only whether there was a checkpoint.
    const checkpointIndex = Math.min(before.checkpointIndex, 1);
    const meta = { ...before, position: { index, term: 0 }, checkpointIndex };
    await this.#transaction(() => {
      this.#meta.putSync('format', encodeFormat(clusterId.toString(16), 'watch'));
      this.#putMeta(metaRows(meta, before));
    });
    this.#last = meta;
  }

  get meta(): Meta {
    return this.#last;
  }

  /** Nothing was ever written to its tables. */
  get isEmpty(): boolean {
    return this.key.count + this.lease.count + this.attachment.count === 0;
  }

  /**
   * Writes a transaction: what `write` does to the tables, and the meta values that changed. It must not throw: lmdb
   * would commit what was written before. Errors: STATE_WRITE, after which the store takes no more.
   */
  async commit(meta: Meta, write: () => void): Promise<void> {
    const rows = metaRows(meta, this.#last);
    await this.#transaction(() => {
      write();
      this.#putMeta(rows);
    });
    this.#last = meta;
    this.#env.resetReadTxn();
  }

  /**
   * Commits so many writes that one transaction would stall the event loop: in several, each in a turn of its own. All
   * writes are stored as redo records before the first is applied, and `open` finishes what a crash has broken off.
   * Until the last one, readers may find some of the writes beside the meta values from before. Errors: those of
   * `commit`.
   */
  async commitInTurns(meta: Meta, writes: Iterable<TableWrite>): Promise<void> {
    let number = 1;
    for (const piece of inPieces(writes)) {
      await this.#note(redoName(number), { rows: [], writes: piece });
      number += 1;
    }
    // From this record on the writes will be applied, if need be by the next open.
    await this.#note(REDO_COMMIT, { rows: metaRows(meta, this.#last), writes: [] });
    await this.#redo();
    this.#last = meta;
    this.#env.resetReadTxn();
  }

  async #note(name: string, redo: Redo): Promise<void> {
    const text = encodeRedo(redo);
    await this.#transaction(() => this.#putMeta([[name, text]]));
  }

  /**
   * Applies the redo records, which changes nothing where they were applied before. False when none were committed.
   * Errors: STATE_DAMAGED, STATE_WRITE.
   */
  async #redo(): Promise<boolean> {
    this.#env.resetReadTxn();
    const text = this.#meta.get(REDO_COMMIT);
    const commit = text === undefined ? undefined : decodeRedo(text);
    const names = commit === undefined ? [] : [REDO_COMMIT];
    for (let piece = 1; ; piece += 1) {
      const name = redoName(piece);
      const noted = this.#meta.get(name);
      if (noted === undefined) break;
      names.push(name);
      // Without the commit record not everything was noted: the pieces are only removed.
      if (commit === undefined) continue;
      // Before the transaction, which must not throw.
      const { writes } = decodeRedo(noted);
      await this.#transaction(() => this.#writeAll(writes));
    }
    if (names.length === 0) return false;
    await this.#transaction(() => {
      this.#putMeta(commit?.rows ?? []);
      for (const name of names) this.#meta.removeSync(name);
    });
    return commit !== undefined;
  }

  #putMeta(rows: readonly MetaRow[]): void {
    for (const [name, text] of rows) this.#meta.putSync(name, text);
  }

  #writeAll(writes: readonly TableWrite[]): void {
    for (const { table, key, value } of writes) {
      if (value === undefined) this[table].remove(key);
      else this[table].put(key, value);
    }
  }

  /**
   * Writes a part of a state that is being loaded; meta, and with it the position, comes with the last `commit`.
   * Errors: STATE_WRITE, after which the store takes no more.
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
      this.#failure = writeError(await commitCause(error));
      throw this.#failure;
    }
  }

  /** Bytes that a copy takes on the disk. Errors: those of the file system. */
  async copyBytes(): Promise<number> {
    return (await stat(join(this.#dir, 'data.mdb'))).size;
  }

  /** Copies what is committed at some moment into an empty directory; returns the file. Errors: STATE_WRITE. */
  async copyTo(dir: string): Promise<string> {
    try {
      this.#copying = this.#copy(dir);
      await this.#copying;
    } catch (error) {
      throw error instanceof SyncerError ? error : writeError(error);
    }
    return join(dir, 'data.mdb');
  }

  /**
   * Another host opens the transaction that was flushed last, not the newest one (`mdb_pick_meta`): it must not be older
   * than the one we read, whose pages alone are kept while the file is copied.
   */
  async #copy(dir: string): Promise<void> {
    const reading = this.#env.useReadTransaction();
    try {
      await this.flushed();
      // With its free pages: in a copy that was compacted, lmdb (3.5.6) ends the process when a transaction frees many
      // (`mdb_page_alloc`, "key.mv_size > 0").
      await this.#env.backup(dir, false);
    } finally {
      reading.done();
    }
  }

  /** Resolves when everything committed is on disk. Errors: STATE_WRITE. */
  async flushed(): Promise<void> {
    if (this.#failure !== undefined) throw this.#failure;
    try {
      await this.#env.flushed;
    } catch (error) {
      throw writeError(error);
    }
  }

  /**
   * Gives back the memory that the file is mapped into: every page that was read stays mapped, and counts as ours. For
   * a caller that alone uses the store and reads through all of it: the tables must not be used meanwhile.
   * Errors: STATE_WRITE, STATE_DAMAGED, after which the store takes no more.
   */
  async releaseMapped(): Promise<void> {
    await this.#writing;
    await this.flushed();
    try {
      await this.#env.close();
      const { env, meta } = openFile(this.#dir);
      this.#env = env;
      this.#meta = meta;
      this.key.reopened(openTable(env, 'key'));
      this.lease.reopened(openTable(env, 'lease'));
      this.attachment.reopened(openTable(env, 'attachment'));
    } catch (error) {
      this.#failure = error instanceof SyncerError ? error : writeError(error);
      throw this.#failure;
    }
  }

  /** After a failed commit lmdb would wait for its flush without end: what was committed before is on disk. */
  async close(): Promise<void> {
    if (this.#failure !== undefined) return;
    await this.#copying?.catch(() => undefined);
    await this.flushed();
    await this.#env.close();
    try {
      await noteStateSize(this.#dir);
    } catch (error) {
      throw writeError(error);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }
}

interface OpenFile {
  readonly env: RootDatabase<Buffer, Buffer>;
  readonly meta: Database<string, string>;
}

/** Errors: STATE_DAMAGED. */
function openFile(dir: string): OpenFile {
  try {
    const env = open<Buffer, Buffer>({
      path: dir,
      encoding: 'binary',
      keyEncoding: 'binary',
      maxDbs: 8,
      mapSize: MAP_BYTES,
      separateFlushed: true,
      // Neighbours in the tree are not neighbours in the file. When the file is larger than the memory limit, reading ahead
      // at each page fault evicts the pages that are needed next.
      noReadAhead: true,
      // With batching, lmdb's internal promise of a batch would be rejected unhandled when a commit fails.
      eventTurnBatching: false,
      permissionsMode: 0o600,
    } as Parameters<typeof open>[0]) as RootDatabase<Buffer, Buffer>;
    return { env, meta: env.openDB<string, string>({ name: 'meta', encoding: 'string' }) };
  } catch (error) {
    throw new SyncerError(
      'STATE_DAMAGED',
      `can't open ${dir}: ${errorText(error)}`,
      {},
      { cause: error },
    );
  }
}

function openTable(env: RootDatabase<Buffer, Buffer>, name: string): Database<Buffer, ByteString> {
  return env.openDB<Buffer, ByteString>({
    name,
    encoding: 'binary',
    keyEncoder: BYTE_STRING_KEYS,
  } as DatabaseOptions & { name: string });
}

/** lmdb rejects a failed transaction with an error that holds a promise, which is rejected with the cause. */
async function commitCause(error: unknown): Promise<unknown> {
  if (!(error instanceof Error) || !('commitError' in error)) return error;
  const none = Symbol('none');
  try {
    const cause = await Promise.race([error.commitError, Promise.resolve(none)]);
    return cause === none ? error : cause;
  } catch (cause) {
    return cause;
  }
}

async function readMeta(
  db: Database<string, string>,
  clusterId: bigint,
  kind: SourceKind | undefined,
  dir: string,
): Promise<Meta> {
  const id = clusterId.toString(16);
  const format = db.get('format');
  if (format === undefined) {
    await db.put('format', encodeFormat(id, kind ?? 'raft'));
    return NEW_META;
  }
  try {
    const { version, cluster, source = 'raft' } = JSON.parse(format) as StateFormat;
    const known = source === 'raft' ? FORMAT_VERSION : KINDS_FORMAT_VERSION;
    if (version !== known) {
      const text = `${dir} has format ${version}, this is ${known}`;
      throw new SyncerError('STATE_FORMAT', text);
    }
    const isTaken = source === 'raft' && kind === 'watch';
    if (kind !== undefined && source !== kind && !isTaken) {
      const text = `${dir} was written with --source=${source}, this is --source=${kind}`;
      throw new SyncerError('STATE_FORMAT', text);
    }
    if (cluster !== id) {
      throw new SyncerError(
        'SOURCE_CLUSTER_MISMATCH',
        `${dir} belongs to cluster ${cluster}, the source is ${id}`,
      );
    }
    const position = db.get('position');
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
  /** Left out where it is raft. */
  readonly source?: SourceKind;
}

function encodeFormat(cluster: string, source: SourceKind): string {
  const format: StateFormat =
    source === 'raft'
      ? { version: FORMAT_VERSION, cluster }
      : { version: KINDS_FORMAT_VERSION, cluster, source };
  return JSON.stringify(format);
}

function decodeWith<T>(text: string | undefined, decode: (text: string) => T, initial: T): T {
  return text === undefined ? initial : decode(text);
}

/** The small values that differ from those before, and the position, as they are written. */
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

function writeError(error: unknown): SyncerError {
  return new SyncerError(
    'STATE_WRITE',
    `can't write the state: ${errorText(error)}`,
    {},
    { cause: error },
  );
}
