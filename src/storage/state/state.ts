import { rename } from 'node:fs/promises';
import { errorText, SyncerError } from '../../base/errors/errors.ts';
import { authBytes } from '../../base/model/auth.ts';
import { type ByteString, EMPTY_BYTES } from '../../base/model/bytes.ts';
import type { Change, KeyHead, KeyRecord, LeaseRecord } from '../../base/model/changes.ts';
import type { Position, SourceKind } from '../../base/model/position.ts';
import { Condition } from '../../base/util/condition.ts';
import { undoOnError } from '../../base/util/undo-on-error.ts';
import type { SegmentedLog } from '../log/segmented-log.ts';
import { Generations } from './generations.ts';
import { LiveKeyReader, type TooManyKeys } from './live-key-reader.ts';
import { countUpTo, OverlayTable } from './overlay-table.ts';
import { encodeKeyRecord, encodeLeaseRecord } from './record-codec.ts';
import type { TableWrite } from './redo.ts';
import {
  attachedKey,
  attachmentKey,
  leaseKey,
  storeTables,
  TableReader,
  type Tables,
} from './state-tables.ts';
import { type Meta, Store } from './store.ts';
import { isUnsynced } from './unsynced-mark.ts';

/*
 * The "state": the local copy of the source's data, for any kind of source. An entry is "resolved"
 * once its changes are applied in memory, and "confirmed" once the destination has it too and the
 * changes are in the store. The stored copy thus shows what the destination holds. Read this file,
 * then store.ts.
 */

interface OverlayTables extends Tables {
  readonly key: OverlayTable<KeyRecord, KeyHead>;
  readonly lease: OverlayTable<LeaseRecord>;
  readonly attachment: OverlayTable<true>;
}

/**
 * The index up to which entries should be in the store, and the index in the destination's
 * checkpoint. The latter may be lower, because entries that change nothing at the destination are
 * not written there.
 */
interface Confirmation {
  readonly index: number;
  readonly checkpointIndex: number;
}

/** A change to the tables. All other changes affect only `Meta`. */
type TableChange = Exclude<
  Change,
  { readonly kind: 'revision' | 'compact' | 'auth' | 'alarms' | 'membership' }
>;

/** The maximum number of changes to write to the store in one turn of the event loop. */
const MAX_CHANGES_PER_TURN = 20_000;
/** The size of the overlay up to which a commit is worth deferring. */
const MAX_DEFERRED_BYTES = 16 * 1024 * 1024;
/** Committing less than this costs mostly the fsyncs. */
const MINOR_BYTES = 1024 * 1024;
/** The memory overhead of a key, in addition to its length. */
const KEY_OVERHEAD_BYTES = 24;
/**
 * The size of the buffer that records are encoded into. Most fit, and a larger record gets its own
 * buffer.
 */
const SCRATCH_BYTES = 16 * 1024;

/**
 * Combines a durable store, which holds the data as of the last confirmed entry, with an in-memory
 * overlay of the changes made by later entries. `advance` adds to the overlay, and `confirm` moves
 * changes from there to the store. Reads through the `StateReader` interface see both.
 */
export class State extends TableReader {
  readonly #generations: Generations;
  readonly #clusterId: bigint;
  readonly #kind: SourceKind | undefined;
  /** This and `#current` are boxes, so that closures made before `super()` see later changes. */
  readonly #storeRef: { store: Store };
  readonly #overlay: OverlayTables;
  /** The metadata after each entry that is not in the store yet. */
  readonly #metas: Meta[] = [];
  /** The highest confirmation requested so far. */
  #requested: Confirmation = { index: 0, checkpointIndex: 0 };
  readonly #current: { meta: Meta };
  /** The bytes of users and roles in `#metas`, counted once per change. */
  #authBytes = 0;
  #confirming: Promise<void> = Promise.resolve();
  readonly #liveKeyReader = new LiveKeyReader(this);
  /** Reused to encode each record. The store copies it immediately. */
  readonly #scratch = Buffer.allocUnsafeSlow(SCRATCH_BYTES);

  /** Reads only confirmed data, which is what the destination holds. */
  readonly confirmedReader: TableReader;
  /** Notified when `confirmed` has advanced. */
  readonly confirmedAdvanced = new Condition();
  /** If set, no entry reaches the store before it is durable in this log. */
  writeAheadLog: Pick<SegmentedLog, 'durableIndex' | 'sync'> | undefined;

