import type { ByteString } from '../../../base/model/bytes.ts';
import { NodeBatchEntry, type ZooKeeperEntry } from './entries.ts';

/**
 * The in-memory queue of entries that were received but have not reached the destination, in zxid
 * order.
 */
export class ZooKeeperEntryQueue {
  #entries: ZooKeeperEntry[] = [];
  /** Cumulative bytes up to and including each entry. */
  #cumulativeBytes: number[] = [];
  /** Array offset of the first entry that was not dropped. */
  #firstOffset = 0;
  /** Index of the newest write that was dropped. */
  #lastDroppedWriteIndex = 0;
  readonly #isWrite: (entry: ZooKeeperEntry) => boolean;

  /** @param isReplicated only changes to these keys count as writes */
  constructor(isReplicated: (key: ByteString) => boolean) {
    this.#isWrite = ({ writtenKeys }) => writtenKeys.some(isReplicated);
  }

  get bytes(): number {
    return this.#bytesBefore(this.#entries.length) - this.#bytesBefore(this.#firstOffset);
  }

  push(entry: ZooKeeperEntry): void {
    this.#cumulativeBytes.push(this.#bytesBefore(this.#entries.length) + entry.bytes);
    this.#entries.push(entry);
  }

  /** Returns at most `limit` entries with indexes from `from` up to `to`. */
  read(from: number, to: number, limit: number): readonly ZooKeeperEntry[] {
    const start = this.#offsetOf(from);
    const entries = this.#entries.slice(start, Math.min(this.#offsetOf(to + 1), start + limit));
    // The first zxid of an epoch is not a transaction, but another --ha instance may have written a
    // snapshot at that position. An empty entry lets the pipeline reach it.
    const isEpochStart = entries.length === 0 && to % 2 ** 32 === 0;
    return isEpochStart ? [new NodeBatchEntry({ zxid: to, nodes: new Map() })] : entries;
  }

  /** Drops the entries up to and including an index. */
  drop(index: number): void {
    const first = this.#offsetOf(index + 1);
    const write = this.#entries.slice(this.#firstOffset, first).findLast(this.#isWrite);
    this.#lastDroppedWriteIndex = write?.index ?? this.#lastDroppedWriteIndex;
    this.#firstOffset = first;
    // Compact only once half is dropped: doing it for every entry would move all the others each
    // time.
    if (this.#firstOffset < this.#entries.length / 2) return;
    const droppedBytes = this.#bytesBefore(this.#firstOffset);
    this.#entries = this.#entries.slice(this.#firstOffset);
    this.#cumulativeBytes = this.#cumulativeBytes
      .slice(this.#firstOffset)
      .map(end => end - droppedBytes);
    this.#firstOffset = 0;
  }

  /** Drops the entries after an index, which are no longer part of the ensemble's history. */
  truncateAfter(index: number): void {
    const end = this.#offsetOf(index + 1);
    this.#entries.length = end;
    this.#cumulativeBytes.length = end;
  }

  has(index: number): boolean {
    return this.#entries[this.#offsetOf(index)]?.index === index;
  }

  bytesAfter(index: number): number {
    return this.#bytesBefore(this.#entries.length) - this.#bytesBefore(this.#offsetOf(index + 1));
  }

  /** Counts the writes after an index; undefined = some of them were dropped. */
  writesAfter(index: number): number | undefined {
    if (this.#lastDroppedWriteIndex > index) return undefined;
    return this.#entries.slice(this.#offsetOf(index + 1)).filter(this.#isWrite).length;
  }

  /** Returns the cumulative bytes before an array offset. */
  #bytesBefore(offset: number): number {
    return this.#cumulativeBytes[offset - 1] ?? 0;
  }

  /** Finds the array offset of the first entry with this index or a higher one. */
  #offsetOf(index: number): number {
    let [low, high] = [this.#firstOffset, this.#entries.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#entries[middle] as ZooKeeperEntry).index < index) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}
