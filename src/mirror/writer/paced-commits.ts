import type { ByteString } from '../../base/model/bytes.ts';
import type { Progress } from '../../checkpoint/types.ts';
import type { GuardedCommits } from './guarded-commits.ts';
import type { KeyOp } from './planner/key-op.ts';
import { Pacing } from './planner/pacing.ts';

/**
 * Receives a batch's result (`there` means committed) and its duration in milliseconds, before
 * anything else can be sent.
 */
type OnResult = (result: 'committed' | 'refused', tookMs: number) => void;

/**
 * Sends batches to the destination without waiting for earlier responses, with the concurrency and
 * spacing that planner/pacing.ts chooses. A batch that overtakes its predecessor is refused, since
 * GuardedCommits makes each transaction conditional on the one before. The caller must then resend
 * it.
 */
export class PacedCommits {
  readonly #commits: GuardedCommits;
  readonly #pacing = new Pacing();
  #inFlight = 0;
  /** True once an in-flight batch was refused, which means that the rest will be refused too. */
  #isRefused = false;

  constructor(commits: GuardedCommits) {
    this.#commits = commits;
  }

  /** The number of sent batches whose result has not been reported yet. */
  get inFlight(): number {
    return this.#inFlight;
  }

  /**
   * True if another batch may follow those in flight. GuardedCommits drops a transaction a moment
   * before `send` reports its result. The two counts differ in between, and a new batch could then
   * skip entries that were just refused.
   */
  get mayPipeline(): boolean {
    return this.#commits.inFlight === this.#inFlight && !this.#commits.isRetrying;
  }

  /** Milliseconds until the next batch may be sent; Infinity if a response must arrive first. */
  get waitMs(): number {
    return this.#pacing.waitMs(this.#inFlight, performance.now());
  }

  /** See `Pacing.isProbeDue`. */
  get isProbeDue(): boolean {
    return this.#pacing.isProbeDue(performance.now());
  }

  /** Sends a batch, and resolves after passing its result to `onResult`. */
  async send(
    progress: Progress,
    ops: ReadonlyMap<ByteString, KeyOp>,
    onResult: OnResult,
  ): Promise<void> {
    const sentMs = performance.now();
    const wasAlone = this.#inFlight === 0;
    this.#pacing.onSent(sentMs);
    this.#inFlight += 1;
    const result = await this.#commits.commitPipelined(progress, ops);
    this.#inFlight -= 1;
    const nowMs = performance.now();
    const tookMs = nowMs - sentMs;
    if (result === 'committed')
      this.#pacing.onCommitted({ tookMs, ops: ops.size, wasAlone }, nowMs);
    else {
      if (!this.#isRefused) this.#pacing.onOvertaken();
      this.#isRefused = this.#inFlight > 0;
    }
    onResult(result, tookMs);
  }
}
