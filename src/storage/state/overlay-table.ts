import { createRequire } from 'node:module';
import type { ByteString } from '../../base/model/bytes.ts';
import { includesSorted } from '../../base/model/live-keys.ts';
import { yieldTurn } from '../../base/util/yield-turn.ts';
import type { OrderedTable } from './ordered-table.ts';
import type { TableName, TableWrite } from './redo.ts';

// The package is CommonJS with its class as `exports.default`, which importers unwrap differently.
const { default: BTree } = createRequire(import.meta.url)(
  'sorted-btree',
) as typeof import('sorted-btree');

/**
 * A "cell" is one change that has not been written to the underlying table yet: a put or delete of one
 * key, or a bulk delete of many.
 */
interface Cell<Value> {
  /** An array is a bulk delete, with its keys in ascending order. */
  readonly key: ByteString | readonly ByteString[];
  /** undefined for a delete. */
  readonly value: Value | undefined;
  /** The index of the entry that made the change. */
  readonly index: number;
  readonly bytes: number;
  /** The next change to the same key. */
  next: Cell<Value> | undefined;
}

/** The maximum number of changes to drop in one turn of the event loop. */
const MAX_CHANGES_PER_TURN = 20_000;

/** The reads that the overlay needs from its underlying table. */
export interface UnderlyingTable<Value, Head = Value> {
  get(key: ByteString): Value | undefined;
  /**
   * Returns the metadata of a row, where that is cheaper than reading all of it. For an etcd key,
   * this "head" is everything except its value.
   */
  head(key: ByteString): Head | undefined;
  scan(start: ByteString, end: ByteString | undefined): Iterable<readonly [ByteString, Value]>;
}

const compare = (a: string, b: string): number => (a < b ? -1 : a > b ? 1 : 0);

/**
 * Layers in-memory changes over a table on disk, and reads both as one ordered table. The changes
 * are those of source entries that the destination has not confirmed yet; they are written to the
 * underlying table once it has. Nearly all reads are point lookups, so the keys are sorted lazily,
 * on the first range scan.
 */
