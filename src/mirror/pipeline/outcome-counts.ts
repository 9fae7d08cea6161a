import type { Outcome } from '../../base/model/changes.ts';

/**
 * Counts entries by outcome between two calls of `take`. A metrics counter is too slow to update
 * for every entry.
 */
export class OutcomeCounts {
  #counts = new Map<Outcome['kind'], number>();

  count({ kind }: Outcome): void {
    this.#counts.set(kind, (this.#counts.get(kind) ?? 0) + 1);
  }

  /** Returns the counts and resets them. */
  take(): ReadonlyMap<Outcome['kind'], number> {
    const counts = this.#counts;
    this.#counts = new Map();
    return counts;
  }
}
