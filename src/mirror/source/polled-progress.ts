import { setTimeout as sleep } from 'node:timers/promises';
import { ProgressTracker } from './progress-tracker.ts';

/** How often the leader is asked. Entries committed at one question count as missing if they have not come by the next. */
const ASK_MS = 5_000;
/** Decay factor of the peak rate per answer, so that it halves in an hour. */
const KEPT_SHARE = 0.999;

export interface AskedStandOptions {
  /** An index that was committed when it was called; undefined when none was told in time. */
  readonly ask: (timeoutMs: number, signal: AbortSignal) => Promise<number | undefined>;
  /** Last index known committed and held here. */
  readonly commit: () => number;
  /** Called after each answer. */
  readonly onAnswer: () => void;
  readonly signal: AbortSignal;
}

/**
 * How far the leader has committed, by its own word. Its heartbeats name only what we have acknowledged, so they say
 * nothing of entries that it no longer holds, and that its snapshot would have to bring (raft sendHeartbeat).
 */
export class AskedStand extends ProgressTracker {
  readonly #options: AskedStandOptions;

  constructor(options: AskedStandOptions) {
    super(options.commit, KEPT_SHARE);
    this.#options = options;
  }

  /** `sinceLevelMs` in seconds, in steps of ten: it does not change while nothing is missing. */
  get levelSeconds(): number | undefined {
    const { sinceLevelMs } = this;
    return sinceLevelMs === undefined ? undefined : 10 * Math.ceil(sinceLevelMs / 10_000);
  }

  /** Asks until the signal is aborted. */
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

  /** Notes the leader's answer `index` to a question asked at `askedMs`, by performance.now(). */
  answered(index: number, askedMs: number): void {
    this.measureRate(index, askedMs);
    this.record(Math.max(this.index, index), askedMs);
    this.#options.onAnswer();
  }
}
