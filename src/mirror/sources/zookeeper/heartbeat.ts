/** The interval assumed until one is measured. */
const FIRST_GUESS_MS = 10_000;
/** Upper bound of the interval. It corresponds to a tickTime of 160 s. */
const MAX_INTERVAL_MS = 80_000;
/** The median of this many intervals ignores a pause of the leader and a burst of delayed pings. */
const SAMPLES = 5;

/** Measures the interval of a leader's pings. It is half of `tickTime`, which the protocol does not announce. */
export class Heartbeat {
  readonly #samples: number[] = [];
  #guessMs = FIRST_GUESS_MS;
  #lastMs: number | undefined;

  get intervalMs(): number {
    const sorted = this.#samples.toSorted((a, b) => a - b);
    return Math.min(sorted[sorted.length >> 1] ?? this.#guessMs, MAX_INTERVAL_MS);
  }

  ping(nowMs: number): void {
    if (this.#lastMs !== undefined) this.#samples.push(nowMs - this.#lastMs);
    if (this.#samples.length > SAMPLES) this.#samples.shift();
    this.#lastMs = nowMs;
  }

  /**
   * Call when a connection ends. A timeout may mean that the interval is longer than assumed, as
   * after a restart with a different tickTime. The next connection then waits longer, until it has
   * measured the interval.
   *
   * @param hasTimedOut the leader had accepted the observer, and then sent nothing until the read
   *   timeout
   */
  disconnected(hasTimedOut: boolean): void {
    this.#lastMs = undefined;
    if (!hasTimedOut) return;
    const isGuess = this.#samples.length === 0;
    this.#guessMs = Math.max(FIRST_GUESS_MS, (isGuess ? 2 : 1) * this.intervalMs);
    this.#samples.length = 0;
  }
}
