import { setTimeout as sleep } from 'node:timers/promises';

const INTERVAL_MS = 200;

/** Inserts rows continuously, and records when each insert succeeded. */
export class RowWriter {
  readonly #insert: (row: number) => Promise<unknown>;
  readonly #writtenMs: number[] = [];
  readonly #rows: number[] = [];
  readonly #end: Promise<void>;
  #isStopped = false;

  /**
   * @param insert resolves when the row is acknowledged, and must otherwise reject within a few
   *   seconds
   */
  constructor(insert: (row: number) => Promise<unknown>) {
    this.#insert = insert;
    this.#end = this.#run();
  }

  async #run(): Promise<void> {
    for (let row = 1; !this.#isStopped; row += 1) {
      const isWritten = await this.#insert(row).then(
        () => true,
        () => false,
      );
      if (isWritten) {
        this.#rows.push(row);
        this.#writtenMs.push(performance.now());
      }
      await sleep(INTERVAL_MS);
    }
  }

  /** The numbers of all acknowledged rows. */
  get rows(): readonly number[] {
    return this.#rows;
  }

  /**
   * The longest gap between writes since `sinceMs`, in seconds, including a gap that has not ended
   * yet.
   */
  longestPause(sinceMs: number): number {
    let longest = 0;
    let last = sinceMs;
    for (const ms of [...this.#writtenMs, performance.now()]) {
      if (ms < sinceMs) continue;
      longest = Math.max(longest, ms - last);
      last = ms;
    }
    return longest / 1_000;
  }

  hasWrittenSince(ms: number): boolean {
    return (this.#writtenMs.at(-1) ?? 0) > ms;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isStopped = true;
    await this.#end;
  }
}
