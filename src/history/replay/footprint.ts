import { SyncerError } from '../../base/errors/errors.ts';
import type { ByteString } from '../../base/model/bytes.ts';
import type { Position } from '../../base/model/position.ts';
import { isSingleKey, type KeyRange, requestRange } from '../../base/model/ranges.ts';
import { startTask } from '../../base/tasks.ts';
import { WireError } from '../../etcd/wire/cursor.ts';
import type { KindWith } from '../../etcd/wire/request-traits.ts';
import type { Compare, Entry, Request, RequestOp, TxnRequest } from '../../etcd/wire/types.ts';
import { bothBranches, walkTxn } from '../../etcd/wire/walk-txn.ts';
import { KeySet } from '../../storage/snapshot/key-set.ts';
import type { SnapshotFile } from '../../storage/snapshot/snapshot-file.ts';
import { payloadOf } from '../request.ts';
import { ALWAYS, includes, type Selection, selectsWrite } from '../selection.ts';
import type { Base } from '../store/layout.ts';
import type { ReplayInput } from './timeline.ts';

/** The kinds of request that can be replayed without any key of the base. */
type NeedsNoKeys =
  | Exclude<KindWith<'admin' | 'query' | 'local'>, KindWith<'revises'>>
  | 'range'
  | 'compaction'
  | 'lease-grant'
  | 'lease-checkpoint'
  | 'alarm'
  | 'none';

/** Reading a log twice costs more than loading all keys once it is this many times the base. */
const MAX_LOG_RATIO = 4;
const MAX_BYTES = 48 * 1024 * 1024;
/** Approximate memory use. A range also holds its two keys. */
const BYTES = { key: 24, lease: 64, range: 160 };

/** What the caller of a replay reads from its state. */
export interface Interest {
  /** The previous records of these writes. */
  readonly selection?: Selection;
  readonly keys?: Iterable<ByteString>;
  /** The replay may end after this entry. */
  readonly lastIndex?: number | undefined;
}

/**
 * The keys on which a replay depends. Any entry can affect a later one, if only through the
 * revision, so this has all that `src/apply` may read for any entry, in either branch. It may have
 * more, which costs only time.
 */
export class Footprint {
  readonly #keys = new KeySet();
  readonly #leases = new Set<bigint>();
  /** The highest end for each start. */
  readonly #ends = new Map<ByteString, KeyRange['end']>();
  /** By start. Each has the highest end so far, so the last that starts before a key decides. */
  readonly #ranges: KeyRange[] = [];
  #bytes = 0;
  #last: Position = { index: 0, term: 0 };

