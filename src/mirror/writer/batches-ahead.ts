import { setTimeout as sleep } from 'node:timers/promises';
import type { ByteString } from '../../base/model/bytes.ts';
import type { GuardedCommits } from './guarded-commits.ts';
import { PacedCommits } from './paced-commits.ts';
import type { KeyOp } from './planner/key-op.ts';
import type { Checkpoint } from './types.ts';

interface Batch {
  readonly checkpoint: Checkpoint;
  readonly ops: ReadonlyMap<ByteString, KeyOp>;
}

/**
 * Sends batches of fixed content without waiting for each one's answer. A batch that was refused because it had
 * overtaken another is sent again unchanged, before any later batch.
 */
export class BatchesAhead {
  readonly #commits: GuardedCommits;
  readonly #signal: AbortSignal;
  readonly #paced: PacedCommits;
  /** One promise for each sent batch, in order; it resolves and is removed when the batch's result is recorded. */
  readonly #underWay: Promise<void>[] = [];
  /** Batches that were refused and have to be sent again, in order. */
  #refused: Batch[] = [];

  constructor(commits: GuardedCommits, signal: AbortSignal) {
    this.#commits = commits;
    this.#paced = new PacedCommits(commits);
    this.#signal = signal;
  }

  /** Resolves when the batch is sent. Errors: those of GuardedCommits.commit, for an earlier batch; the signal's reason. */
  async send(batch: Batch): Promise<void> {
    while (!(await this.#mayBeSent()));
    const noted = this.#paced.send(batch.checkpoint, batch.ops, result => {
      this.#underWay.shift();
      if (result === 'refused') this.#refused.push(batch);
    });
    // A failure reaches the next caller that waits, `settle` at the latest; until then it must not count as unhandled.
    noted.catch(() => undefined);
    this.#underWay.push(noted);
  }

  /** Resolves when all sent batches are at the destination. Errors: those of `send`. */
  async settle(): Promise<void> {
    await Promise.all(this.#underWay);
    for (const { checkpoint, ops } of this.#refused) await this.#commits.commit(checkpoint, ops);
    this.#refused = [];
  }

  /** Returns true when a batch may be sent now; false after waiting for something, and the caller must then ask again. */
  async #mayBeSent(): Promise<boolean> {
    if (!this.#paced.maySendOnTop || this.#refused.length > 0) {
      await this.settle();
      return false;
    }
    const { waitMs } = this.#paced;
    if (waitMs === 0) return true;
    if (Number.isFinite(waitMs)) await sleep(waitMs);
    else await this.#underWay[0];
    this.#signal.throwIfAborted();
    return false;
  }
}
