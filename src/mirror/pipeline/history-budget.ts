/** The share of the remaining quota that may be written between two compactions. */
const SHARE = 1 / 8;

export interface Usage {
  readonly revision: number;
  /** The part of the database that is in use. */
  readonly bytes: number;
  readonly quotaBytes: number;
}

/**
 * Decides when to compact, by space rather than by age: a quiet standby keeps its history for checks
 * and watchers, and a busy one stays within its quota. Each compaction spares everything that was
 * written since the previous one.
 */
export class HistoryBudget {
  /** The start of the current period, with the lowest usage since, because etcd frees space gradually. */
  #start: Usage | undefined;

  /** Returns the revision to compact at, if a compaction is due. */
  observe(usage: Usage): number | undefined {
    const start = this.#start ?? usage;
    this.#start = { ...start, bytes: Math.min(start.bytes, usage.bytes) };
    const isSpent = usage.bytes - start.bytes >= SHARE * (usage.quotaBytes - usage.bytes);
    return isSpent && usage.revision > start.revision ? start.revision : undefined;
  }

  /** Begins the next period. */
  renew(usage: Usage): void {
    this.#start = usage;
  }
}
