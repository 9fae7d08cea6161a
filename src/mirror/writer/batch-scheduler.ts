import type { TxnLimits } from '../../config/txn-limits.ts';
import type { EntryQueue } from './entry-queue.ts';
import type { PacedCommits } from './paced-commits.ts';
import { type Batch, isKeysOnly, type Planned, planBatch } from './planner/batch.ts';
import { MAX_PROBE_OPS } from './planner/pacing.ts';
import type { EntryEffects } from './types.ts';

/**
 * During a backlog, a batch that is not full is sent only this long after the previous one. Each
 * batch has a fixed cost on both sides.
 */
const MAX_FILL_MS = 50;

/**
 * Decides when the writer's next batch is due, and which of the queued entries go into it. A batch
 * waits for the pacing, and during a backlog also until it is full.
 */
export class BatchScheduler {
  readonly #queue: EntryQueue;
  readonly #paced: Pick<PacedCommits, 'waitMs' | 'isProbeDue'>;
  readonly #limits: TxnLimits;
  /** True if more entries are about to be added. */
  #hasMore = false;
  #sentMs = Number.NEGATIVE_INFINITY;

  constructor(
    queue: EntryQueue,
    paced: Pick<PacedCommits, 'waitMs' | 'isProbeDue'>,
    limits: TxnLimits,
  ) {
    this.#queue = queue;
    this.#paced = paced;
    this.#limits = limits;
  }

  /** Milliseconds until the next batch is due; Infinity if a response must arrive first. */
  get delayMs(): number {
    if (this.#queue.waiting === 0) return 0;
    const fillMs = this.#isFilling ? this.#sentMs + MAX_FILL_MS - performance.now() : 0;
    return Math.max(this.#paced.waitMs, fillMs);
  }

  /**
   * Queues an entry. Returns true if the next batch was waiting for more entries, and no longer is.
   *
   * @param hasMore true if the entry after it is already available
   */
  add(entry: EntryEffects, hasMore: boolean): boolean {
    const wasFilling = this.#isFilling;
    this.#queue.push(entry);
    this.#hasMore = hasMore;
    return wasFilling && !this.#isFilling;
  }

  /**
   * Plans the next batch. During a backlog, one that measures the round trip is kept small.
   * Otherwise it takes all waiting entries, because the rest would lag by another round trip.
   */
  plan(): Planned | undefined {
    const { entries, sent } = this.#queue;
    const planned = planBatch(entries, this.#limits, sent);
    const batch = planned !== undefined && 'batch' in planned ? planned.batch : undefined;
    const isLarge = batch !== undefined && batch.ops.size > MAX_PROBE_OPS && isKeysOnly(batch);
    const isBacklog = this.#hasMore || this.#queue.fillsBatch(this.#limits);
    return isLarge && isBacklog && this.#paced.isProbeDue
      ? planBatch(entries, { ...this.#limits, batchOps: 1 }, sent)
      : planned;
  }

  markSent({ entries }: Batch): void {
    this.#queue.markSent(entries);
    this.#sentMs = performance.now();
  }

  get #isFilling(): boolean {
    return this.#hasMore && !this.#queue.fillsBatch(this.#limits);
  }
}
