import type { GoVersion } from '../types.ts';

/*
 * A port of Go's sort.Sort that leaves equal elements in the same order. etcd sorts a role's
 * permissions by key alone, with this unstable sort, and stores the result. To reproduce the role
 * exactly, equal keys must end up in the same positions.
 *
 * From Go 1.19 on, it is an insertion sort for up to twelve elements, and a deterministic
 * pattern-defeating quicksort above that. Go 1.20 changed the constants that break patterns. Up to
 * Go 1.18, it is an introsort, which is stable only for up to six elements.
 */

const MAX_INSERTION = 12;
/** From this length on, the pivot is the median of three medians (Tukey's "ninther"). */
const SHORTEST_NINTHER = 50;
/** The partial insertion sort moves elements only in ranges this long, at most MAX_SHIFTS times. */
const SHORTEST_SHIFTING = 50;
const MAX_SHIFTS = 5;
/**
 * Number of swaps made when choosing a pivot among nine elements that are all in descending order.
 */
const ALL_DESCENDING = 12;
/** Shift amounts of the xorshift generator. Go 1.19 used the 32-bit constants. */
const SHIFTS = [13n, 7n, 17n] as const;
const SHIFTS_OF_GO_119 = [13n, 17n, 5n] as const;
/** The introsort's counterpart of SHORTEST_NINTHER. */
const INTROSORT_NINTHER = 41;
/** The introsort makes one Shell sort pass with this gap before an insertion sort. */
const SHELL_GAP = 6;

type Trend = 'increasing' | 'decreasing' | 'unknown';

/** Sorts `items` in place, exactly as this Go version's sort.Sort would with this `less`. */
export function goSort<Item>(
  items: Item[],
  less: (a: Item, b: Item) => boolean,
  version: GoVersion,
): void {
  const { length } = items;
  if (length < 2) return;
  const sorter = new Sorter(items, less, version === '1.19' ? SHIFTS_OF_GO_119 : SHIFTS);
  if (version === '1.18') sorter.introsort(0, length, 2 * bitLength(length));
  else sorter.pdqsort(0, length, bitLength(length));
}

/**
 * Go's sort.Search: returns the smallest index in [0, length) for which `holds` is true, or
 * `length` if there is none.
 */
export function goSearch(length: number, holds: (index: number) => boolean): number {
  let low = 0;
  let high = length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (holds(middle)) high = middle;
    else low = middle + 1;
  }
  return low;
}

class Sorter<Item> {
  readonly #items: Item[];
  readonly #isLess: (a: Item, b: Item) => boolean;
  readonly #shifts: readonly [bigint, bigint, bigint];

  constructor(
    items: Item[],
    less: (a: Item, b: Item) => boolean,
    shifts: readonly [bigint, bigint, bigint],
  ) {
    this.#items = items;
    this.#isLess = less;
    this.#shifts = shifts;
  }

