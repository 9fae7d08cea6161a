/** How a source is read. Positions are comparable only within one kind. */
export type SourceKind = (typeof SOURCE_KINDS)[number];

export const SOURCE_KINDS = ['raft', 'watch', 'zookeeper'] as const;

/** Identifies an entry in a source's history. `index` is a raft index, a revision or a zxid. */
export interface Position {
  readonly index: number;
  readonly term: number;
}

/**
 * One ordered unit of change from a source: a raft entry, a revision or a ZooKeeper transaction.
 */
export interface SourceEntry extends Position {
  /** The entry type, numbered as in raftpb.EntryType. */
  readonly type: number;
  /**
   * The request as the source logged it, which may carry an ID (see `entryId`). Empty if the source
   * reports only results.
   */
  readonly data: Uint8Array;
  /** Identifies the results of an entry that has no request. Computed when it is read. */
  readonly digest?: bigint;
}

/**
 * A zxid has the leader's epoch in its upper 32 bits, so each new leader starts at the next
 * multiple of this.
 */
const ZXIDS_PER_EPOCH = 2 ** 32;

/** Returns the upper half of a zxid, which increases with every new leader. */
export function epochOf(zxid: number): number {
  return Math.floor(zxid / ZXIDS_PER_EPOCH);
}

/**
 * Counts the entries in (from, to]. If the range spans a ZooKeeper leader change, only those of the
 * last epoch are counted.
 */
export function countEntriesBetween(from: number, to: number): number {
  const spansEpochs = to - from > ZXIDS_PER_EPOCH / 2 && to >= ZXIDS_PER_EPOCH;
  return spansEpochs ? to % ZXIDS_PER_EPOCH : Math.max(0, to - from);
}
