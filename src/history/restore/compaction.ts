import { crc32 } from 'node:zlib';
import { sliceToByteString } from '../../base/model/bytes.ts';
import { startTask } from '../../base/tasks.ts';
import type { Direction } from '../../etcd/bbolt/database.ts';
import type { Element } from '../../etcd/bbolt/database-writer.ts';
import { type Page, sizeOf } from '../../etcd/bbolt/page.ts';
import { readRow } from '../../storage/snapshot/rows.ts';
import { isTombstone, mainRevision } from '../../storage/snapshot/schema.ts';
import type { SnapshotFile } from '../../storage/snapshot/snapshot-file.ts';

/** Bounds memory. More changed keys are divided by their hash, and take several passes. */
const KEYS_PER_PASS = 400_000;
const HASHES = 2 ** 32;

/** A row is current unless its key has a later row. A tombstone never is. */
const RowState = { Current: 0, Past: 1, Compacted: 2 } as const;

export interface CompactionOptions {
  /** Their rows follow each other in this order. */
  readonly files: readonly SnapshotFile[];
  /** -1 for no compaction. */
  readonly revision: number;
  /** Later rows are left out. */
  readonly lastRevision: number;
  /** Called for each key that exists at `lastRevision`, with its lease or 0n. */
  readonly onLiveKey: (lease: bigint) => void;
  readonly signal: AbortSignal;
  readonly keysPerPass?: number;
}

interface Row extends Element {
  readonly revision: number;
  /** Empty in the row that --bump-revision adds, which etcd compacts like any key's. */
  readonly key: string;
  readonly lease: bigint;
  readonly isCreation: boolean;
}

/**
 * Yields the rows that etcd keeps after a compaction (mvcc keyIndex.compact): all after its
 * revision, and each key's last row up to it, unless that is a tombstone from before it. A batch is
 * valid until the next is requested.
 */
export async function* compactedRows(options: CompactionOptions): AsyncGenerator<Element[]> {
  const states = new RowStates(options);
  await states.search();
  for await (const rows of readRows(options, 'ascending', 'writing the database')) {
    yield rows.filter(row => {
      const state = states.take(row);
      if (state === RowState.Current && row.key !== '') options.onLiveKey(row.lease);
      return state !== RowState.Compacted;
    });
  }
}

/**
 * Finds the rows that later ones replace, by reading from the newest. A finished compaction has left
 * one row of each key, so the search can stop there, and usually reads only a small part of a base.
 */
class RowStates {
  readonly #options: CompactionOptions;
  /** Rows from this revision on have their state in `#states`, newest first. */
  #searchedFrom: number;
  #states = new Uint8Array(1024);
  #count = 0;
  /** For each changed key, the state of its next older row. */
  readonly #changed = new Map<string, number>();
  /** The hashes of the keys that this pass tracks. */
  #hashes = { from: 0, to: HASHES };

  constructor(options: CompactionOptions) {
    this.#options = options;
    this.#searchedFrom = options.files[0]?.meta.finishedCompactRevision ?? -1;
  }

  async search(): Promise<void> {
    await this.#pass();
    while (this.#hashes.to < HASHES) {
      this.#hashes = { from: this.#hashes.to, to: HASHES };
      this.#changed.clear();
      await this.#pass();
    }
  }

  /** Must be called once for each row, oldest first. */
  take({ key, keySize, revision }: Row): number {
    if (revision >= this.#searchedFrom) return this.#states[--this.#count] as number;
    // Such a tombstone stays, because the search has not seen which rows it hides.
    return this.#changed.get(key) ?? (isTombstone(keySize) ? RowState.Past : RowState.Current);
  }

  async #pass(): Promise<void> {
    this.#count = 0;
    for await (const rows of readRows(this.#options, 'descending', 'finding the changed keys')) {
      for (const row of rows) {
        if (row.revision < this.#searchedFrom) return;
        if (this.#count === this.#states.length) this.#grow();
        if (this.#isTracked(row.key)) this.#states[this.#count] = this.#visit(row);
        this.#count += 1;
      }
      while (this.#isFull) this.#halveHashes();
    }
  }

  #visit({ key, keySize, revision: written, isCreation }: Row): number {
    const { revision } = this.#options;
    const replaced = this.#changed.get(key);
    // Only a tombstone precedes a creation. That removes it if both have the compaction's revision.
    if (!isCreation || written === revision || replaced !== undefined)
      this.#changed.set(key, written <= revision ? RowState.Compacted : RowState.Past);
    if (!isTombstone(keySize)) return replaced ?? RowState.Current;
    return written < revision ? RowState.Compacted : (replaced ?? RowState.Past);
  }

  #isTracked(key: string): boolean {
    const { from, to } = this.#hashes;
    if (to - from === HASHES) return true;
    const hash = crc32(key);
    return from <= hash && hash < to;
  }

  get #isFull(): boolean {
    const { from, to } = this.#hashes;
    return this.#changed.size > (this.#options.keysPerPass ?? KEYS_PER_PASS) && to - from > 1;
  }

  /** Leaves half of the keys to later passes. `take` then cannot look them up, so all rows are searched. */
  #halveHashes(): void {
    const { from, to } = this.#hashes;
    this.#hashes = { from, to: Math.floor((from + to) / 2) };
    this.#searchedFrom = -1;
    for (const key of this.#changed.keys()) if (!this.#isTracked(key)) this.#changed.delete(key);
  }

  #grow(): void {
    const grown = new Uint8Array(2 * this.#states.length);
    grown.set(this.#states);
    this.#states = grown;
  }
}

/** Yields the validated rows up to `lastRevision`. A batch's bytes are valid until the next is requested. */
async function* readRows(
  { files, lastRevision, signal }: CompactionOptions,
  direction: Direction,
  step: string,
): AsyncGenerator<readonly Row[]> {
  const total = files.reduce((sum, { meta }) => sum + meta.bytes, 0);
  using task = startTask(step, 'bytes', total);
  const isAscending = direction === 'ascending';
  for (const file of isAscending ? files : files.toReversed()) {
    for await (const leaves of file.scanKeys({ direction, memory: 'reused' })) {
      signal.throwIfAborted();
      const batch: Row[] = [];
      for (const leaf of leaves) {
        for (let i = 0; i < leaf.count; i += 1) {
          const row = rowAt(file, leaf, isAscending ? i : leaf.count - 1 - i);
          if (row.revision <= lastRevision) batch.push(row);
        }
      }
      task.advance(sizeOf(leaves));
      yield batch;
    }
  }
}

function rowAt({ path }: SnapshotFile, leaf: Page, index: number): Row {
  const { bytes } = leaf;
  const fields = readRow(path, leaf, index);
  const start = leaf.keyStart(index);
  const keySize = leaf.keySize(index);
  return {
    bytes,
    start,
    keySize,
    valueSize: leaf.valueSize(index),
    revision: mainRevision(bytes, start, keySize),
    key: fields === undefined ? '' : sliceToByteString(bytes, fields.keyStart, fields.keyEnd),
    lease: fields?.lease ?? 0n,
    isCreation: fields?.version === 1 && !isTombstone(keySize),
  };
}
