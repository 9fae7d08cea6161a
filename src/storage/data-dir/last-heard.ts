import { readFile, stat, utimes, writeFile } from 'node:fs/promises';

const EVERY_MS = 1_000;
/** A rate that differs by less than this share is as good as the one that is kept. */
const RATE_SHARE = 4;
/** The largest step backwards of a clock that is kept right. */
const CLOCK_STEP_MS = 2_000;

/**
 * Keeps when the source was last heard, to a second, as the modification time of a file: a promotion after this process
 * has ended has to say for how long writes may be missing.
 */
export class LastHeard {
  readonly #path: string;
  #keptMs = Number.NEGATIVE_INFINITY;
  #rate = 0;

  constructor(path: string) {
    this.#path = path;
  }

  /**
   * Notes that the source was heard `agoMs` milliseconds ago. Returns at once; a failure leaves the previous time.
   *
   * @param rate entries a second that the source has committed: kept in the file when it has changed
   */
  note(agoMs = 0, rate = 0): void {
    const now = performance.now();
    if (now - this.#keptMs < EVERY_MS) return;
    this.#keptMs = now;
    const time = new Date(Date.now() - agoMs);
    const touch = (): Promise<void> => utimes(this.#path, time, time);
    const write = async (): Promise<void> => {
      this.#rate = rate;
      await writeFile(this.#path, String(Math.ceil(rate)), { mode: 0o600 });
      await touch();
    };
    const isOther = Math.abs(rate - this.#rate) > this.#rate / RATE_SHARE;
    (isOther ? write() : touch().catch(write)).catch(() => undefined);
  }

  /** Milliseconds since the noted time, even if another process noted it; undefined = not known. */
  async sinceMs(): Promise<number | undefined> {
    const found = await stat(this.#path).catch(() => undefined);
    if (found === undefined) return undefined;
    const sinceMs = Date.now() - found.mtimeMs;
    // The clock was set back since: it may have been hours.
    return sinceMs < -CLOCK_STEP_MS ? undefined : Math.max(0, sinceMs);
  }

  /** The rate that was noted last; undefined = not known. */
  async rate(): Promise<number | undefined> {
    const text = await readFile(this.#path, 'utf8').catch(() => '');
    return /^\d{1,9}$/.test(text) ? Number(text) : undefined;
  }
}
