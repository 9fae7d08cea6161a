/** How a source is followed. Positions are compared within a kind only. */
export type SourceKind = (typeof SOURCE_KINDS)[number];

const SOURCE_KINDS = ['raft', 'watch', 'zookeeper'] as const;

export function isSourceKind(value: unknown): value is SourceKind {
  return SOURCE_KINDS.some(kind => kind === value);
}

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
