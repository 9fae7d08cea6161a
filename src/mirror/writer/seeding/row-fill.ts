import type { ByteString } from '../../../base/model/bytes.ts';
import type { KeyRecord, StateReader } from '../../../base/model/changes.ts';
import type { KeyFilter } from '../../../base/model/key-filter.ts';
import { type KeyOp, opOf } from '../planner/key-op.ts';
import { liveLeases } from '../state-pages.ts';

/** One write to one source key, as stored in a snapshot. */
export interface Row {
  readonly key: ByteString;
  /** Main revision. */
  readonly revision: number;
  /** undefined for a delete. */
  readonly record: KeyRecord | undefined;
}

/** The rows that make up a snapshot's state, oldest first. */
export interface Rows {
  /** Up to this revision, the snapshot has at most the newest row of each key. */
  readonly compactRevision: number;
  readonly batches: AsyncIterable<readonly Row[]>;
}

/**
 * Once this fraction of the rows is superseded by later ones, writing every row costs more than
 * comparing.
 */
const MAX_SUPERSEDED_FRACTION = 0.25;
/** Below this many superseded rows, the fraction is not meaningful. */
const MIN_SUPERSEDED_ROWS = 10_000;

/**
 * Turns a snapshot's rows (its MVCC revisions, oldest first) into operations as they are read, so
 * that an empty destination is filled while the snapshot loads instead of afterwards. Rows that
 * later ones supersede are written too. If there are many, it is cheaper to finish loading and
 * write only the final difference; see `isWorthwhile`.
 */
export class RowFill {
  readonly #filter: KeyFilter;
  readonly #compactRevision: number;
  readonly #liveLease: (id: bigint) => bigint;
  #rows = 0;
  #superseded = 0;

  /** @param state only its leases are read, which are loaded before the rows */
  constructor(filter: KeyFilter, state: StateReader, compactRevision: number) {
    this.#filter = filter;
    this.#compactRevision = compactRevision;
    this.#liveLease = liveLeases(state);
  }

  /**
   * True while so few rows have been superseded that writing every row is cheaper than comparing.
   */
  get isWorthwhile(): boolean {
    return this.#superseded < Math.max(MIN_SUPERSEDED_ROWS, this.#rows * MAX_SUPERSEDED_FRACTION);
  }

  /** Returns the operation for a row, or undefined if its key is not replicated. */
  op({ key, revision, record }: Row): readonly [ByteString, KeyOp] | undefined {
    this.#rows += 1;
    // The revision is not compacted and did not create the key, so the snapshot also contains the
    // previous write, which this row supersedes.
    if (revision > this.#compactRevision && record?.version !== 1) this.#superseded += 1;
    const mapped = this.#filter.map(key);
    if (mapped === undefined) return undefined;
    const op = opOf(record, this.#liveLease);
    // If the destination's own clients may write the same keys (`sharesKeys`), `expectedLease`
    // makes the operation skip a key that is bound to one of their leases.
    return [mapped, this.#filter.sharesKeys ? { ...op, expectedLease: 0n } : op];
  }
}