  private constructor(
    store: Store,
    generations: Generations,
    clusterId: bigint,
    kind: SourceKind | undefined,
  ) {
    const storeRef = { store };
    const underlying = storeTables(() => storeRef.store);
    const overlay: OverlayTables = {
      key: new OverlayTable(underlying.key),
      lease: new OverlayTable(underlying.lease),
      attachment: new OverlayTable(underlying.attachment, attachedKey),
    };
    const current = { meta: store.meta };
    super(overlay, () => current.meta);
    this.#generations = generations;
    this.#clusterId = clusterId;
    this.#kind = kind;
    this.#storeRef = storeRef;
    this.#overlay = overlay;
    this.#current = current;
    this.confirmedReader = new TableReader(underlying, () => storeRef.store.meta);
  }

  /**
   * Opens or creates the state of a source in `dir`. Throws STATE_FORMAT, STATE_DAMAGED or
   * SOURCE_CLUSTER_MISMATCH.
   *
   * @param kind the kind of source that the state's positions must belong to; undefined to accept
   *   any
   */
  static async open(dir: string, clusterId: bigint, kind?: SourceKind): Promise<State> {
    const generations = await Generations.open(dir);
    const store = await Store.open(generations.currentDir, clusterId, kind);
    // A crash may have left the previous generation behind, which is as large as this one.
    await undoOnError(
      () => generations.removeUpTo(store.meta.position.index),
      () => store.close(),
    );
    return new State(store, generations, clusterId, kind);
  }

  /** The last entry whose changes are visible to reads. */
  get resolved(): Position {
    return this.#current.meta.position;
  }

  /** The last entry in the store. */
  get confirmed(): Position {
    return this.#store.meta.position;
  }

  /** The last entry that survives a power failure. The log may be trimmed up to here. */
  get durable(): Position {
    return this.confirmed;
  }

  /** The index of the last checkpoint known to be at the destination; 0 if there is none yet. */
  get checkpointIndex(): number {
    return this.#store.meta.checkpointIndex;
  }

  /** The approximate number of keys in the store. */
  get keyCount(): number {
    return this.#store.key.count;
  }

  /** The approximate size of the overlay. */
  get overlayBytes(): number {
    const { key, lease, attachment } = this.#overlay;
    return key.bytes + lease.bytes + attachment.bytes + this.#authBytes;
  }

  /**
   * True if keys are being rewritten and the overlay has room. A commit writes only each key's last
   * value, so a later one writes less per entry.
   */
  get gainsFromLaterCommit(): boolean {
    return this.#overlay.key.hasManyRewrites && this.overlayBytes < MAX_DEFERRED_BYTES;
  }

  /**
   * True if the overlay has only a few values. Leases are not minor, because a restart renews those
   * of the store while it waits for the source.
   */
  get hasMinorChanges(): boolean {
    const { bytes } = this.#overlay.key;
    return bytes < MINOR_BYTES && bytes === this.overlayBytes;
  }

  /** Throws TooManyKeys if the keys must be read with `readAhead` first. */
  override liveKeys(start: ByteString, end: ByteString | undefined): readonly ByteString[] {
    return this.#liveKeyReader.inRange(start, end);
  }

  /** Throws TooManyKeys if the keys must be read with `readAhead` first. */
  override liveKeysOf(id: bigint): readonly ByteString[] {
    return this.#liveKeyReader.ofLease(id);
  }

  /**
   * Reads the keys of a TooManyKeys error over several turns of the event loop, and caches them
   * until the next `advance`.
   */
  async readAhead(keys: TooManyKeys): Promise<void> {
    await this.#liveKeyReader.prefetch(keys);
  }

  /** Applies the changes of the next entry to the overlay, synchronously. */
  advance(position: Position, changes: readonly Change[]): void {
    this.#liveKeyReader.clear();
    const before = this.#current.meta;
    let { revision, compactRevision, auth, alarms, membership } = before;
    for (const change of changes) {
      switch (change.kind) {
        case 'revision':
          ({ revision } = change);
          break;
        case 'compact':
          compactRevision = change.revision;
          break;
        case 'auth':
          ({ auth } = change);
          this.#authBytes += authBytes(auth);
          break;
        case 'alarms':
          ({ alarms } = change);
          break;
        case 'membership':
          ({ membership } = change);
          break;
        default:
          this.#applyChange(change, position.index);
      }
    }
    const { checkpointIndex } = before;
    // List the fields explicitly: this runs for every entry, and a spread is ten times slower.
    const meta = { position, checkpointIndex, revision, compactRevision, auth, alarms, membership };
    this.#current.meta = meta;
    this.#metas.push(meta);
  }

