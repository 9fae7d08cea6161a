import { setTimeout as sleep } from 'node:timers/promises';
import { ProgressTracker } from './progress-tracker.ts';

/**
 * Interval for polling the leader. Entries that were committed at one poll count as missing if they
 * have not arrived by the next.
 */
const POLL_MS = 5_000;
/** Decay of the peak rate per poll, chosen so that it halves in an hour. */
const RATE_DECAY = 0.999;

export interface PolledProgressOptions {
  /** Returns the source's commit index as of this call, or undefined on timeout. */
  readonly ask: (timeoutMs: number, signal: AbortSignal) => Promise<number | undefined>;
  /** Returns the last local index that is known to be committed. */
  readonly commit: () => number;
  /** Called after each response. */
  readonly onAnswer: () => void;
  readonly signal: AbortSignal;
}

/**
 * Tracks how far the source is ahead of etcd-syncer's learner, by polling the leader's commit
 * index. Heartbeats are not enough: their commit index is capped at what the learner has
 * acknowledged (raft sendHeartbeat), so they do not reveal entries that the leader has discarded,
 * and that only a snapshot can deliver.
 */
export class PolledProgress extends ProgressTracker {
  readonly #options: PolledProgressOptions;

  constructor(options: PolledProgressOptions) {
    super(options.commit, RATE_DECAY);
    this.#options = options;
  }

  /**
   * `msSinceCaughtUp` in seconds, rounded up to a multiple of ten, so that it stays constant while
   * nothing is missing.
   */
  get secondsSinceCaughtUp(): number | undefined {
    const { msSinceCaughtUp } = this;
    return msSinceCaughtUp === undefined ? undefined : 10 * Math.ceil(msSinceCaughtUp / 10_000);
  }

  /** Polls until the signal is aborted. */
  async run(): Promise<void> {
    const { ask, signal } = this.#options;
    while (!signal.aborted) {
      const sentMs = performance.now();
      const index = await ask(POLL_MS, signal);
      if (index === undefined) continue;
      this.recordResponse(index, sentMs);
      await sleep(POLL_MS, undefined, { signal }).catch(() => undefined);
    }
  }

  /** Records the leader's response `index` to a poll sent at `sentMs`, by performance.now(). */
  recordResponse(index: number, sentMs: number): void {
    this.measureRate(index, sentMs);
    this.record(Math.max(this.index, index), sentMs);
    this.#options.onAnswer();
  }
}
