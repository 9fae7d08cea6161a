import type { ByteString } from '../../base/model/bytes.ts';
import type { GuardedCommits } from './guarded-commits.ts';
import type { KeyOp } from './planner/key-op.ts';
import { Pacing } from './planner/pacing.ts';
import type { Checkpoint } from './types.ts';

/** Receives a batch's result and its duration in milliseconds, before anything else can be sent. */
type Noted = (result: 'there' | 'refused', tookMs: number) => void;

/** Pipelines guarded commits, with the concurrency and spacing that planner/pacing.ts chooses. */
export class PacedCommits {
  readonly #commits: GuardedCommits;
  readonly #pacing = new Pacing();
  #underWay = 0;
  /** True once an in-flight batch was refused, which means that the rest will be refused too. */
  #isRefused = false;

  constructor(commits: GuardedCommits) {
    this.#commits = commits;
  }

  /** The number of sent batches whose result has not been reported yet. */
  get underWay(): number {
    return this.#underWay;
  }

  /**
   * True if another batch may follow those in flight. GuardedCommits drops a transaction a moment
   * before `send` reports its result. The two counts differ in between, and a new batch could then
   * skip entries that were just refused.
   */
  get maySendOnTop(): boolean {
    return this.#commits.underWay === this.#underWay && !this.#commits.isRepeating;
  }

  /** Milliseconds until the next batch may be sent; Infinity if a response must arrive first. */
  get waitMs(): number {
    return this.#pacing.waitMs(this.#underWay, performance.now());
  }

  /** Sends a batch, and resolves after passing its result to `onResult`. */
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
