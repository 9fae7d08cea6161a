import type { Position } from './position.ts';

/**
 * Maps each index of a raft log to its term. A log of millions of entries has only a few terms, so
 * they are run-length encoded: a "run" is a range of consecutive entries with the same term. The
 * "base" is the position just before the first entry, as left by a snapshot or a trim.
 *
 * The learner keeps one instance for the entries that it has decided to append, and the log keeps
 * one for the entries that it holds.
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

  clone(): LogTerms {
    const copy = new LogTerms(this.#base);
    copy.#last = this.#last;
    copy.#runs = this.#runs.map(run => ({ ...run }));
    return copy;
  }

  /** Returns the term at `index`, or undefined outside base.index..lastIndex. */
  termAt(index: number): number | undefined {
    if (index === this.#base.index) return this.#base.term;
    if (index < this.#base.index || index > this.#last) return undefined;
    return this.#runs[this.#firstRun(({ first }) => first > index) - 1]?.term;
  }

  /**
   * Returns the first index whose term is at least `term`, or lastIndex + 1 if there is none. Terms
   * must never decrease.
   */
  firstIndexOfTerm(term: number): number {
    return this.#runs[this.#firstRun(run => run.term >= term)]?.first ?? this.#last + 1;
  }

  /**
   * Binary search for the first run that satisfies `predicate`, which must also hold for all later
   * runs. Returns the number of runs if there is none.
   */
  #firstRun(predicate: (run: { first: number; term: number }) => boolean): number {
    let low = 0;
    let high = this.#runs.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (predicate(this.#runs[middle] as { first: number; term: number })) high = middle;
      else low = middle + 1;
    }
    return low;
  }

  /** Appends an entry with this term at lastIndex + 1. */
  push(term: number): void {
    this.#last += 1;
    if (this.#runs.at(-1)?.term !== term) this.#runs.push({ first: this.#last, term });
  }

  /** Discards everything after `index`, but never the base. */
  truncate(index: number): void {
    this.#last = Math.max(this.#base.index, Math.min(this.#last, index));
    while ((this.#runs.at(-1)?.first ?? 0) > this.#last) this.#runs.pop();
  }

  /** Advances the base to `index`, which must be in the log. */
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
   * Returns the highest index at or below `index` whose term is at most `term`, or the base if
   * there is none (raft log.findConflictByTerm).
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
