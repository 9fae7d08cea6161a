import { readFile, stat, utimes, writeFile } from 'node:fs/promises';

const WRITE_INTERVAL_MS = 1_000;
/** The stored commit rate is rewritten only if it changes by more than one part in this many. */
const RATE_TOLERANCE_DIVISOR = 4;
/** The largest backward step expected of a synchronized clock. */
const CLOCK_STEP_MS = 2_000;

/**
 * Stores a time, such as that of the last contact with the source, as a file's modification time,
 * accurate to one second. A promotion that runs after this process has exited uses it to report the
 * window in which writes may have been lost.
 */
export class TimestampFile {
  readonly #path: string;
  #lastWriteMs = Number.NEGATIVE_INFINITY;
  #rate = 0;

  constructor(path: string) {
    this.#path = path;
  }

  /**
   * Records the time `agoMs` milliseconds ago. Does not wait for the write; if it fails, the
   * previous time remains.
   *
   * @param rate entries per second committed by the source, stored as the file's content when it
   *   changes
   */
  record(agoMs = 0, rate = 0): void {
    const now = performance.now();
    if (now - this.#lastWriteMs < WRITE_INTERVAL_MS) return;
    this.#lastWriteMs = now;
    const time = new Date(Date.now() - agoMs);
    const touch = (): Promise<void> => utimes(this.#path, time, time);
    const write = async (): Promise<void> => {
      this.#rate = rate;
      await writeFile(this.#path, String(Math.ceil(rate)), { mode: 0o600 });
      await touch();
    };
    const hasRateChanged = Math.abs(rate - this.#rate) > this.#rate / RATE_TOLERANCE_DIVISOR;
    (hasRateChanged ? write() : touch().catch(write)).catch(() => undefined);
  }

  /**
   * Returns the milliseconds since the recorded time, even if another process recorded it, or
   * undefined if unknown.
   */
  async sinceMs(): Promise<number | undefined> {
    const found = await stat(this.#path).catch(() => undefined);
    if (found === undefined) return undefined;
    const sinceMs = Date.now() - found.mtimeMs;
    // The clock has been set back, so the real interval could be hours.
    return sinceMs < -CLOCK_STEP_MS ? undefined : Math.max(0, sinceMs);
  }

  /** Returns the last recorded commit rate in entries per second, or undefined if unknown. */
  async rate(): Promise<number | undefined> {
    const text = await readFile(this.#path, 'utf8').catch(() => '');
    return /^\d{1,9}$/.test(text) ? Number(text) : undefined;
  }
}
