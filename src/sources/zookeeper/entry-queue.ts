import { ReadingStep, type ZooKeeperStep } from './entries.ts';

/**
 * The in-memory queue of entries that were received but have not reached the destination, in zxid
 * order.
 */
export class StepQueue {
  #steps: ZooKeeperStep[] = [];
  /** Cumulative bytes up to and including each entry. */
  #ends: number[] = [];
  /** Array offset of the first entry that was not dropped. */
  #first = 0;
  /** Index of the newest write that was dropped. */
  #droppedWrite = 0;

  get bytes(): number {
    return this.#end(this.#steps.length) - this.#end(this.#first);
  }

  push(step: ZooKeeperStep): void {
    this.#ends.push(this.#end(this.#steps.length) + step.bytes);
    this.#steps.push(step);
  }

  /** Returns at most `limit` entries with indexes from `from` up to `to`. */
  read(from: number, to: number, limit: number): readonly ZooKeeperStep[] {
    const start = this.#placeOf(from);
    const steps = this.#steps.slice(start, Math.min(this.#placeOf(to + 1), start + limit));
    // The first zxid of an epoch is not a transaction, but another instance's snapshot may have
    // that position.
    const isEpochStart = steps.length === 0 && to % 2 ** 32 === 0;
    return isEpochStart ? [new ReadingStep({ zxid: to, nodes: new Map() })] : steps;
  }

  /** Drops the entries up to and including an index. */
  drop(index: number): void {
    const first = this.#placeOf(index + 1);
    const write = this.#steps.slice(this.#first, first).findLast(({ isWrite }) => isWrite);
    this.#droppedWrite = write?.index ?? this.#droppedWrite;
    this.#first = first;
    // Compact only once half is dropped: doing it for every entry would move all the others each
    // time.
    if (this.#first < this.#steps.length / 2) return;
    const gone = this.#end(this.#first);
    this.#steps = this.#steps.slice(this.#first);
    this.#ends = this.#ends.slice(this.#first).map(end => end - gone);
    this.#first = 0;
  }

  /** Drops the entries after an index, which are no longer part of the ensemble's history. */
  cut(index: number): void {
    const end = this.#placeOf(index + 1);
    this.#steps.length = end;
    this.#ends.length = end;
  }

  has(index: number): boolean {
    return this.#steps[this.#placeOf(index)]?.index === index;
  }

  bytesAfter(index: number): number {
    return this.#end(this.#steps.length) - this.#end(this.#placeOf(index + 1));
  }

  /** Counts the writes after an index; undefined = some of them were dropped. */
  writesAfter(index: number): number | undefined {
    if (this.#droppedWrite > index) return undefined;
    return this.#steps.slice(this.#placeOf(index + 1)).filter(({ isWrite }) => isWrite).length;
  }

  /** Returns the cumulative bytes before an array offset. */
  #end(place: number): number {
    return this.#ends[place - 1] ?? 0;
  }

  /** Finds the array offset of the first entry with this index or a higher one. */
  #placeOf(index: number): number {
    let [low, high] = [this.#first, this.#steps.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#steps[middle] as ZooKeeperStep).index < index) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}
