/** How a source is followed. Positions are compared within a kind only. */
export type SourceKind = (typeof SOURCE_KINDS)[number];

export const SOURCE_KINDS = ['raft', 'watch', 'zookeeper'] as const;

/** Names a step in the history of a source; in etcd's log, that is an entry. */
export interface Position {
  readonly index: number;
  readonly term: number;
}

/** One step in the history of a source: an entry of its log, a revision, a transaction. */
export interface Step extends Position {
  /** Kind of request, as raftpb.EntryType numbers them. */
  readonly type: number;
  /** The request as the source keeps it, which may have an ID: see entryId. Empty when a source reports only results. */
  readonly data: Uint8Array;
}

/** ZooKeeper counts the transactions of each leader from the next multiple of this. */
const EPOCH = 2 ** 32;

/** Counts the steps after `from` up to `to`; across a change of ZooKeeper's leader, those of the last one. */
export function stepsBetween(from: number, to: number): number {
  const isOtherEpoch = to - from > EPOCH / 2 && to >= EPOCH;
  return isOtherEpoch ? to % EPOCH : Math.max(0, to - from);
}
