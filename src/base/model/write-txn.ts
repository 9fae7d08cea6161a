import type { ByteString } from './bytes.ts';
import type { Change, KeyHead, KeyRecord, StateReader } from './changes.ts';
import { attachedLease, includesSorted, MANY_KEYS } from './live-keys.ts';
import { successor } from './ranges.ts';

/**
 * The state of a key after a transaction has written to it. `attached` is the ID of its lease, or
 * 0n for none.
 */
interface KeyWrite {
  /** Undefined if the key was deleted. */
  readonly record: KeyRecord | undefined;
  readonly attached: bigint;
}

const DELETED: KeyWrite = { record: undefined, attached: 0n };

/** Returns a key's record after a put (mvcc storeTxnWrite put). */
export function putRecord(
  before: KeyHead | undefined,
  revision: number,
  lease: bigint,
  value: Uint8Array,
): KeyRecord {
  return {
    createRevision: before?.createRevision ?? revision,
    modRevision: revision,
    version: (before?.version ?? 0) + 1,
    lease,
    value,
  };
}

/**
 * Models one write transaction of etcd's mvcc store (storeTxnWrite, all versions). It creates at
 * most one revision, and its reads see its own writes.
 */
export class WriteTxn {
  /** The state before the transaction. */
  readonly state: StateReader;
  readonly #revision: number;
  readonly #changes: Change[] = [];
  readonly #written = new Map<ByteString, KeyWrite>();
  /** The key lists of bulk deletes. Writes in `#written` are newer and take precedence. */
  readonly #bulkDeletes: (readonly ByteString[])[] = [];

  /** @param revision the revision that the transaction creates; defaults to the next one */
  constructor(state: StateReader, revision = state.revision + 1) {
    this.state = state;
    this.#revision = revision;
  }

  get(key: ByteString): KeyRecord | undefined {
    const written = this.#lastWrite(key);
    return written === undefined ? this.state.getKey(key) : written.record;
  }

  /** @param revision the revision stored in the key's record; defaults to the transaction's */
  put(key: ByteString, value: Uint8Array, lease: bigint, revision = this.#revision): void {
    const before = this.#head(key);
    const previousLease = this.#attached(key, before);
    const record = putRecord(before, revision, lease, value);
    this.#changes.push({ kind: 'put', key, record, previousLease });
    this.#written.set(key, { record, attached: lease });
  }

  /** Deletes every live key in the range, in byte order. */
  deleteRange(start: ByteString, end: ByteString | undefined): void {
    if (end === successor(start)) this.#delete(start);
    else this.#deleteAll(this.#liveKeysIn(start, end));
  }

  /**
   * Deletes the live keys attached to a lease, in byte order. Must be the transaction's first
   * write.
   */
  deleteLeased(id: bigint): void {
    this.#deleteAll(this.state.liveKeysOf(id), id);
  }

  #deleteAll(keys: readonly ByteString[], previousLease?: bigint): void {
    if (keys.length < MANY_KEYS) {
      for (const key of keys) this.#delete(key);
      return;
    }
    const leaseField = previousLease === undefined ? {} : { previousLease };
    this.#changes.push({ kind: 'delete-keys', keys, ...leaseField });
    this.#bulkDeletes.push(keys);
    for (const key of this.#written.keys())
      if (includesSorted(keys, key)) this.#written.delete(key);
  }

  #delete(key: ByteString): void {
    const before = this.#head(key);
    if (before === undefined) return;
    this.#changes.push({ kind: 'delete', key, previousLease: this.#attached(key, before) });
    this.#written.set(key, DELETED);
  }

  /** Returns the changes in execution order, followed by the new revision if anything changed. */
  finish(): Change[] {
    if (this.#changes.length > 0)
      this.#changes.push({ kind: 'revision', revision: this.#revision });
    return this.#changes;
  }

  /** Returns the transaction's last write to the key, or undefined if there is none. */
  #lastWrite(key: ByteString): KeyWrite | undefined {
    const written = this.#written.get(key);
    if (written !== undefined || this.#bulkDeletes.length === 0) return written;
    return this.#bulkDeletes.some(keys => includesSorted(keys, key)) ? DELETED : undefined;
  }

  #head(key: ByteString): KeyHead | undefined {
    const written = this.#lastWrite(key);
    return written === undefined ? this.state.getKeyHead(key) : written.record;
  }

  #attached(key: ByteString, before: KeyHead | undefined): bigint {
    return this.#lastWrite(key)?.attached ?? attachedLease(this.state, key, before);
  }

  #liveKeysIn(start: ByteString, end: ByteString | undefined): readonly ByteString[] {
    const before = this.state.liveKeys(start, end);
    if (this.#changes.length === 0) return before;
    const live = before.filter(key => this.#lastWrite(key) === undefined);
    let addedCount = 0;
    for (const [key, { record }] of this.#written) {
      if (record === undefined || key < start || (end !== undefined && key >= end)) continue;
      live.push(key);
      addedCount += 1;
    }
    if (addedCount > 0) live.sort();
    return live;
  }
}
