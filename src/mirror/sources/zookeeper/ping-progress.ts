import { ProgressTracker } from '../../../server/status/progress/progress-tracker.ts';

/**
 * Decay factor of the peak rate per ping. At one ping per second, the rate halves in about an hour.
 */
const RATE_DECAY = 0.9998;
/**
 * The first ping after a `barrier` request may already have been in flight. The second cannot have
 * been.
 */
const PINGS_TO_WAIT = 2;
/**
 * One ping is enough if it arrives this long after the request: no ping is in flight for that long.
 * This saves time when ZooKeeper's `tickTime` is long.
 */
const IN_FLIGHT_MS = 2_000;
const POLL_MS = 100;
/** The longest wait for a position, even from a server that keeps sending. */
const MAX_WAIT_MS = 180_000;

export interface PingProgressOptions {
  /** Returns the last zxid received. */
  readonly received: () => number;
  readonly onProgress: () => void;
  /** True while the connection is alive, so that a ping can be expected. */
  readonly isResponsive: () => boolean;
}

/**
 * Tracks the latest zxid reported by the leader, whose pings carry the last transaction that it has
 * proposed. Lag is measured against it, and a promotion waits for it through `barrier`.
 */
export class PingProgress extends ProgressTracker {
  readonly #options: PingProgressOptions;
  #pings = 0;
  readonly #waiting = new Set<() => void>();

  constructor(options: PingProgressOptions) {
    super(options.received, RATE_DECAY);
    this.#options = options;
  }

  /** Records a ping. A new leader reports the start of its epoch, which is not a transaction. */
  recordPing(zxid: number): void {
    const { received, onProgress } = this.#options;
    const nowMs = performance.now();
    const isEpochStart = zxid % 2 ** 32 === 0;
    const index = isEpochStart ? received() : zxid;
    // The distance between zxids of different epochs is not a number of transactions.
    if (index - this.index < 2 ** 32) this.measureRate(index, nowMs);
    // At the start of an epoch the position may go back: an earlier ping may have reported a
    // proposal that was lost with its leader.
    this.record(isEpochStart ? index : Math.max(this.index, index), nowMs);
    this.#pings += 1;
    onProgress();
    for (const wake of this.#waiting) wake();
  }

  /**
   * Records that the ensemble has a transaction that cannot be applied until a snapshot has
   * arrived.
   */
  recordAhead(zxid: number): void {
    this.recordMissing(zxid);
    this.#options.onProgress();
  }

  /**
   * Returns an index that covers everything committed before this call, or undefined on timeout.
   * The timeout only runs while the server is unresponsive: a healthy one takes up to half a tick
   * for its next ping, and longer while it sends a snapshot.
   */
  async barrier(timeoutMs: number, signal: AbortSignal): Promise<number | undefined> {
    const targetPings = this.#pings + PINGS_TO_WAIT;
    const startedMs = performance.now();
    let remainingMs = timeoutMs;
    return await new Promise(resolve => {
      const end = (index: number | undefined): void => {
        clearInterval(timer);
        signal.removeEventListener('abort', giveUp);
        this.#waiting.delete(check);
        resolve(index);
      };
      const giveUp = (): void => end(undefined);
      const check = (): void => {
        if (this.#pings >= targetPings || performance.now() - startedMs >= IN_FLIGHT_MS)
          end(this.index);
      };
      const timer = setInterval(() => {
        if (!this.#options.isResponsive()) remainingMs -= POLL_MS;
        if (remainingMs <= 0 || performance.now() - startedMs >= MAX_WAIT_MS) giveUp();
      }, POLL_MS);
      signal.addEventListener('abort', giveUp);
      this.#waiting.add(check);
      if (signal.aborted) giveUp();
    });
  }
}