  /** Sorts [from, to). Falls back to heapsort after `badPivots` badly unbalanced partitions. */
  pdqsort(from: number, to: number, badPivots: number): void {
    let [a, b, badPivotsLeft] = [from, to, badPivots];
    let balanced = true;
    let partitioned = true;
    while (b - a > MAX_INSERTION) {
      if (badPivotsLeft === 0) {
        this.#heapSort(a, b);
        return;
      }
      if (!balanced) {
        this.#breakPatterns(a, b);
        badPivotsLeft -= 1;
      }
      let { pivot, trend } = this.#choosePivot(a, b);
      if (trend === 'decreasing') {
        this.#reverse(a, b);
        pivot = b - 1 - (pivot - a);
        trend = 'increasing';
      }
      const looksSorted = balanced && partitioned && trend === 'increasing';
      if (looksSorted && this.#partialInsertionSort(a, b)) return;
      // The preceding element is not less than the pivot, so many elements equal it. Partition
      // those off.
      if (a > 0 && !this.#less(a - 1, pivot)) {
        a = this.#partitionEqual(a, b, pivot);
        continue;
      }
      const { middle, alreadyPartitioned } = this.#partition(a, b, pivot);
      partitioned = alreadyPartitioned;
      const [below, above] = [middle - a, b - middle];
      balanced = Math.min(below, above) >= Math.floor((b - a) / 8);
      if (below < above) {
        this.pdqsort(a, middle, badPivotsLeft);
        a = middle + 1;
      } else {
        this.pdqsort(middle + 1, b, badPivotsLeft);
        b = middle;
      }
    }
    this.#insertionSort(a, b);
  }

  /** Sorts [from, to). Falls back to heapsort below `depth` levels of partitions. */
  introsort(from: number, to: number, depth: number): void {
    if (to - from <= MAX_INSERTION) {
      for (let i = from + SHELL_GAP; i < to; i += 1) this.#order(i - SHELL_GAP, i);
      this.#insertionSort(from, to);
    } else if (depth === 0) {
      this.#heapSort(from, to);
    } else {
      const [equalFrom, equalTo] = this.#partitionAroundMedian(from, to);
      this.introsort(from, equalFrom, depth - 1);
      this.introsort(equalTo, to, depth - 1);
    }
  }

  /** Go's doPivot. Returns a range of elements that equal the pivot and are in their final place. */
  #partitionAroundMedian(from: number, to: number): readonly [number, number] {
    const [pivot, middle, last, length] = [from, (from + to) >>> 1, to - 1, to - from];
    if (length >= INTROSORT_NINTHER) {
      const step = Math.floor(length / 8);
      this.#orderThree(from + step, from, from + 2 * step);
      this.#orderThree(middle - step, middle, middle + step);
      this.#orderThree(last - step, last, last - 2 * step);
    }
    this.#orderThree(middle, pivot, last);
    const isBelow = (i: number): boolean => this.#less(i, pivot);
    const isNotAbove = (i: number): boolean => !this.#less(pivot, i);
    const boundary = this.#moveLeft(from + 1, last, isNotAbove);
    let [low, high] = [boundary, boundary];
    // A small upper part suggests many copies of the pivot. In doubt, three samples decide.
    let hasCopies = to - boundary < 5;
    if (!hasCopies && to - boundary < Math.floor(length / 4)) {
      if (isNotAbove(last)) {
        this.#swap(high, last);
        high += 1;
      }
      if (!isBelow(low - 1)) low -= 1;
      if (!isBelow(middle)) {
        low -= 1;
        this.#swap(middle, low);
      }
      hasCopies = high - low > 1;
    }
    if (hasCopies) low = this.#moveLeft(from + 1, low, isBelow);
    this.#swap(pivot, low - 1);
    return [low - 1, high];
  }

