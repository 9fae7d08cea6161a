import { setTimeout as sleep } from 'node:timers/promises';
import { ProgressTracker } from './progress-tracker.ts';

/**
 * Interval for polling the leader. Entries that were committed at one poll count as missing if they
 * have not arrived by the next.
 */
const ASK_MS = 5_000;
/** Decay of the peak rate per poll, chosen so that it halves in an hour. */
const KEPT_SHARE = 0.999;

export interface AskedStandOptions {
  /** Returns the source's commit index as of this call, or undefined on timeout. */
  readonly ask: (timeoutMs: number, signal: AbortSignal) => Promise<number | undefined>;
  /** Returns the last local index that is known to be committed. */
  readonly commit: () => number;
  /** Called after each response. */
  readonly onAnswer: () => void;
  readonly signal: AbortSignal;
}

/**
 * Tracks the leader's commit index by polling it. Heartbeats are not enough: their commit index is
 * capped at what the learner has acknowledged (raft sendHeartbeat), so they do not reveal entries
 * that the leader has discarded, and that only a snapshot can deliver.
 */
export class AskedStand extends ProgressTracker {
  readonly #options: AskedStandOptions;

  constructor(options: AskedStandOptions) {
    super(options.commit, KEPT_SHARE);
    this.#options = options;
  }

  /**
   * `msSinceCaughtUp` in seconds, rounded up to a multiple of ten, so that it stays constant while
   * nothing is missing.
   */
  get levelSeconds(): number | undefined {
    const { sinceLevelMs } = this;
    return sinceLevelMs === undefined ? undefined : 10 * Math.ceil(sinceLevelMs / 10_000);
  }

  /** Polls until the signal is aborted. */
  async run(): Promise<void> {
    const { ask, signal } = this.#options;
    while (!signal.aborted) {
      const askedMs = performance.now();
      const index = await ask(ASK_MS, signal);
      if (index === undefined) continue;
      this.answered(index, askedMs);
      await sleep(ASK_MS, undefined, { signal }).catch(() => undefined);
    }
  }

  /** Records the leader's response `index` to a poll sent at `sentMs`, by performance.now(). */
  answered(index: number, askedMs: number): void {
    this.measureRate(index, askedMs);
    this.record(Math.max(this.index, index), askedMs);
    this.#options.onAnswer();
  }
}
