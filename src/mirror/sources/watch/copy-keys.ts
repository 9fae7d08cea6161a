import { SyncerError } from '../../../base/errors/errors.ts';
import type { ByteString } from '../../../base/model/bytes.ts';
import { sliceToByteString } from '../../../base/model/bytes.ts';
import type { KeyHead, StateReader } from '../../../base/model/changes.ts';
import { type KeyRange, successor } from '../../../base/model/ranges.ts';
import { startTask } from '../../../base/tasks.ts';
import { inParallel } from '../../../base/util/in-parallel.ts';
import { encodeKeyValue } from '../../../etcd/wire/backend-encode.ts';
import type { KeySnapshotWriter } from '../../../storage/snapshot/key-snapshot-file.ts';
import { fieldsOf, keyOf } from '../../../watch/messages.ts';
import { type KeyWalkOptions, walkKeys } from './key-walk.ts';

/** Maximum number of concurrent single-key reads. */
const MAX_CONCURRENT_FETCHES = 32;
/** When more than one key in this many has changed, whole pages are cheaper than single values. */
const FULL_PAGE_RATIO = 8;
/** FULL_PAGE_RATIO applies only after this many keys were scanned. */
const MIN_SAMPLE_KEYS = 2_000;

/** Receives "rows": keys with their values, each an encoded KeyValue. */
type RowSink = Pick<KeySnapshotWriter, 'add'>;

export interface CopyOptions extends Pick<KeyWalkOptions, 'reader' | 'retry' | 'pageBytes'> {
  readonly ranges: readonly KeyRange[];
  /**
   * The local keys, at any revision. Only keys that differ from them are fetched; undefined = there
   * are none.
   */
  readonly localKeys: Pick<StateReader, 'getKeyHead' | 'getKey'> | undefined;
  /** Called for every key of the source. */
  readonly onKey?: ((key: ByteString) => void) | undefined;
  /** Called with the number of keys copied, and their total. */
  readonly onProgress: (keys: number, total: number) => void;
  readonly signal: AbortSignal;
}

export interface CopyResult {
  /** IDs of the leases that the keys are attached to. */
  readonly leases: ReadonlySet<bigint>;
  /** Number of keys whose values were fetched. */
  readonly fetched: number;
  /** The fetched record with the highest mod revision. */
  readonly newest: Uint8Array | undefined;
}

/**
 * Copies all of the source's keys in the ranges into a snapshot file. To save bandwidth, it lists
 * keys without values and takes a value from the local copy if the mod revisions match. If many
 * keys turn out to differ, it switches to reading whole pages.
 *
 * Throws SOURCE_HISTORY_DIVERGED if the local copy of a key is newer than the source's.
 */
export async function copyKeys(snapshot: RowSink, options: CopyOptions): Promise<CopyResult> {
  using task = startTask("reading the primary's keys", 'keys');
  const onProgress = (keys: number, total: number): void => {
    task.report(keys, total);
    options.onProgress(keys, total);
  };
  const copy = new KeyCopy(snapshot, { ...options, onProgress });
  for (const range of options.ranges) await copy.run(range);
  return copy;
}

class KeyCopy implements CopyResult {
  readonly leases = new Set<bigint>();
  fetched = 0;
  newest: Uint8Array | undefined;
  #newestRevision = 0;
  readonly #snapshot: RowSink;
  readonly #options: CopyOptions;
  #scanned = 0;
  #total = 0;

  constructor(snapshot: RowSink, options: CopyOptions) {
    this.#snapshot = snapshot;
    this.#options = options;
  }

  async run(range: KeyRange): Promise<void> {
    const { reader, retry, pageBytes, onKey, onProgress, signal } = this.#options;
    const keysOnly = (): boolean => this.#wantsKeysOnly;
    const scannedBefore = this.#scanned;
    const pages = walkKeys(range, { reader, retry, pageBytes, keysOnly });
    for await (const { rows, count, isKeysOnly } of pages) {
      if (onKey !== undefined) for (const row of rows) onKey(keyOf(row));
      // The first page is requested up to the end of the range, so its count covers the whole
      // range.
      if (this.#scanned === scannedBefore) this.#total += count;
      if (isKeysOnly) await this.#addChanged(rows);
      else await this.#addAll(rows);
      this.#scanned += rows.length;
      onProgress(this.#scanned, Math.max(this.#scanned, this.#total));
      signal.throwIfAborted();
    }
  }

  get #wantsKeysOnly(): boolean {
    if (this.#options.localKeys === undefined) return false;
    return this.#scanned < MIN_SAMPLE_KEYS || this.fetched * FULL_PAGE_RATIO < this.#scanned;
  }

  async #addAll(rows: readonly Uint8Array[]): Promise<void> {
    for (const row of rows) {
      const { lease, modRevision } = fieldsOf(row);
      if (lease !== 0n) this.leases.add(lease);
      if (modRevision > this.#newestRevision) {
        this.#newestRevision = modRevision;
        this.newest = row;
      }
      await this.#snapshot.add(row);
    }
    this.fetched += rows.length;
  }

  /**
   * Adds rows that were read without values, and fetches the keys that differ from the local copy.
   */
  async #addChanged(rows: readonly Uint8Array[]): Promise<void> {
    const { localKeys } = this.#options;
    const changed: ByteString[] = [];
    for (const row of rows) {
      const { modRevision, keyStart, keyEnd } = fieldsOf(row);
      const key = sliceToByteString(row, keyStart, keyEnd);
      const head = localKeys?.getKeyHead(key);
      if (head !== undefined && head.modRevision > modRevision)
        throw revisionWentBackError(modRevision, head);
      const record = head?.modRevision === modRevision ? localKeys?.getKey(key) : undefined;
      if (record === undefined) {
        changed.push(key);
        continue;
      }
      // Use the local record's lease: since 3.7, keys-only responses omit it.
      if (record.lease !== 0n) this.leases.add(record.lease);
      await this.#snapshot.add(encodeKeyValue({ key, ...record }));
    }
    await this.#addAll(await this.#fetch(changed));
  }

  /**
   * Fetches keys with their values. If a compaction has moved the reader to a newer revision, a key
   * may be gone by now. It is skipped, since the watch reports its deletion.
   */
  async #fetch(keys: readonly ByteString[]): Promise<readonly Uint8Array[]> {
    const { reader, retry } = this.#options;
    const fetched: Uint8Array[] = [];
    await inParallel(keys, MAX_CONCURRENT_FETCHES, async key => {
      const range = { start: key, end: successor(key) };
      const { rows } = await retry('read a key', () => reader.read(range, 1, false));
      fetched.push(...rows);
    });
    return fetched;
  }
}

/** The error for a key whose mod revision went down, which happens only when a backup was restored. */
function revisionWentBackError(revision: number, local: KeyHead): SyncerError {
  const text = `the mod revision of a key at the primary went back from ${local.modRevision} to ${revision}`;
  return new SyncerError('SOURCE_HISTORY_DIVERGED', text);
}
