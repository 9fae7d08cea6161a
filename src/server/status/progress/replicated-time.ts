import { isRehearsalOpen } from '../../../status/rehearsal-status.ts';
import type { Status } from '../status.ts';

/** With more, every second one is dropped. The result is then older than it could be, never newer. */
const MAX_MARKS = 4_096;
const MARK_INTERVAL_MS = 100;

/** Every entry that the source had committed at `atMs` has an index up to `index`. */
interface Mark {
  readonly index: number;
  readonly atMs: number;
}

/**
 * Finds the latest time up to which the destination has every write of the source. The lag cannot
 * tell: it starts when an entry arrives, which after an outage is long after it was written.
 * Call `sample` about once a second.
 */
export class ReplicatedTime {
  #direction = '';
  /** Oldest first. */
  #marks: Mark[] = [];
  #atMs: number | undefined;

  /** Returns undefined until the destination has caught up once in this direction. */
  sample(status: Status, nowMs: number): number | undefined {
    const { source, positions, destination, phase, direction, switchover } = status;
    const key = `${direction?.source} ${switchover?.count}`;
    if (key !== this.#direction) [this.#direction, this.#marks, this.#atMs] = [key, [], undefined];
    const isFollowing = phase !== 'promoted' && phase !== 'rehearsing' && !isRehearsalOpen(status);
    // A source that is opened again may number its entries differently.
    if (!isFollowing || source.cluster_id === '0') this.#marks = [];
    else if (source.caught_up_seconds !== undefined)
      this.#mark({ index: positions.committed, atMs: nowMs - 1_000 * source.caught_up_seconds });
    if (positions.confirmed === 0 || !destination.consistent) return this.#atMs;
    const reached = this.#marks.findLastIndex(({ index }) => index <= positions.confirmed);
    this.#atMs = this.#marks[reached]?.atMs ?? this.#atMs;
    this.#marks.splice(0, Math.max(0, reached));
    return this.#atMs;
  }

  #mark(mark: Mark): void {
    const last = this.#marks.at(-1);
    if (last !== undefined && mark.index < last.index) this.#marks = [];
    else if (last !== undefined && mark.atMs < last.atMs + MARK_INTERVAL_MS) return;
    if (this.#marks.length >= MAX_MARKS) this.#marks = this.#marks.filter((_, i) => i % 2 === 0);
    this.#marks.push(mark);
  }
}