  /** Moves the matching elements of [from, to) before the others, and returns where they end. */
  #moveLeft(from: number, to: number, matches: (index: number) => boolean): number {
    let [left, right] = [from, to];
    while (left < right) {
      if (matches(left)) left += 1;
      else if (matches(right - 1)) this.#swap(left, right - 1);
      else right -= 1;
    }
    return left;
  }

  #orderThree(low: number, median: number, high: number): void {
    this.#order(low, median);
    this.#order(median, high);
    this.#order(low, median);
  }

  #order(low: number, high: number): void {
    if (this.#less(high, low)) this.#swap(low, high);
  }

  #less(i: number, j: number): boolean {
    return this.#isLess(this.#items[i] as Item, this.#items[j] as Item);
  }

  #swap(i: number, j: number): void {
    const items = this.#items;
    [items[i], items[j]] = [items[j] as Item, items[i] as Item];
  }

  #insertionSort(a: number, b: number): void {
    for (let i = a + 1; i < b; i += 1) {
      for (let j = i; j > a && this.#less(j, j - 1); j -= 1) this.#swap(j, j - 1);
    }
  }

  #heapSort(a: number, b: number): void {
    const length = b - a;
    for (let i = Math.floor((length - 1) / 2); i >= 0; i -= 1) this.#siftDown(i, length, a);
    for (let i = length - 1; i >= 0; i -= 1) {
      this.#swap(a, a + i);
      this.#siftDown(0, i, a);
    }
  }

  #siftDown(start: number, end: number, first: number): void {
    let root = start;
    for (;;) {
      let child = 2 * root + 1;
      if (child >= end) return;
      if (child + 1 < end && this.#less(first + child, first + child + 1)) child += 1;
      if (!this.#less(first + root, first + child)) return;
      this.#swap(first + root, first + child);
      root = child;
    }
  }

  /**
   * Moves smaller elements to the left of the pivot, and reports whether the range was already
   * partitioned.
   */
  #partition(a: number, b: number, pivot: number): { middle: number; alreadyPartitioned: boolean } {
    this.#swap(a, pivot);
    let [i, j] = [a + 1, b - 1];
    let alreadyPartitioned = true;
    for (;;) {
      while (i <= j && this.#less(i, a)) i += 1;
      while (i <= j && !this.#less(j, a)) j -= 1;
      if (i > j) break;
      this.#swap(i, j);
      i += 1;
      j -= 1;
      alreadyPartitioned = false;
    }
    this.#swap(j, a);
    return { middle: j, alreadyPartitioned };
  }

  /**
   * Given that [a, b) has nothing less than the pivot, moves equal elements to the front and
   * returns where the rest starts.
   */
  #partitionEqual(a: number, b: number, pivot: number): number {
    this.#swap(a, pivot);
    let [i, j] = [a + 1, b - 1];
    for (;;) {
      while (i <= j && !this.#less(a, i)) i += 1;
      while (i <= j && this.#less(a, j)) j -= 1;
      if (i > j) return i;
      this.#swap(i, j);
      i += 1;
      j -= 1;
    }
  }

  /** Fixes a few out-of-order pairs, and returns true if that leaves the range sorted. */
  #partialInsertionSort(a: number, b: number): boolean {
    let i = a + 1;
    for (let step = 0; step < MAX_SHIFTS; step += 1) {
      while (i < b && !this.#less(i, i - 1)) i += 1;
      if (i === b) return true;
      if (b - a < SHORTEST_SHIFTING) return false;
      this.#swap(i, i - 1);
      if (i - a >= 2) {
        // Go runs this loop to the start of the data, not of the range. No element before the range
        // is greater.
        for (let j = i - 1; j >= 1 && this.#less(j, j - 1); j -= 1) this.#swap(j, j - 1);
      }
      if (b - i >= 2) {
        for (let j = i + 1; j < b && this.#less(j, j - 1); j += 1) this.#swap(j, j - 1);
      }
    }
    return false;
  }

  /**
   * Deterministically swaps three middle elements with others after an unbalanced partition, as
   * Go's breakPatterns does.
   */
  #breakPatterns(a: number, b: number): void {
    const length = b - a;
    const [first, second, third] = this.#shifts;
    const mask = 2n ** BigInt(bitLength(length)) - 1n;
    let random = BigInt(length);
    const middle = a + Math.floor(length / 4) * 2;
    for (let i = middle - 1; i <= middle + 1; i += 1) {
      random ^= BigInt.asUintN(64, random << first);
      random ^= random >> second;
      random ^= BigInt.asUintN(64, random << third);
      let other = Number(random & mask);
      if (other >= length) other -= length;
      this.#swap(i, a + other);
    }
  }

  #choosePivot(a: number, b: number): { pivot: number; trend: Trend } {
    const quarter = Math.floor((b - a) / 4);
    let swaps = 0;
    const median = (first: number, second: number, third: number): number => {
      let [x, y, z] = [first, second, third];
      if (this.#less(y, x)) {
        swaps += 1;
        [x, y] = [y, x];
      }
      if (this.#less(z, y)) {
        swaps += 1;
        [y, z] = [z, y];
      }
      if (this.#less(y, x)) {
        swaps += 1;
        [x, y] = [y, x];
      }
      return y;
    };
    let [i, j, k] = [a + quarter, a + quarter * 2, a + quarter * 3];
    if (b - a >= SHORTEST_NINTHER) {
      i = median(i - 1, i, i + 1);
      j = median(j - 1, j, j + 1);
      k = median(k - 1, k, k + 1);
    }
    const pivot = median(i, j, k);
    if (swaps === 0) return { pivot, trend: 'increasing' };
    return { pivot, trend: swaps === ALL_DESCENDING ? 'decreasing' : 'unknown' };
  }

  #reverse(a: number, b: number): void {
    for (let [i, j] = [a, b - 1]; i < j; i += 1, j -= 1) this.#swap(i, j);
  }
}

/** Number of bits in a positive integer below 2^32. */
function bitLength(value: number): number {
  return 32 - Math.clz32(value);
}
