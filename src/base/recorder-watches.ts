import { pause } from './util/pause.ts';

const CLOSE_MS = 2_000;
const CLOSE_POLL_MS = 50;

/**
 * The watches with which this process records a primary's deletions. They stay open, because a
 * compaction may follow a write at once, and etcd's metrics cannot tell them from a client's.
 */
export class RecorderWatches {
  #open = 0;
  #suspensions = 0;

  /** Each has a stream of its own. */
  get open(): number {
    return this.#open;
  }

  /** While this is true, a recorder closes its watches after each read. */
  get isSuspended(): boolean {
    return this.#suspensions > 0;
  }

  /** Counts watches as open until the result is disposed of. */
  track(count: number): Disposable {
    this.#open += count;
    return {
      [Symbol.dispose]: () => {
        this.#open -= count;
      },
    };
  }

  /** Waits a moment for the watches to close, and keeps them brief while `work` runs. */
  async whileSuspended<T>(work: () => Promise<T>, signal: AbortSignal): Promise<T> {
    this.#suspensions += 1;
    try {
      for (let ms = 0; this.#open > 0 && ms < CLOSE_MS; ms += CLOSE_POLL_MS)
        await pause(CLOSE_POLL_MS, signal);
      return await work();
    } finally {
      this.#suspensions -= 1;
    }
  }
}