export class OverlayTable<Value extends Head & NonNullable<unknown>, Head = Value>
  implements UnderlyingTable<Value, Head>
{
  readonly #underlying: UnderlyingTable<Value, Head>;
  readonly #keyOf: (rowKey: ByteString) => ByteString;
  /** The latest change to each key. It is newer than any delete of that key in `#deletes`. */
  readonly #cells = new Map<ByteString, Cell<Value>>();
  /** Bulk deletes, oldest first. They hide their keys in the underlying table. */
  readonly #deletes: (readonly ByteString[])[] = [];
  /** All changes that the underlying table does not have yet, oldest first. */
  readonly #pending: Cell<Value>[] = [];
  /** The sorted keys of all cells, except those still in `#unordered`. */
  readonly #ordered = new BTree<ByteString, undefined>(undefined, compare);
  /**
   * Keys added since the last scan. Some may have been dropped again. undefined if there has been no
   * scan for so long that the next one may as well sort all cells.
   */
  #unordered: ByteString[] | undefined;
  #bytes = 0;

  /**
   * @param keyOf extracts the etcd key from a row key, because `deleteKeys` is given etcd keys.
   *   Only the table of lease attachments needs it: its row keys are a lease ID plus an etcd key.
   */
  constructor(
    underlying: UnderlyingTable<Value, Head>,
    keyOf = (rowKey: ByteString): ByteString => rowKey,
  ) {
    this.#underlying = underlying;
    this.#keyOf = keyOf;
  }

  /** The bytes of all pending changes, including superseded ones. */
  get bytes(): number {
    return this.#bytes;
  }

  /** True if at least a twentieth of the pending changes are superseded by later ones. */
  get hasManyRewrites(): boolean {
    return this.#cells.size < 0.95 * this.#pending.length;
  }

  /** True if a bulk delete is pending. */
  get hasDeletes(): boolean {
    return this.#deletes.length > 0;
  }

  get(key: ByteString): Value | undefined {
    const cell = this.#cells.get(key);
    if (cell !== undefined) return cell.value;
    return this.#isDeleted(key) ? undefined : this.#underlying.get(key);
  }

  head(key: ByteString): Head | undefined {
    const cell = this.#cells.get(key);
    if (cell !== undefined) return cell.value;
    return this.#isDeleted(key) ? undefined : this.#underlying.head(key);
  }

  /** @param bytes the size of the value, for memory accounting */
  set(key: ByteString, value: Value | undefined, index: number, bytes: number): void {
    const cost = bytes + key.length + CELL_BYTES;
    const cell: Cell<Value> = { key, value, index, bytes: cost, next: undefined };
    const before = this.#cells.get(key);
    this.#cells.set(key, cell);
    if (before === undefined) this.#addKey(key);
    else before.next = cell;
    this.#bytes += cost;
    this.#pending.push(cell);
  }

  /**
   * Deletes many keys at once. Only the list is stored, and lookups search it by bisection.
   *
   * @param keys in ascending order
   * @param bytes the size of the list in memory
   */
  deleteKeys(keys: readonly ByteString[], index: number, bytes: number): void {
    const cell: Cell<Value> = { key: keys, value: undefined, index, bytes, next: undefined };
    for (const [rowKey, before] of this.#cells) {
      if (!includesSorted(keys, this.#keyOf(rowKey))) continue;
      before.next = cell;
      this.#removeCell(rowKey);
    }
    this.#deletes.push(keys);
    this.#bytes += bytes;
    this.#pending.push(cell);
  }

  /** Counts the pending changes made by entries up to `index`. */
  countUpTo(index: number): number {
    return countUpTo(this.#pending, index, cell => cell.index);
  }

  /**
   * Writes the net effect of the first `count` pending changes to the underlying table. None of
   * them may be a bulk delete.
   */
  writeTo(table: OrderedTable, count: number, encode: (value: Value) => Buffer): void {
    const last = this.#pending[count - 1];
    for (let at = 0; at < count; at += 1) {
      const cell = this.#pending[at] as Cell<Value>;
      if (isSuperseded(cell, last)) continue;
      const { key, value } = cell;
      if (value === undefined) table.remove(key as ByteString);
      else table.put(key as ByteString, encode(value));
    }
  }

  /**
   * Yields the writes of `writeTo` one at a time, for when there are too many for one transaction.
   *
   * @param deletes returns the writes for a bulk delete. Only the key table passes it, and its
   *   writes also remove the deleted keys' rows from the table of lease attachments.
   */
  *toWrites(
    table: TableName,
    count: number,
    encode: (value: Value) => Buffer,
    deletes: (keys: readonly ByteString[]) => Iterable<TableWrite> = () => [],
  ): Generator<TableWrite> {
    const last = this.#pending[count - 1];
    for (let at = 0; at < count; at += 1) {
      const cell = this.#pending[at] as Cell<Value>;
      if (isSuperseded(cell, last)) continue;
      const { key, value } = cell;
      if (typeof key === 'string') {
        yield { table, key, value: value === undefined ? undefined : encode(value) };
      } else yield* deletes(key);
    }
  }

  /**
   * Drops the first `count` pending changes once the underlying table has them. Later changes to
   * the same keys are kept.
   */
  async drop(count: number): Promise<void> {
    let dropped = 0;
    for (const cell of this.#pending.splice(0, count)) {
      const { key } = cell;
      this.#bytes -= cell.bytes;
      if (typeof key !== 'string') this.#deletes.shift();
      else if (cell.next === undefined) this.#removeCell(key);
      dropped += 1;
      if (dropped % MAX_CHANGES_PER_TURN === 0) await yieldTurn();
    }
  }

  /**
   * Yields the values in [start, end) in ascending order. The table must not change during the
   * iteration.
   */
  *scan(start: ByteString, end: ByteString | undefined): Generator<readonly [ByteString, Value]> {
    this.#sortKeys();
    const keys = this.#ordered.keys(start);
    let key = nextIn(keys, end);
    for (const baseRow of this.#underlying.scan(start, end)) {
      while (key !== undefined && key < baseRow[0]) {
        yield* this.#overlayRow(key);
        key = nextIn(keys, end);
      }
      if (key !== undefined && key === baseRow[0]) {
        yield* this.#overlayRow(key);
        key = nextIn(keys, end);
      } else if (!this.#isDeleted(baseRow[0])) yield baseRow;
    }
    for (; key !== undefined; key = nextIn(keys, end)) yield* this.#overlayRow(key);
  }

  *#overlayRow(key: ByteString): Generator<readonly [ByteString, Value]> {
    const value = this.#cells.get(key)?.value;
    if (value !== undefined) yield [key, value];
  }

  /** Returns true if a row without a cell was removed by `deleteKeys`. */
  #isDeleted(key: ByteString): boolean {
    return (
      this.#deletes.length > 0 && this.#deletes.some(keys => includesSorted(keys, this.#keyOf(key)))
    );
  }

  #removeCell(key: ByteString): void {
    this.#cells.delete(key);
    if (this.#ordered.size > 0) this.#ordered.delete(key);
  }

  /** Queues the key of a new cell for sorting. */
  #addKey(key: ByteString): void {
    if (this.#unordered === undefined) return;
    this.#unordered.push(key);
    // Without scans, nothing else would remove the keys of dropped changes.
    if (this.#unordered.length > 2 * this.#cells.size + MIN_UNORDERED) this.#unordered = undefined;
  }

  #sortKeys(): void {
    for (const key of this.#unordered ?? this.#cells.keys()) {
      if (this.#cells.has(key)) this.#ordered.set(key, undefined);
    }
    this.#unordered = [];
  }
}

/** The approximate memory overhead of a cell, for its map nodes and objects. */
const CELL_BYTES = 160;
/** Discarding `#unordered` is not worthwhile below this many keys. */
const MIN_UNORDERED = 1_024;

/**
 * Returns true if a later change to the same key, up to the entry of `last`, supersedes this one.
 */
function isSuperseded({ next }: Cell<unknown>, last: Cell<unknown> | undefined): boolean {
  return next !== undefined && last !== undefined && next.index <= last.index;
}

/**
 * Counts the items at the front of a queue that belong to entries up to `index`. The queue must be
 * sorted by index.
 */
export function countUpTo<T>(
  queue: readonly T[],
  index: number,
  indexOf: (item: T) => number,
): number {
  let low = 0;
  let high = queue.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (indexOf(queue[middle] as T) <= index) low = middle + 1;
    else high = middle;
  }
  return low;
}

function nextIn(keys: Iterator<ByteString>, end: ByteString | undefined): ByteString | undefined {
  const { done, value } = keys.next();
  return done === true || (end !== undefined && value >= end) ? undefined : value;
}
