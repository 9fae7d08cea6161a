import type { ByteString } from '../../base/model/bytes.ts';
import type { KeyRecord, StateReader } from '../../base/model/changes.ts';
import type { KeyFilter } from '../../base/model/key-filter.ts';
import { type KeyOp, opOf } from './planner/key-op.ts';
import { liveLeases } from './state-pages.ts';

/** The result of one write to one key of the source. */
export interface Row {
  readonly key: ByteString;
  /** Main revision. */
  readonly revision: number;
  /** undefined = it was deleted. */
  readonly record: KeyRecord | undefined;
}

/** The rows that lead to a snapshot's state, oldest first. */
export interface Rows {
  /** The compacted revision: of the rows up to it, at most the newest of each key is there. */
  readonly compactRevision: number;
  readonly batches: AsyncIterable<readonly Row[]>;
}

/** Rows that later ones replaced, as a share of all, from which on writing each row costs more than comparing. */
const MAX_REPLACED = 0.25;
/** Below this many replaced rows, their share says nothing. */
const LEAST_REPLACED = 10_000;

/**
 * Turns the rows of a snapshot into operations as they are read, so that an empty destination gets them while they are
 * loaded here, not afterwards. It also gets rows that later ones replace; when those are many, comparing is cheaper
 * (see `pays`).
 */
export class RowFill {
  readonly #filter: KeyFilter;
  readonly #compactRevision: number;
  readonly #liveLease: (id: bigint) => bigint;
  #rows = 0;
  #replaced = 0;

  /** @param state only its leases are read; they are loaded before the rows */
  constructor(filter: KeyFilter, state: StateReader, compactRevision: number) {
    this.#filter = filter;
    this.#compactRevision = compactRevision;
    this.#liveLease = liveLeases(state);
  }

  /** True while few enough of the rows so far were replaced by later ones for writing every row to pay. */
  get pays(): boolean {
    return this.#replaced < Math.max(LEAST_REPLACED, this.#rows * MAX_REPLACED);
  }

  /** The row as an operation; undefined when it is not replicated. */
  op({ key, revision, record }: Row): readonly [ByteString, KeyOp] | undefined {
    this.#rows += 1;
    // The key's previous write is in the file as well, since no compaction has reached this revision.
    if (revision > this.#compactRevision && record?.version !== 1) this.#replaced += 1;
    const mapped = this.#filter.map(key);
    if (mapped === undefined) return undefined;
    const op = opOf(record, this.#liveLease);
    return [mapped, this.#filter.sharesKeys ? { ...op, was: 0n } : op];
  }
}
