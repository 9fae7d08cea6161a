import type { ByteString } from '../../base/model/bytes.ts';
import type { GuardedCommits } from './guarded-commits.ts';
import type { KeyOp } from './planner/key-op.ts';
import { Pacing } from './planner/pacing.ts';
import type { Checkpoint } from './types.ts';

/** Told the result of a batch, and how many milliseconds it took, before anything else can be sent. */
type Noted = (result: 'there' | 'refused', tookMs: number) => void;

/**
 * Guarded commits that are sent ahead of the answers before them, as many and as far apart as it pays
 * (planner/pacing.ts).
 */
export class PacedCommits {
  readonly #commits: GuardedCommits;
  readonly #pacing = new Pacing();
  #underWay = 0;
  /** True when a batch under way was refused, so that the rest will be refused too. */
  #isRefused = false;

  constructor(commits: GuardedCommits) {
    this.#commits = commits;
  }

  /** The number of sent batches whose result is not reported yet. */
  get underWay(): number {
    return this.#underWay;
  }

  /**
   * True when another batch may be sent on top of those under way. GuardedCommits forgets a transaction a moment before
   * `send` reports its result: in between the counts differ, and a new batch could go past entries that were just
   * refused.
   */
  get maySendOnTop(): boolean {
    return this.#commits.underWay === this.#underWay && !this.#commits.isRepeating;
  }

  /** Milliseconds until the next batch may be sent; Infinity = not before one under way is answered. */
  get waitMs(): number {
    return this.#pacing.waitMs(this.#underWay, performance.now());
  }

  /** Sends a batch, and resolves when `noted` has been told the result. Errors: those of GuardedCommits.commitAhead. */
  async send(
    checkpoint: Checkpoint,
    ops: ReadonlyMap<ByteString, KeyOp>,
    noted: Noted,
  ): Promise<void> {
    const sentMs = performance.now();
    const wasAlone = this.#underWay === 0;
    this.#pacing.sent(sentMs);
    this.#underWay += 1;
    const result = await this.#commits.commitAhead(checkpoint, ops);
    this.#underWay -= 1;
    const nowMs = performance.now();
    if (result === 'there') this.#pacing.answered(nowMs - sentMs, wasAlone, nowMs);
    else {
      if (!this.#isRefused) this.#pacing.overtaken();
      this.#isRefused = this.#underWay > 0;
    }
    noted(result, nowMs - sentMs);
  }
}
