import { isInFuture, type TimeMark } from '../store/time-marks.ts';

/** Commits within this time share a mark, which has the time of the last. */
const RESOLUTION_MS = 50;
/** While nothing is committed, a mark says so this often. */
export const IDLE_MARK_MS = 1_000;
/** A longer silence is an outage. */
const SILENCE_MS = 3_000;
/** A passive instance's knowledge of being caught up can be 20 s old when all is well. */
const BEHIND_MS = 25_000;

/** Turns commits and signs of life into time marks, which tell an idle source from an outage. */
export class Arrivals {
  readonly #marks: TimeMark[] = [];
  #index: number;
  /** When the last mark was begun. */
  #markedMs = Number.NEGATIVE_INFINITY;
  #contactMs = Number.NEGATIVE_INFINITY;
  /** Having been caught up before this time says nothing about the entries since the last outage. */
  #staleBeforeMs = Number.NEGATIVE_INFINITY;
  #caughtUpMs = Number.NEGATIVE_INFINITY;

  constructor(index: number) {
    this.#index = index;
  }

  get hasMarks(): boolean {
    return this.#marks.length > 0;
  }

  /** True if entries arrive as the source commits them. */
  isCurrent(nowMs: number): boolean {
    return (
      nowMs - this.#contactMs <= SILENCE_MS &&
      nowMs - this.#caughtUpMs <= BEHIND_MS &&
      this.#caughtUpMs > this.#staleBeforeMs
    );
  }

  commit(index: number, nowMs: number): void {
    if (index <= this.#index) return;
    this.#noteContact(nowMs);
    this.#index = index;
    const isLate = !this.isCurrent(nowMs);
    const sharesMark =
      nowMs - this.#markedMs < RESOLUTION_MS && this.#marks.at(-1)?.isLate === isLate;
    if (sharesMark) this.#marks.pop();
    else this.#markedMs = nowMs;
    this.#marks.push({ index, timeMs: nowMs, isLate });
  }

  /** @param caughtUpMs the last time at which the source had nothing that the log lacks */
  contact(caughtUpMs: number | undefined, nowMs: number): void {
    this.#noteContact(nowMs);
    this.#caughtUpMs = caughtUpMs ?? this.#caughtUpMs;
    if (nowMs - this.#markedMs < IDLE_MARK_MS || !this.isCurrent(nowMs)) return;
    this.#markedMs = nowMs;
    this.#marks.push({ index: this.#index, timeMs: nowMs, isLate: false });
  }

  /** Removes and returns the marks whose entries are on disk. */
  take(durableIndex: number): TimeMark[] {
    return this.#marks.splice(0, this.#marks.findLastIndex(mark => mark.index <= durableIndex) + 1);
  }

  #noteContact(nowMs: number): void {
    if (nowMs - this.#contactMs > SILENCE_MS) this.#staleBeforeMs = nowMs - SILENCE_MS;
    // The clock was set back, so the times noted so far cannot be compared with later ones.
    if (isInFuture(this.#contactMs, nowMs))
      this.#markedMs = this.#staleBeforeMs = this.#caughtUpMs = Number.NEGATIVE_INFINITY;
    this.#contactMs = nowMs;
  }
}
