/** Refusals that are remembered. */
const KEPT = 1_000;
const AGAIN_MS = 10 * 60_000;

/** Decides which refusals are worth a warning: a refused client may come back ten times a second, for weeks. */
export class Refusals {
  /** When each refusal was last reported, the oldest first. */
  readonly #toldMs = new Map<string, number>();

  /** True when this refusal is the first of its kind, or the first for some time. */
  isNews(refusal: string): boolean {
    const nowMs = performance.now();
    if (nowMs - (this.#toldMs.get(refusal) ?? Number.NEGATIVE_INFINITY) < AGAIN_MS) return false;
    this.#toldMs.delete(refusal);
    this.#toldMs.set(refusal, nowMs);
    const [oldest] = this.#toldMs.keys();
    if (this.#toldMs.size > KEPT && oldest !== undefined) this.#toldMs.delete(oldest);
    return true;
  }

  /** Forgets all refusals, for when their cause may have changed. */
  forget(): void {
    this.#toldMs.clear();
  }
}