  /**
   * Confirms the entries up to `index`, writing their changes and `checkpointIndex` to the store
   * atomically. Confirmations that arrive during a write are merged into the next one. Resolves
   * when the store has the changes. Throws STATE_WRITE or LOG_WRITE on failure.
   */
  confirm(index: number, checkpointIndex: number): Promise<void> {
    const requested = this.#requested;
    this.#requested = {
      index: Math.max(index, requested.index),
      checkpointIndex: Math.max(checkpointIndex, requested.checkpointIndex),
    };
    const write = this.#confirming.then(() => this.#writeConfirmed(this.#requested));
    // The caller of this write gets its failure. Later writes fail on their own.
    this.#confirming = write.catch(() => undefined);
    return write;
  }

  /** Confirms every resolved entry, without changing the checkpoint index. */
  confirmResolved(): Promise<void> {
    return this.confirm(this.resolved.index, 0);
  }

  /**
   * Opens a separate store (a "generation"; see generations.ts) for the snapshot at `index`. If its
   * position is that index, it is fully loaded. Otherwise it is empty. The caller must pass it to
   * `switchTo` or `closeGeneration`. Throws INTERNAL if it is the current store and has advanced
   * since, because a load would overwrite it.
   */
  async openGeneration(index: number): Promise<Store> {
    const dir = this.#generations.dirOf(index);
    if (dir === this.#generations.currentDir && this.confirmed.index !== index) {
      const text = `cannot load the snapshot at index ${index}: the state that started from it is already at index ${this.confirmed.index}`;
      throw new SyncerError('INTERNAL', text);
    }
    await this.#generations.removeOthers(isUnsynced(dir) ? undefined : index);
    const store = await Store.open(dir, this.#clusterId, this.#kind);
    if (store.meta.position.index === index || store.isEmpty) return store;
    // Discard an interrupted load. It may come from a different file, since two etcd 3.4 snapshots
    // can have the same index.
    await store.close();
    await this.#generations.removeOthers();
    return await Store.open(dir, this.#clusterId, this.#kind);
  }

  /**
   * Closes a store from `openGeneration`. An incomplete one is deleted, because the log may need
   * the space.
   */
  async closeGeneration(store: Store): Promise<void> {
    const { index } = store.meta.position;
    const isComplete = index > 0 && !isUnsynced(this.#generations.dirOf(index));
    try {
      await store.close();
    } finally {
      if (!isComplete) await this.#generations.removeOthers();
    }
  }

  /**
   * Makes a loaded store the current one, then closes and deletes the old store. The state must
   * have no unconfirmed entries. A crash leaves one store or the other in effect. Throws
   * STATE_WRITE on failure.
   */
  async switchTo(next: Store, checkpointIndex: number): Promise<void> {
    await this.#confirming;
    if (this.#metas.length > 0)
      throw new SyncerError('INTERNAL', 'the state has unconfirmed entries');
    await next.commit({ ...next.meta, checkpointIndex }, () => undefined);
    await this.#generations.switchTo(next.meta.position.index);
    const before = this.#store;
    this.#storeRef.store = next;
    this.#current.meta = next.meta;
    this.confirmedAdvanced.notify();
    await before.close();
    await this.#generations.removeOthers();
  }

  /** Returns the disk space that `copyTo` needs. */
  async copyBytes(): Promise<number> {
    return await this.#store.copyBytes();
  }

  /**
   * Copies a consistent view of the confirmed state into an empty directory, for `adoptCopy` on
   * another instance. Returns the path of the file. Throws STATE_WRITE on failure.
   */
  async copyTo(dir: string): Promise<string> {
    return await this.#store.copyTo(dir);
  }

  /**
   * Returns the index of the last entry in the copy in `dir`. Throws STATE_DAMAGED, STATE_FORMAT,
   * SOURCE_CLUSTER_MISMATCH or STATE_WRITE.
   */
  async indexOfCopy(dir: string): Promise<number> {
    const copy = await Store.open(dir, this.#clusterId, this.#kind);
    await copy.close();
    return copy.meta.position.index;
  }

  /**
   * Replaces the state with a newer copy, which is at entry `index`. The state must have no
   * unconfirmed entries.
   */
  async adoptCopy(dir: string, index: number): Promise<void> {
    const target = this.#generations.dirOf(index);
    try {
      await this.#generations.removeOthers();
      await rename(dir, target);
    } catch (error) {
      const text = `${target}: ${errorText(error)}`;
      throw new SyncerError('STATE_WRITE', text, {}, { cause: error });
    }
    const store = await Store.open(target, this.#clusterId, this.#kind);
    try {
      await this.switchTo(store, store.meta.checkpointIndex);
    } finally {
      if (store !== this.#store) await store.close();
    }
  }

  async close(): Promise<void> {
    await this.#confirming;
    await this.#store.close();
  }

  get #store(): Store {
    return this.#storeRef.store;
  }

  #applyChange(change: TableChange, index: number): void {
    switch (change.kind) {
      case 'put': {
        const { key, record, previousLease } = change;
        this.#setKey(key, record, index);
        this.#attach(key, previousLease, record.lease, index);
        return;
      }
      case 'delete':
        this.#setKey(change.key, undefined, index);
        this.#attach(change.key, change.previousLease, 0n, index);
        return;
      case 'delete-keys': {
        const { key, attachment } = this.#overlay;
        const bytes = change.keys.reduce((sum, { length }) => sum + length + KEY_OVERHEAD_BYTES, 0);
        key.deleteKeys(change.keys, index, bytes);
        // Both tables share the list, so its bytes are counted once.
        attachment.deleteKeys(change.keys, index, 0);
        return;
      }
      case 'lease-grant':
      case 'lease-ttl':
        this.#setLease(change.id, { ttl: change.ttl, remainingTtl: 0 }, index);
        return;
      case 'lease-revoke':
        this.#setLease(change.id, undefined, index);
        return;
      case 'lease-checkpoint': {
        const before = this.getLease(change.id);
        if (before === undefined) return;
        const value = { ttl: before.ttl, remainingTtl: change.remainingTtl };
        this.#setLease(change.id, value, index);
        return;
      }
    }
  }

  #attach(key: ByteString, before: bigint, after: bigint, index: number): void {
    if (before === after) return;
    if (before !== 0n) this.#setAttachment(attachmentKey(before, key), undefined, index);
    if (after !== 0n) this.#setAttachment(attachmentKey(after, key), true, index);
  }

  #setKey(key: ByteString, record: KeyRecord | undefined, index: number): void {
    const bytes = record?.value.length ?? 0;
    this.#overlay.key.set(key, record, index, bytes);
  }

  #setLease(id: bigint, record: LeaseRecord | undefined, index: number): void {
    this.#overlay.lease.set(leaseKey(id), record, index, 0);
  }

  #setAttachment(key: ByteString, value: true | undefined, index: number): void {
    this.#overlay.attachment.set(key, value, index, 0);
  }

  async #writeConfirmed({ index, checkpointIndex }: Confirmation): Promise<void> {
    const log = this.writeAheadLog;
    if (log !== undefined && log.durableIndex < index) await log.sync();
    const count = countUpTo(this.#metas, index, meta => meta.position.index);
    const before = this.#store.meta;
    if (count === 0 && checkpointIndex <= before.checkpointIndex) return;
    const next = {
      ...(this.#metas[count - 1] ?? before),
      checkpointIndex: Math.max(checkpointIndex, before.checkpointIndex),
    };
    const { key, lease, attachment } = this.#overlay;
    const keyChanges = key.countUpTo(index);
    const leaseChanges = lease.countUpTo(index);
    const attachmentChanges = attachment.countUpTo(index);
    if (keyChanges + leaseChanges + attachmentChanges > MAX_CHANGES_PER_TURN || key.hasDeletes) {
      await this.#store.commitInTurns(
        next,
        this.#writes(keyChanges, leaseChanges, attachmentChanges),
      );
    } else {
      await this.#store.commit(next, () => {
        key.writeTo(this.#store.key, keyChanges, record => encodeKeyRecord(record, this.#scratch));
        lease.writeTo(this.#store.lease, leaseChanges, encodeLeaseRecord);
        attachment.writeTo(this.#store.attachment, attachmentChanges, () => PRESENT);
      });
    }
    this.#metas.splice(0, count);
    if (this.#metas.length === 0) this.#authBytes = 0;
    await key.drop(keyChanges);
    await lease.drop(leaseChanges);
    await attachment.drop(attachmentChanges);
    this.confirmedAdvanced.notify();
  }

  /** Yields the writes for this many of the oldest changes in each overlay table. */
  *#writes(
    keyChanges: number,
    leaseChanges: number,
    attachmentChanges: number,
  ): Generator<TableWrite> {
    const { key, lease, attachment } = this.#overlay;
    yield* key.toWrites(
      'key',
      keyChanges,
      record => encodeKeyRecord(record),
      deleted => this.#deletes(deleted),
    );
    yield* lease.toWrites('lease', leaseChanges, encodeLeaseRecord);
    yield* attachment.toWrites('attachment', attachmentChanges, () => PRESENT);
  }

  /**
   * Expands a bulk delete into writes for the keys and their lease attachments. It yields at least
   * one write per key, so that the work in each turn of the event loop stays bounded.
   */
  *#deletes(keys: readonly ByteString[]): Generator<TableWrite> {
    for (const key of keys) {
      yield { table: 'key', key, value: undefined };
      const lease = this.confirmedReader.getKeyHead(key)?.lease ?? 0n;
      if (lease !== 0n) {
        yield { table: 'attachment', key: attachmentKey(lease, key), value: undefined };
      }
    }
  }
}

/** The value of every attachment row (a lease ID plus a key): only its key matters. */
const PRESENT = Buffer.from(EMPTY_BYTES);

/**
 * When replaying entries that the destination already has, confirm them once the overlay exceeds
 * this size.
 */
export const MAX_REPLAY_BYTES = 8 * 1024 * 1024;
