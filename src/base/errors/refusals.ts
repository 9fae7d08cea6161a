const KEPT = 1_000;
const AGAIN_MS = 10 * 60_000;

/**
 * Rate-limits warnings about rejected clients, which may reconnect ten times a second for weeks.
 */
export class Refusals {
  /** When each key was last warned about, oldest first. */
  readonly #toldMs = new Map<string, number>();

  /**
   * Returns true, and starts a new interval, unless this key has been warned about within the
   * current one.
   */
  isNews(refusal: string): boolean {
    const nowMs = performance.now();
    if (nowMs - (this.#toldMs.get(refusal) ?? Number.NEGATIVE_INFINITY) < AGAIN_MS) return false;
    this.#toldMs.delete(refusal);
    this.#toldMs.set(refusal, nowMs);
    const [oldest] = this.#toldMs.keys();
    if (this.#toldMs.size > KEPT && oldest !== undefined) this.#toldMs.delete(oldest);
    return true;
  }

  /** Forgets all keys. Call it when the cause of the rejections may have changed. */
  forget(): void {
    this.#toldMs.clear();
  }
}
