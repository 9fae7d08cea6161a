import { setTimeout as sleep } from 'node:timers/promises';

const BEHIND_POLL_MS = 500;

interface PaceOptions {
  /** Keys a second; 0 = as fast as it goes. */
  readonly perSecond: number;
  /**
   * Share of the time that is spent reading, 0 to 1. A busy cluster answers more slowly, and so gets longer pauses.
   */
  readonly share: number;
  /** Returns true when the replicator lags so far behind that reading has to wait. */
  readonly isBehind: () => Promise<boolean>;
  /** Monotonic milliseconds. */
  readonly now: () => number;
  readonly sleep: (delayMs: number) => Promise<unknown>;
}

/** Limits on the load that a comparison causes. */
export interface PaceLimits {
  /** Keys a second and side; 0 = as fast as it goes. */
  readonly maxRate: number;
  /** Share of the time that each side may be read, 0 to 1. */
  readonly maxLoad: number;
  /** Returns true when the replicator lags too far behind for anything to be read. */
  readonly isBehind: () => Promise<boolean>;
  readonly signal: AbortSignal;
}

/** The pace of one side, by the clock. */
export function paceOf({ maxRate, maxLoad, isBehind, signal }: PaceLimits): Pace {
  return new Pace({
    perSecond: maxRate,
    share: maxLoad,
    isBehind,
    now: () => performance.now(),
    sleep: delayMs => sleep(delayMs, undefined, { signal }),
  });
}

/** Holds the readers of one side back. */
export class Pace {
  readonly #options: PaceOptions;
  #freeAtMs = 0;

  constructor(options: PaceOptions) {
    this.#options = options;
  }

  /** The most keys in one request, so that a low rate does not turn into a series of bursts. */
  get pageKeys(): number {
    const { perSecond } = this.#options;
    return perSecond === 0 ? Number.POSITIVE_INFINITY : Math.max(1, perSecond);
  }

  /**
   * Waits until the limits allow more reading, and counts these keys against the rate.
   *
   * @param tookMs how long the cluster took to answer with these keys
   */
  async take(keys: number, tookMs: number): Promise<void> {
    const { perSecond, share, isBehind, now, sleep } = this.#options;
    if (share < 1) await sleep((tookMs * (1 - share)) / share);
    while (await isBehind()) await sleep(BEHIND_POLL_MS);
    if (perSecond === 0) return;
    const nowMs = now();
    const begins = Math.max(nowMs, this.#freeAtMs);
    this.#freeAtMs = begins + (1_000 * keys) / perSecond;
    if (begins > nowMs) await sleep(begins - nowMs);
  }
}
