import { createRequire } from 'node:module';
import type { ByteString } from '../../base/model/bytes.ts';
import { isAmong } from '../../base/model/live-keys.ts';
import { yieldTurn } from '../../base/util/yield-turn.ts';
import type { OrderedTable } from './ordered-table.ts';
import type { TableName, TableWrite } from './redo.ts';

// The package is CommonJS with its class as `exports.default`, which importers unwrap differently.
const { default: BTree } = createRequire(import.meta.url)(
  'sorted-btree',
) as typeof import('sorted-btree');

/** A change that the table below does not have yet. */
interface Cell<Value> {
  /** Several = very many keys that were deleted at once, ascending. */
  readonly key: ByteString | readonly ByteString[];
  /** undefined = removed. */
  readonly value: Value | undefined;
  /** Index of the entry that made it. */
  readonly index: number;
  readonly bytes: number;
  /** The next change of the key. */
  next: Cell<Value> | undefined;
}

/** Changes that are dropped in one turn of the event loop. */
const MOST_IN_A_TURN = 20_000;

/** The reads that the overlay needs from the table below it. */
export interface BaseTable<Value, Head = Value> {
  get(key: ByteString): Value | undefined;
  /** A part of the value, if that is cheaper. */
  head(key: ByteString): Head | undefined;
  scan(start: ByteString, end: ByteString | undefined): Iterable<readonly [ByteString, Value]>;
}

const compare = (a: string, b: string): number => (a < b ? -1 : a > b ? 1 : 0);

/**
 * Changes in memory over a table on disk, read as one ordered table. Nearly all reads are of single keys, so
 * the order of the keys is found out only when a range is asked for.
 */
