import type { Position } from './position.ts';

/**
 * Which term each index of the log has, as runs: a log of millions of entries has a handful of terms.
 * Pure bookkeeping, kept by the learner for what it has decided to append and by the log for what
 * it holds.
 */
export class LogTerms {
  #base: Position;
  #last: number;
  /** Ascending; `first` is the first index of the run. */
  #runs: { first: number; term: number }[] = [];

  constructor(base: Position) {
    this.#base = base;
    this.#last = base.index;
  }

  get base(): Position {
    return this.#base;
  }

  get lastIndex(): number {
    return this.#last;
  }

  get lastTerm(): number {
    return this.#runs.at(-1)?.term ?? this.#base.term;
  }

  /** Returns an independent copy. */
  clone(): LogTerms {
    const copy = new LogTerms(this.#base);
    copy.#last = this.#last;
    copy.#runs = this.#runs.map(run => ({ ...run }));
    return copy;
  }

  /** Term of base.index..lastIndex; undefined outside. */
  termAt(index: number): number | undefined {
    if (index === this.#base.index) return this.#base.term;
    if (index < this.#base.index || index > this.#last) return undefined;
    return this.#runs[this.#firstRun(({ first }) => first > index) - 1]?.term;
  }

  /** The first index whose term is at least `term`, where terms never fall; behind the last index when there is none. */
  firstIndexOfTerm(term: number): number {
    return this.#runs[this.#firstRun(run => run.term >= term)]?.first ?? this.#last + 1;
  }

  /**
   * Finds the first run for which `isFound` holds, as it must for all later ones; the number of runs when there is
   * none.
   */
  #firstRun(isFound: (run: { first: number; term: number }) => boolean): number {
    let low = 0;
    let high = this.#runs.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (isFound(this.#runs[middle] as { first: number; term: number })) high = middle;
      else low = middle + 1;
    }
    return low;
  }

  /** Adds lastIndex+1 with its term. */
  push(term: number): void {
    this.#last += 1;
    if (this.#runs.at(-1)?.term !== term) this.#runs.push({ first: this.#last, term });
  }

  /** Forgets everything after `index` (not below the base). */
  truncate(index: number): void {
    this.#last = Math.max(this.#base.index, Math.min(this.#last, index));
    while ((this.#runs.at(-1)?.first ?? 0) > this.#last) this.#runs.pop();
  }

  /** Moves the base up to `index`, which must be held. */
  trim(index: number): void {
    const term = this.termAt(index);
    if (term === undefined || index <= this.#base.index) return;
    this.#base = { index, term };
    while (this.#runs.length > 0) {
      const next = this.#runs[1];
      const end = next === undefined ? this.#last : next.first - 1;
      if (end > index) break;
      this.#runs.shift();
    }
    const first = this.#runs[0];
    if (first !== undefined && first.first <= index) first.first = index + 1;
  }

  /**
   * Highest index at or below `index` whose term is at most `term`; the base when there is none (raft
   * log.findConflictByTerm).
   */
  lastIndexWithTermAtMost(index: number, term: number): number {
    let at = Math.min(index, this.#last);
    for (let i = this.#runs.length - 1; i >= 0; i -= 1) {
      const run = this.#runs[i] as { first: number; term: number };
      if (run.first > at) continue;
      if (run.term <= term) return at;
      at = run.first - 1;
    }
    return Math.max(at, this.#base.index);
  }
}
