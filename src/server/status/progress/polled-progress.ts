import { setTimeout as sleep } from 'node:timers/promises';
import { ProgressTracker } from './progress-tracker.ts';

/**
 * Interval for polling the leader. Entries that were committed at one poll count as missing if they
 * have not arrived by the next.
 */
const POLL_MS = 5_000;
/** Decay of the peak rate per poll, chosen so that it halves in an hour. */
const RATE_DECAY = 0.999;
/** The arrivals of this last period of contact show a burst that no poll has measured. */
const BURST_MS = 1_000;
const ARRIVAL_STEP_MS = 50;

export interface PolledProgressOptions {
  /** Returns the source's commit index as of this call, or undefined on timeout. */
  readonly ask: (timeoutMs: number, signal: AbortSignal) => Promise<number | undefined>;
  /** Returns the last local index that is known to be committed. */
  readonly commit: () => number;
  /** Called after each response. */
  readonly onAnswer: () => void;
  /** Called after each poll without one. */
  readonly onSilence?: () => void;
  /** Called up to 20 times a second while entries arrive. */
  readonly onArrivals?: () => void;
  /** Returns the time since the source's last message. */
  readonly silentMs?: () => number | undefined;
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
  /** The local commit index before each recent arrival. Oldest first. */
  #arrivals: { readonly atMs: number; readonly before: number }[] = [];
  #arrived = 0;
  /** Entries up to the last poll but one may have arrived late, which says nothing of the source's rate. */
  #backlogEnd = Number.POSITIVE_INFINITY;

  constructor(options: PolledProgressOptions) {
    super(options.commit, RATE_DECAY);
    this.#options = options;
  }

  /** Once the source has fallen silent, this includes the rate at which its last entries arrived. */
  override get rate(): number {
    return (this.#options.silentMs?.() ?? 0) < BURST_MS / 2 ? super.rate : this.rateIfLost;
  }

  /** What `rate` would be if nothing more arrived. This is stored, since the process may be lost too. */
  get rateIfLost(): number {
    const silentMs = this.#options.silentMs?.() ?? 0;
    const sinceCaughtUpMs = this.msSinceCaughtUp ?? Number.POSITIVE_INFINITY;
    const wasFollowing = sinceCaughtUpMs - silentMs < 2 * POLL_MS + BURST_MS;
    const fromMs = performance.now() - silentMs - BURST_MS;
    const first = this.#arrivals.find(({ atMs }) => atMs >= fromMs);
    if (!wasFollowing || first === undefined) return super.rate;
    const count = this.#arrived - Math.max(first.before, this.#backlogEnd);
    return Math.max(super.rate, (1_000 * count) / BURST_MS);
  }

  /** Call it when the local commit index has risen. */
  noteArrival(commit: number): void {
    const atMs = performance.now();
    if (atMs - (this.#arrivals.at(-1)?.atMs ?? Number.NEGATIVE_INFINITY) >= ARRIVAL_STEP_MS) {
      const recent = this.#arrivals.filter(each => each.atMs >= atMs - BURST_MS);
      this.#arrivals = [...recent, { atMs, before: this.#arrived }];
      this.#options.onArrivals?.();
    }
    this.#arrived = commit;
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
      if (index === undefined) {
        this.#options.onSilence?.();
        continue;
      }
      this.recordResponse(index, sentMs);
      await sleep(POLL_MS, undefined, { signal }).catch(() => undefined);
    }
  }

  /** Records the leader's response `index` to a poll sent at `sentMs`, by performance.now(). */
  recordResponse(index: number, sentMs: number): void {
    const wasCaughtUp = (this.msSinceCaughtUp ?? Number.POSITIVE_INFINITY) < 2 * POLL_MS;
    this.#backlogEnd = wasCaughtUp ? this.index : index;
    this.measureRate(index, sentMs);
    this.record(Math.max(this.index, index), sentMs);
    this.#options.onAnswer();
  }
}