  /** Returns undefined if the replay should load all keys. */
  static async read(
    input: ReplayInput,
    base: Base,
    { selection, keys = [], lastIndex = Number.POSITIVE_INFINITY }: Interest,
    signal: AbortSignal,
  ): Promise<Footprint | undefined> {
    const { snapshot } = input;
    if (snapshot === undefined) return undefined;
    const footprint = new Footprint();
    for (const key of keys) footprint.#addKey(key);
    const maxLogBytes = MAX_LOG_RATIO * snapshot.meta.bytes;
    const fits =
      (selection === undefined || (await footprint.#addRows(snapshot, base, selection, signal))) &&
      (await footprint.#addLog(input, base, lastIndex, maxLogBytes, signal));
    if (!fits) return undefined;
    footprint.#sortRanges();
    return footprint;
  }

  /** False for an entry that a running process has added or replaced since the log was read. */
  covers({ index, term }: Entry): boolean {
    return index <= this.#last.index && term <= this.#last.term;
  }

  /** True if the state needs this row. Rows must be offered oldest first. */
  admit(key: ByteString, lease: bigint): boolean {
    // A later row may detach the key from the lease, so that row is needed too.
    if (lease !== 0n && this.#leases.has(lease)) this.#keys.add(key);
    return this.#keys.has(key) || this.#isInRange(key);
  }

  /** A snapshot's rows are results, which depend on no key. So only the selected ones count. */
  async #addRows(
    snapshot: SnapshotFile,
    base: Base,
    selection: Selection,
    signal: AbortSignal,
  ): Promise<boolean> {
    const { revisions = ALWAYS } = selection;
    for await (const rows of snapshot.rows('descending', 'finding the selected writes')) {
      signal.throwIfAborted();
      for (const row of rows) {
        if (row.revision <= base.revision || row.revision < revisions.from) return true;
        if (includes(revisions, row.revision) && selectsWrite(selection, row))
          this.#addKey(row.key);
      }
      if (this.#bytes > MAX_BYTES) return false;
    }
    return true;
  }

  async #addLog(
    input: ReplayInput,
    base: Base,
    lastIndex: number,
    maxLogBytes: number,
    signal: AbortSignal,
  ): Promise<boolean> {
    const total = Math.min(lastIndex, input.lastIndex) - base.index;
    using task = startTask('finding the keys to load', 'entries', total);
    let logBytes = 0;
    try {
      for await (const entries of input.entries()) {
        signal.throwIfAborted();
        for (const entry of entries) {
          if (entry.index > lastIndex) return true;
          const payload = payloadOf(entry);
          if (payload?.kind === 'v3') this.#addRequest(payload.request);
          logBytes += entry.data.length;
          this.#last = entry;
        }
        if (logBytes > maxLogBytes || this.#bytes > MAX_BYTES) return false;
        task.advance(entries.length);
      }
      return true;
    } catch (error) {
      // The replay reports the damage if it gets that far, after the entries before it.
      if (!signal.aborted && (error instanceof SyncerError || error instanceof WireError))
        return false;
      throw error;
    }
  }

  #addRequest(request: Request | RequestOp): void {
    if (request.kind === 'put') {
      this.#addKey(request.key);
      // With auth, a put needs access to all keys of its lease.
      this.#addLease(request.lease);
    } else if (request.kind === 'delete-range') this.#addRange(request);
    else if (request.kind === 'lease-revoke') this.#addLease(request.id);
    else if (request.kind === 'txn') {
      const enter = (txn: TxnRequest): readonly RequestOp[] => {
        for (const compare of txn.compare) this.#addRange(compare);
        return bothBranches(txn);
      };
      walkTxn(request, enter, op => this.#addRequest(op));
    } else request.kind satisfies NeedsNoKeys;
  }

  #addKey(key: ByteString): void {
    if (this.#keys.add(key) === 'added') this.#bytes += BYTES.key;
  }

  #addLease(id: bigint): void {
    if (id === 0n || this.#leases.has(id)) return;
    this.#leases.add(id);
    this.#bytes += BYTES.lease;
  }

  #addRange({ key, rangeEnd }: Pick<Compare, 'key' | 'rangeEnd'>): void {
    this.#addKey(key);
    const range = isSingleKey(rangeEnd) ? undefined : requestRange(key, rangeEnd);
    if (range === undefined) return;
    const isNew = !this.#ends.has(key);
    if (isNew) this.#bytes += BYTES.range + key.length + rangeEnd.length;
    this.#ends.set(key, isNew ? range.end : higherEnd(range.end, this.#ends.get(key)));
  }

  #sortRanges(): void {
    let end: KeyRange['end'] = '' as ByteString;
    for (const start of [...this.#ends.keys()].sort()) {
      end = higherEnd(end, this.#ends.get(start));
      this.#ranges.push({ start, end });
    }
  }

  #isInRange(key: ByteString): boolean {
    let found: KeyRange | undefined;
    for (let low = 0, high = this.#ranges.length; low < high;) {
      const middle = (low + high) >>> 1;
      const range = this.#ranges[middle] as KeyRange;
      if (range.start > key) high = middle;
      else [found, low] = [range, middle + 1];
    }
    return found !== undefined && (found.end === undefined || key < found.end);
  }
}

function higherEnd(a: KeyRange['end'], b: KeyRange['end']): KeyRange['end'] {
  if (a === undefined || b === undefined) return undefined;
  return a > b ? a : b;
}
