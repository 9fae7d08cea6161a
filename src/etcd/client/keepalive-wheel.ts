/**
 * One revolution covers any usual TTL. Leases that are due later stay in their slot for further
 * revolutions.
 */
const SLOTS = 512;

/**
 * A timing wheel that tracks when each lease's next keepalive is due. Scheduling or taking a lease
 * costs the same however many there are.
 */
export class KeepaliveWheel {
  readonly #slots: Map<bigint, number>[] = Array.from({ length: SLOTS }, () => new Map());
  readonly #dueSlot = new Map<bigint, number>();
  readonly #slotMs: number;
  #nextSlot: number;

  constructor(slotMs: number, nowMs: number) {
    this.#slotMs = slotMs;
    this.#nextSlot = Math.floor(nowMs / slotMs);
  }

  /** Makes the lease due at `dueMs`, replacing any earlier schedule. */
  schedule(id: bigint, dueMs: number): void {
    const before = this.#dueSlot.get(id);
    if (before !== undefined) this.#slots[before % SLOTS]?.delete(id);
    const slot = Math.max(Math.floor(dueMs / this.#slotMs), this.#nextSlot);
    this.#dueSlot.set(id, slot);
    this.#slots[slot % SLOTS]?.set(id, slot);
  }

  remove(id: bigint): void {
    const slot = this.#dueSlot.get(id);
    if (slot === undefined) return;
    this.#slots[slot % SLOTS]?.delete(id);
    this.#dueSlot.delete(id);
  }

  /**
   * Takes up to `limit` leases that are due at `nowMs`. The caller must reschedule or remove each.
   */
  takeDue(nowMs: number, limit: number): bigint[] {
    const ids: bigint[] = [];
    const current = Math.floor(nowMs / this.#slotMs);
    // One revolution visits every slot, however long the wheel was idle.
    this.#nextSlot = Math.max(this.#nextSlot, current - SLOTS + 1);
    for (; this.#nextSlot <= current; this.#nextSlot += 1) {
      for (const [id, slot] of this.#slots[this.#nextSlot % SLOTS] ?? []) {
        if (slot > this.#nextSlot) continue;
        if (ids.length >= limit) return ids;
        // Leave the lease in `#dueSlot`. A large Map with frequent deletes and inserts is
        // constantly rehashed.
        this.#slots[slot % SLOTS]?.delete(id);
        ids.push(id);
      }
    }
    return ids;
  }
}
