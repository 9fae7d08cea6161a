import type { ByteString } from '../../base/model/bytes.ts';

const INITIAL_SLOTS = 1 << 12;
/** Each slot takes 8 bytes. */
const MAX_SLOTS = 1 << 24;
const MAX_LOAD = 0.7;

/**
 * The number of keys to plan per set so that it stays within 128 MiB, with a margin for partitions
 * of uneven size.
 */
export const MAX_KEYS = Math.floor(MAX_SLOTS * MAX_LOAD * 0.95);

/**
 * A set that stores a 63-bit hash of each key. It can be restricted to one partition of the key
 * space, so that any number of keys can be processed in several passes. Keys with the same hash
 * count as one. Among 100 million keys, the probability of such a collision is 1 in 1,800.
 */
export class KeySet {
  readonly #partition: number;
  readonly #partitions: number;
  #slots = new Uint32Array(INITIAL_SLOTS * 2);
  #size = 0;

  constructor(partition = 0, partitions = 1) {
    this.#partition = partition;
    this.#partitions = partitions;
  }

  /**
   * Returns 'added' for a new key, 'held' for one that is already in the set, and 'other' for one
   * in another partition.
   */
  add(key: ByteString): 'added' | 'held' | 'other' {
    const [low, high] = hashOf(key);
    if (low % this.#partitions !== this.#partition) return 'other';
    const slot = findSlot(this.#slots, low, high);
    if (this.#slots[slot + 1] !== 0) return 'held';
    this.#slots[slot] = low;
    this.#slots[slot + 1] = high;
    this.#size += 1;
    if (this.#size > (this.#slots.length / 2) * MAX_LOAD) this.#grow();
    return 'added';
  }

  has(key: ByteString): boolean {
    const [low, high] = hashOf(key);
    return this.#slots[findSlot(this.#slots, low, high) + 1] !== 0;
  }

  #grow(): void {
    const grown = new Uint32Array(this.#slots.length * 2);
    for (let at = 0; at < this.#slots.length; at += 2) {
      const [low, high] = [this.#slots[at] as number, this.#slots[at + 1] as number];
      if (high === 0) continue;
      const slot = findSlot(grown, low, high);
      grown[slot] = low;
      grown[slot + 1] = high;
    }
    this.#slots = grown;
  }
}

/** Returns the slot that holds a hash, or the free slot where it belongs. */
function findSlot(slots: Uint32Array, low: number, high: number): number {
  const mask = slots.length - 2;
  let slot = high & mask;
  while (slots[slot + 1] !== 0 && (slots[slot] !== low || slots[slot + 1] !== high)) {
    slot = (slot + 2) & mask;
  }
  return slot;
}

/** Returns a 63-bit hash. The high word is always odd, so that 0 can mark a free slot. */
function hashOf(key: ByteString): readonly [low: number, high: number] {
  let [a, b] = [0x9e3779b9 ^ key.length, 0x85ebca6b];
  for (let i = 0; i < key.length; i += 1) {
    const unit = key.charCodeAt(i);
    a = Math.imul(a ^ unit, 0x9e3779b1);
    b = Math.imul(b ^ unit, 0x5f356495);
  }
  a = Math.imul(a ^ (a >>> 16), 0x85ebca6b) ^ Math.imul(b ^ (b >>> 13), 0xc2b2ae35);
  b = Math.imul(b ^ (b >>> 16), 0x85ebca6b) ^ Math.imul(a ^ (a >>> 13), 0xc2b2ae35);
  return [a >>> 0, (b | 1) >>> 0];
}
