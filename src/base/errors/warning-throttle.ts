const MAX_TRACKED = 1_000;
const WARN_INTERVAL_MS = 10 * 60_000;

/**
 * Rate-limits warnings about rejected clients, which may reconnect ten times a second for weeks.
 */
export class WarningThrottle {
  /** When each key was last warned about, oldest first. */
  readonly #warnedAtMs = new Map<string, number>();

  /**
   * Returns true, and starts a new interval, unless this key has been warned about within the
   * current one.
   */
  shouldWarn(key: string): boolean {
    const nowMs = performance.now();
    if (nowMs - (this.#warnedAtMs.get(key) ?? Number.NEGATIVE_INFINITY) < WARN_INTERVAL_MS)
      return false;
    this.#warnedAtMs.delete(key);
    this.#warnedAtMs.set(key, nowMs);
    const [oldest] = this.#warnedAtMs.keys();
    if (this.#warnedAtMs.size > MAX_TRACKED && oldest !== undefined)
      this.#warnedAtMs.delete(oldest);
    return true;
  }

  /** Forgets all keys. Call it when the cause of the rejections may have changed. */
  reset(): void {
    this.#warnedAtMs.clear();
  }
}
