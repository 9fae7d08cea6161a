import type { ZooKeeperStep } from './steps.ts';

/** Steps that have come and are not at the destination yet. */
export class StepQueue {
  #steps: ZooKeeperStep[] = [];
  /** Bytes of all that ever came, up to each step and with it. */
  #ends: number[] = [];
  /** Those before it have gone. */
  #first = 0;

  get bytes(): number {
    return this.#end(this.#steps.length) - this.#end(this.#first);
  }

  push(step: ZooKeeperStep): void {
    this.#ends.push(this.#end(this.#steps.length) + step.bytes);
    this.#steps.push(step);
  }

  /** Those from `from` up to `to`, at most `limit`. */
  read(from: number, to: number, limit: number): readonly ZooKeeperStep[] {
    const start = this.#placeOf(from);
    return this.#steps.slice(start, Math.min(this.#placeOf(to + 1), start + limit));
  }

  /** Lets go of those up to an index. */
  drop(index: number): void {
    this.#first = this.#placeOf(index + 1);
    // Half of it at a time: one by one would move all others each time.
    if (this.#first < this.#steps.length / 2) return;
    const gone = this.#end(this.#first);
    this.#steps = this.#steps.slice(this.#first);
    this.#ends = this.#ends.slice(this.#first).map(end => end - gone);
    this.#first = 0;
  }

  /** Lets go of those behind an index, which are not the ensemble's any more. */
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

  writesAfter(index: number): number {
    return this.#steps.slice(this.#placeOf(index + 1)).filter(({ isWrite }) => isWrite).length;
  }

  /** Bytes before a place. */
  #end(place: number): number {
    return this.#ends[place - 1] ?? 0;
  }

  /** Where the first one with this index, or above it, is. */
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
