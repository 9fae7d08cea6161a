import { SyncerError } from '../../base/errors/errors.ts';
import type { ByteString } from '../../base/model/bytes.ts';
import { sliceToByteString } from '../../base/model/bytes.ts';
import type { KeyHead, StateReader } from '../../base/model/changes.ts';
import { type KeyRange, successor } from '../../base/model/ranges.ts';
import { inParallel } from '../../base/util/in-parallel.ts';
import { encodeKeyValue } from '../../etcd/wire/backend-encode.ts';
import type { PictureWriter } from '../../storage/snapshot/key-snapshot-file.ts';
import { fieldsOf, type KeyWalkOptions, keyOf, keyWalk } from './key-walk.ts';

/** Maximum number of concurrent single-key reads. */
const FETCHES = 32;
/** When more than one key in this many has changed, whole pages are cheaper than single values. */
const CHANGED_SHARE = 8;
const LEAST_SEEN = 2_000;

type RowSink = Pick<PictureWriter, 'add'>;

export interface CopyOptions extends Pick<KeyWalkOptions, 'reader' | 'retry' | 'pageBytes'> {
  readonly ranges: readonly KeyRange[];
  /**
   * The local keys, at any revision. Only keys that differ from them are fetched; undefined = there
   * are none.
   */
  readonly held: Pick<StateReader, 'getKeyHead' | 'getKey'> | undefined;
  /** Called for every key of the source. */
  readonly onKey?: ((key: ByteString) => void) | undefined;
  /** Called with the number of keys copied, and their total. */
  readonly onProgress: (keys: number, total: number) => void;
  readonly signal: AbortSignal;
}

export interface Copied {
  /** IDs of the leases that the keys are attached to. */
  readonly leases: ReadonlySet<bigint>;
  /** Number of keys whose values were fetched. */
  readonly fetched: number;
  /** The fetched record with the highest mod revision. */
  readonly newest: Uint8Array | undefined;
}

/**
 * Copies all keys in the ranges into a snapshot. A revision is never reused, so a key's mod
 * revision shows whether the local copy is current. Throws SOURCE_HISTORY_DIVERGED if the local
 * copy of a key is newer than the source's.
 */
export async function copyKeys(picture: RowSink, options: CopyOptions): Promise<Copied> {
  const copy = new KeyCopy(picture, options);
  for (const range of options.ranges) await copy.run(range);
  return copy;
}

class KeyCopy implements Copied {
  readonly leases = new Set<bigint>();
  fetched = 0;
  newest: Uint8Array | undefined;
  #newestRevision = 0;
  readonly #picture: RowSink;
  readonly #options: CopyOptions;
  #seen = 0;
  #total = 0;

  constructor(picture: RowSink, options: CopyOptions) {
    this.#picture = picture;
    this.#options = options;
  }

  async run(range: KeyRange): Promise<void> {
    const { reader, retry, pageBytes, onKey, onProgress, signal } = this.#options;
    const keysOnly = (): boolean => this.#wantsKeysOnly;
    const before = this.#seen;
    const pages = keyWalk(range, { reader, retry, pageBytes, keysOnly });
    for await (const { rows, count, isKeysOnly } of pages) {
      if (onKey !== undefined) for (const row of rows) onKey(keyOf(row));
      // The first page is requested up to the end of the range, so its count covers the whole
      // range.
      if (this.#seen === before) this.#total += count;
      if (isKeysOnly) await this.#addChanged(rows);
      else await this.#addAll(rows);
      this.#seen += rows.length;
      onProgress(this.#seen, Math.max(this.#seen, this.#total));
      signal.throwIfAborted();
    }
  }

  get #wantsKeysOnly(): boolean {
    if (this.#options.held === undefined) return false;
    return this.#seen < LEAST_SEEN || this.fetched * CHANGED_SHARE < this.#seen;
  }

  async #addAll(rows: readonly Uint8Array[]): Promise<void> {
    for (const row of rows) {
      const { lease, modRevision } = fieldsOf(row);
      if (lease !== 0n) this.leases.add(lease);
      if (modRevision > this.#newestRevision) {
        this.#newestRevision = modRevision;
        this.newest = row;
      }
      await this.#picture.add(row);
    }
    this.fetched += rows.length;
  }

  /**
   * Adds rows that were read without values, and fetches the keys that differ from the local copy.
   */
  async #addChanged(rows: readonly Uint8Array[]): Promise<void> {
    const { held } = this.#options;
    const changed: ByteString[] = [];
    for (const row of rows) {
      const { modRevision, keyStart, keyEnd } = fieldsOf(row);
      const key = sliceToByteString(row, keyStart, keyEnd);
      const head = held?.getKeyHead(key);
      if (head !== undefined && head.modRevision > modRevision) throw wentBack(modRevision, head);
      const record = head?.modRevision === modRevision ? held?.getKey(key) : undefined;
      if (record === undefined) {
        changed.push(key);
        continue;
      }
      // Use the local record's lease: since 3.7, keys-only responses omit it.
      if (record.lease !== 0n) this.leases.add(record.lease);
      await this.#picture.add(encodeKeyValue({ key, ...record }));
    }
    await this.#addAll(await this.#fetch(changed));
  }

  /**
   * Fetches keys with their values. A key that was deleted in the meantime is skipped: the watch
   * reports its deletion.
   */
  async #fetch(keys: readonly ByteString[]): Promise<readonly Uint8Array[]> {
    const { reader, retry } = this.#options;
    const fetched: Uint8Array[] = [];
    await inParallel(keys, FETCHES, async key => {
      const range = { start: key, end: successor(key) };
      const { rows } = await retry('read a key', () => reader.read(range, 1, false));
      fetched.push(...rows);
    });
    return fetched;
  }
}

/** The error for a key whose mod revision went down, which happens only when a backup was restored. */
function wentBack(revision: number, held: KeyHead): SyncerError {
  const text = `the mod revision of a key at the source went back from ${held.modRevision} to ${revision}`;
  return new SyncerError('SOURCE_HISTORY_DIVERGED', text);
}