export class OverlayTable<Value extends Head & NonNullable<unknown>, Head = Value>
  implements BaseTable<Value, Head>
{
  readonly #base: BaseTable<Value, Head>;
  readonly #keyOf: (row: ByteString) => ByteString;
  /** The last change of each key; it is newer than any delete of the key in `#deletes`. */
  readonly #cells = new Map<ByteString, Cell<Value>>();
  /** Keys that were deleted at once, oldest first: in the table below they do not count. */
  readonly #deletes: (readonly ByteString[])[] = [];
  /** All changes that the table below does not have yet, oldest first. */
  readonly #pending: Cell<Value>[] = [];
  /** Keys in order: those of all cells but the ones in `#unordered`. */
  readonly #ordered = new BTree<ByteString, undefined>(undefined, compare);
  /** Keys that came since the last scan; some may be gone again. */
  #unordered: ByteString[] = [];
  #bytes = 0;

  /** @param keyOf maps a row's key to the key by which `deleteKeys` names it; the row's own key unless given */
  constructor(base: BaseTable<Value, Head>, keyOf = (row: ByteString): ByteString => row) {
    this.#base = base;
    this.#keyOf = keyOf;
  }

  /** Bytes of the pending changes, including those that later ones have replaced. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Deletes of very many keys are pending. */
  get hasDeletes(): boolean {
    return this.#deletes.length > 0;
  }

  get(key: ByteString): Value | undefined {
    const cell = this.#cells.get(key);
    if (cell !== undefined) return cell.value;
    return this.#isDeleted(key) ? undefined : this.#base.get(key);
  }

  head(key: ByteString): Head | undefined {
    const cell = this.#cells.get(key);
    if (cell !== undefined) return cell.value;
    return this.#isDeleted(key) ? undefined : this.#base.head(key);
  }

  /** `bytes` is the size of the value, for the bound on memory. */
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
   * Removes very many keys at once: only their list is stored, and a lookup goes through it by binary search.
   *
   * @param keys ascending. `bytes` is their size in memory
   */
  deleteKeys(keys: readonly ByteString[], index: number, bytes: number): void {
    const cell: Cell<Value> = { key: keys, value: undefined, index, bytes, next: undefined };
    for (const [row, before] of this.#cells) {
      if (!isAmong(keys, this.#keyOf(row))) continue;
      before.next = cell;
      this.#forget(row);
    }
    this.#deletes.push(keys);
    this.#bytes += bytes;
    this.#pending.push(cell);
  }

  /** How many pending changes are of entries up to `index`. */
  countUpTo(index: number): number {
    return countUpTo(this.#pending, index, cell => cell.index);
  }

  /** Writes what the first `count` pending changes leave behind to the table below. None may be of very many keys. */
  writeTo(table: OrderedTable, count: number, encode: (value: Value) => Buffer): void {
    const last = this.#pending[count - 1];
    for (let at = 0; at < count; at += 1) {
      const cell = this.#pending[at] as Cell<Value>;
      if (isReplaced(cell, last)) continue;
      const { key, value } = cell;
      if (value === undefined) table.remove(key as ByteString);
      else table.put(key as ByteString, encode(value));
    }
  }

  /**
   * Yields the writes of `writeTo` one by one, for when they are very many.
   *
   * @param deletes gives the writes for keys that were deleted at once; none where another table sees to them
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
      if (isReplaced(cell, last)) continue;
      const { key, value } = cell;
      if (typeof key === 'string') {
        yield { table, key, value: value === undefined ? undefined : encode(value) };
      } else yield* deletes(key);
    }
  }

  /** Drops the first `count` pending changes, which the table below has now; what was changed again since stays so. */
  async drop(count: number): Promise<void> {
    let dropped = 0;
    for (const cell of this.#pending.splice(0, count)) {
      const { key } = cell;
      this.#bytes -= cell.bytes;
      if (typeof key !== 'string') this.#deletes.shift();
      else if (this.#cells.get(key) === cell) this.#forget(key);
      dropped += 1;
      if (dropped % MOST_IN_A_TURN === 0) await yieldTurn();
    }
  }

  /** Values in [start, end) ascending. The table must not change while it is iterated. */
  *scan(start: ByteString, end: ByteString | undefined): Generator<readonly [ByteString, Value]> {
    this.#order();
    const keys = this.#ordered.keys(start);
    let key = nextIn(keys, end);
    for (const below of this.#base.scan(start, end)) {
      while (key !== undefined && key < below[0]) {
        yield* this.#held(key);
        key = nextIn(keys, end);
      }
      if (key !== undefined && key === below[0]) {
        yield* this.#held(key);
        key = nextIn(keys, end);
      } else if (!this.#isDeleted(below[0])) yield below;
    }
    for (; key !== undefined; key = nextIn(keys, end)) yield* this.#held(key);
  }

  *#held(key: ByteString): Generator<readonly [ByteString, Value]> {
    const value = this.#cells.get(key)?.value;
    if (value !== undefined) yield [key, value];
  }

  /** Returns true when a row that has no cell was removed by `deleteKeys`. */
  #isDeleted(row: ByteString): boolean {
    return this.#deletes.length > 0 && this.#deletes.some(keys => isAmong(keys, this.#keyOf(row)));
  }

  #forget(key: ByteString): void {
    this.#cells.delete(key);
    if (this.#ordered.size > 0) this.#ordered.delete(key);
  }

  /** Notes the key of an existing cell. */
  #addKey(key: ByteString): void {
    this.#unordered.push(key);
    // Without scans nothing else removes the keys whose changes were dropped.
    if (this.#unordered.length > 2 * this.#cells.size + MIN_UNORDERED) {
      const live = new Set(this.#unordered.filter(held => this.#cells.has(held)));
      this.#unordered = [...live];
    }
  }

  #order(): void {
    for (const key of this.#unordered) if (this.#cells.has(key)) this.#ordered.set(key, undefined);
    this.#unordered = [];
  }
}

/** Map nodes and objects around a cell, roughly. */
const CELL_BYTES = 160;
/** Keys that wait to be ordered before it pays to look which of them are still there. */
const MIN_UNORDERED = 1_024;

/** The last of several changes of a key counts. */
function isReplaced({ next }: Cell<unknown>, last: Cell<unknown> | undefined): boolean {
  return next !== undefined && last !== undefined && next.index <= last.index;
}

/** How many items at the head of a queue, which is in the order of their entries, are of entries up to `index`. */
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
