import { crc32 } from 'node:zlib';

/** One byte each. Among 2 million keys, 6% share their slot with another. */
const SLOTS = 2 ** 25;
const REPEATED = 2;

/**
 * Finds the keys that occur more than once, in constant memory. It misses none, but also reports
 * those whose hashes collide.
 */
export class RepeatedKeys {
  readonly #counts = new Uint8Array(SLOTS);
  #usedSlots = 0;
  #repeatedSlots = 0;

  add(key: string): void {
    const slot = slotOf(key);
    const count = this.#counts[slot] as number;
    if (count === REPEATED) return;
    this.#counts[slot] = count + 1;
    if (count === 0) this.#usedSlots += 1;
    else this.#repeatedSlots += 1;
  }

  /** Divides the repeated keys into one or more sets of about `size`, and returns a test for each. */
  partitions(size: number): ((key: string) => boolean)[] {
    // The number of distinct keys follows from the share of used slots (linear counting).
    const keys = -SLOTS * Math.log1p(-this.#usedSlots / (SLOTS + 1));
    const singleKeys = this.#usedSlots - this.#repeatedSlots;
    const length = Math.max(1, Math.ceil((keys - singleKeys) / size));
    return Array.from({ length }, (_, partition) => (key: string) => {
      const slot = slotOf(key);
      return slot % length === partition && this.#counts[slot] === REPEATED;
    });
  }
}

function slotOf(key: string): number {
  return crc32(key) % SLOTS;
}
