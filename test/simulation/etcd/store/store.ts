import { etcdError } from '../errors.ts';
import type { KeyValue } from '../wire/kv.ts';

/** A row of the `key` bucket. */
export interface StoredRow {
  readonly revision: number;
  /** Counts the earlier rows of its revision. */
  readonly sub: number;
  readonly isTombstone: boolean;
  /** A tombstone has only the key. */
  readonly kv: KeyValue;
}

export interface Row extends StoredRow {
  /** The row before this one in the bucket. */
  readonly earlier: Row | undefined;
  /** The row of the same key that this one replaces. */
  readonly replaced: Row | undefined;
}

/** An empty `rangeEnd` selects one key, and FROM_KEY all from that key on. */
export interface KeyRange {
  readonly key: string;
  readonly rangeEnd: string;
}

export const FROM_KEY = '\0';
export const ALL_KEYS: KeyRange = { key: '\0', rangeEnd: FROM_KEY };
export const NO_KEY_VALUE: KeyValue = {
  key: '',
  createRevision: 0,
  modRevision: 0,
  version: 0,
  value: '',
  lease: 0n,
};

export function contains({ key, rangeEnd }: KeyRange, candidate: string): boolean {
  if (rangeEnd === '') return candidate === key;
  return candidate >= key && (rangeEnd === FROM_KEY || candidate < rangeEnd);
}

/** mvcc.store. It is immutable: a change returns a new store, which shares the rows of the old one. */
export class Store {
  static readonly EMPTY = new Store(1, -1, [], undefined);

  readonly revision: number;
  /** -1 before the first compaction. */
  readonly compacted: number;
  /** The newest row of each key, ordered by key. */
  readonly #index: readonly Row[];
  readonly #last: Row | undefined;

  private constructor(
    revision: number,
    compacted: number,
    index: readonly Row[],
    last: Row | undefined,
  ) {
    this.revision = revision;
    this.compacted = compacted;
    this.#index = index;
    this.#last = last;
  }

  /** store.restore, which also finishes a compaction that was only scheduled. */
  static of(rows: readonly StoredRow[], compacted: number, scheduled = compacted): Store {
    const store = new Store(Math.max(1, scheduled), compacted, [], undefined).append(rows);
    return scheduled > compacted ? store.compact(scheduled) : store;
  }

  append(rows: readonly StoredRow[]): Store {
    if (rows.length === 0) return this;
    const index = this.#index.slice();
    let last = this.#last;
    for (const { revision, sub, isTombstone, kv } of rows) {
      const position = positionOf(index, kv.key);
      const replaced = index[position]?.kv.key === kv.key ? index[position] : undefined;
      last = { revision, sub, isTombstone, kv, earlier: last, replaced };
      if (replaced === undefined) index.splice(position, 0, last);
      else index[position] = last;
    }
    return new Store(Math.max(this.revision, last?.revision ?? 0), this.compacted, index, last);
  }

  get(key: string, revision = this.revision): KeyValue | undefined {
    return this.range({ key, rangeEnd: '' }, revision)[0];
  }

  /** Returns the keys that exist at a revision, which must not be compacted. */
  range(range: KeyRange, revision = this.revision): KeyValue[] {
    const found: KeyValue[] = [];
    for (let i = positionOf(this.#index, range.key); ; i += 1) {
      const newest = this.#index[i];
      if (newest === undefined || !contains(range, newest.kv.key)) return found;
      const row = rowAt(newest, revision);
      if (row !== undefined && !row.isTombstone) found.push(row.kv);
    }
  }

  keysOf(lease: bigint): string[] {
    return this.#index.filter(({ kv }) => kv.lease === lease).map(({ kv }) => kv.key);
  }

  /** Returns the rows after a revision, oldest first. */
  rowsAfter(revision: number): Row[] {
    const rows: Row[] = [];
    for (let row = this.#last; row !== undefined && row.revision > revision; row = row.earlier)
      rows.push(row);
    return rows.reverse();
  }

  /** Returns the rows up to a revision that a compaction there keeps: keyIndex.compact. */
  keptAt(revision: number): Set<Row> {
    const rows = this.#index.flatMap(newest => rowAt(newest, revision) ?? []);
    return new Set(rows.filter(row => !row.isTombstone || row.revision === revision));
  }

  compact(revision: number): Store {
    if (revision <= this.compacted) throw etcdError('compacted');
    if (revision > this.revision) throw etcdError('futureRevision');
    const kept = [...this.keptAt(revision)].sort(
      (a, b) => a.revision - b.revision || a.sub - b.sub,
    );
    return Store.of([...kept, ...this.rowsAfter(revision)], revision);
  }

  /** `etcdutl snapshot restore --bump-revision --mark-compacted`, which adds a row without a key. */
  bump(amount: number): Store {
    const revision = (this.#last?.revision ?? 0) + amount;
    const marker = { revision, sub: 0, isTombstone: false, kv: NO_KEY_VALUE };
    return this.append([marker]).compact(revision);
  }
}

function rowAt(newest: Row, revision: number): Row | undefined {
  let row: Row | undefined = newest;
  while (row !== undefined && row.revision > revision) row = row.replaced;
  return row;
}

/** Returns the position of the first row whose key is not less than `key`. */
function positionOf(index: readonly Row[], key: string): number {
  let [low, high] = [0, index.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((index[middle] as Row).kv.key < key) low = middle + 1;
    else high = middle;
  }
  return low;
}
