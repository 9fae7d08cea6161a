import { setTimeout as sleep } from 'node:timers/promises';
import type { ByteString } from '../../../base/model/bytes.ts';
import type { Progress } from '../../../checkpoint/types.ts';
import type { GuardedCommits } from '../guarded-commits.ts';
import { PacedCommits } from '../paced-commits.ts';
import type { KeyOp } from '../planner/key-op.ts';

interface Batch {
  readonly checkpoint: Progress;
  readonly ops: ReadonlyMap<ByteString, KeyOp>;
}

/**
 * Sends the batches of a snapshot to the destination without waiting for each response. Each
 * transaction is conditional on the one before, so a batch that overtakes another is refused. It is
 * then resent unchanged, before any later batch.
 */
export class PipelinedBatches {
  readonly #commits: GuardedCommits;
  readonly #signal: AbortSignal;
  readonly #paced: PacedCommits;
  /** One promise per batch, in order. Each resolves and is removed when its result is recorded. */
  readonly #inFlight: Promise<void>[] = [];
  /** Refused batches that must be resent, in order. */
  #refused: Batch[] = [];

  constructor(commits: GuardedCommits, signal: AbortSignal) {
    this.#commits = commits;
    this.#paced = new PacedCommits(commits);
    this.#signal = signal;
  }

  /** Resolves when the batch has been sent. May reject with the failure of an earlier batch. */
  async send(batch: Batch): Promise<void> {
    while (!(await this.#waitToSend()));
    const recorded = this.#paced.send(batch.checkpoint, batch.ops, result => {
      void this.#inFlight.shift();
      if (result === 'refused') this.#refused.push(batch);
    });
    // The next caller that waits receives the failure, `drain` at the latest. Until then it must
    // not count as an unhandled rejection.
    recorded.catch(() => undefined);
    this.#inFlight.push(recorded);
  }

  /** Resolves when all batches sent so far are committed. */
  async drain(): Promise<void> {
    await Promise.all(this.#inFlight);
    for (const { checkpoint, ops } of this.#refused) await this.#commits.commit(checkpoint, ops);
    this.#refused = [];
  }

  /**
   * Returns true if a batch may be sent now. Otherwise waits and returns false, and the caller must
   * try again.
   */
  async #waitToSend(): Promise<boolean> {
    if (!this.#paced.mayPipeline || this.#refused.length > 0) {
      await this.drain();
      return false;
    }
    const { waitMs } = this.#paced;
    if (waitMs === 0) return true;
    if (Number.isFinite(waitMs)) await sleep(waitMs);
    else await this.#inFlight[0];
    this.#signal.throwIfAborted();
    return false;
  }
}
