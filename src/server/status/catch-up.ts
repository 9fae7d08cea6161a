import type { Logger } from '../../base/logger.ts';

/**
 * Tracks whether the destination has caught up with the source: it has once the first index that the source reported is
 * confirmed. When committed entries fail to arrive, it has to catch up again, to the source's index at that time.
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

  /** The index that has to be confirmed; undefined until the leader has told it. */
  get barrier(): number | undefined {
    return this.#barrier;
  }

  /** Notes that the leader has committed `index`. `isMissing`: entries that it committed some seconds ago have not come. */
  told(index: number, isMissing: boolean): void {
    if (this.#isDone && isMissing) {
      this.#isDone = false;
      this.#logger.warn({ index }, 'entries that the source has committed do not come');
    }
    if (isMissing || this.#barrier === undefined) this.#barrier = index;
  }

  /** The destination has entries up to `index`. */
  confirmed(index: number): void {
    if (this.#isDone || this.#barrier === undefined || index < this.#barrier) return;
    this.#isDone = true;
    this.#logger.info({ index: this.#barrier }, 'caught up with the source');
    this.#onDone();
  }
}
