import type { Logger } from '../../../base/logger.ts';

/**
 * Tracks whether the destination has caught up with the source. A busy source is a moving target,
 * so the goal is fixed: the first commit index that the source reported (the `barrier`). If
 * committed entries later stop arriving, the destination must catch up again, to the source's
 * commit index at that time.
 */
export class CatchUp {
  readonly #logger: Logger;
  readonly #onDone: () => void;
  #barrier: number | undefined;
  #isDone = false;

  constructor(logger: Logger, onDone: () => void) {
    this.#logger = logger;
    this.#onDone = onDone;
  }

  get isDone(): boolean {
    return this.#isDone;
  }

  /** The index that the destination must confirm; undefined until the leader has reported one. */
  get barrier(): number | undefined {
    return this.#barrier;
  }

  /**
   * Records the leader's commit index. `isMissing` is true if entries that it committed several
   * seconds ago have still not arrived.
   */
  sourceCommitted(index: number, isMissing: boolean): void {
    if (this.#isDone && isMissing) {
      this.#isDone = false;
      this.#logger.warn({ index }, 'entries that the primary has committed are not arriving');
    }
    if (isMissing || this.#barrier === undefined) this.#barrier = index;
  }

  /** Moves the goal to `index`, after entries were held back on purpose. */
  restart(index: number, confirmed: number): void {
    if (this.#barrier === undefined || index <= confirmed) return;
    this.#barrier = index;
    this.#isDone = false;
  }

  /** Records that the destination has confirmed all entries up to `index`. */
  confirmed(index: number): void {
    if (this.#isDone || this.#barrier === undefined || index < this.#barrier) return;
    this.#isDone = true;
    this.#logger.info({ index: this.#barrier }, 'caught up with the primary');
    this.#onDone();
  }
}
