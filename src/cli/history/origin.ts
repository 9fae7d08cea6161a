import type { Commit } from '../../etcd/bbolt/meta.ts';

/** What `history`, `undo` or `restore` has read. Their JSON has it as `input`. */
export interface Origin {
  /** `log` is the service's local raft log, and `cluster` stands for etcd's own revisions. */
  readonly kind: 'history' | 'archive' | 'log' | 'wal' | 'snapshot' | 'cluster' | 'save';
  /** The file, folder or URL. For a cluster, it is the download, if one was needed. */
  readonly path?: string;
  /** The backup that the log, the WAL or the cluster's revisions continue. */
  readonly snapshot?: string | undefined;
  /** True for a cluster without a quorum, whose lost members may have had later writes. */
  readonly may_be_behind?: true | undefined;
  /** For a WAL, the commit of `snapshot` that it continues. */
  readonly commit?: Commit | undefined;
  /** Why a member's database, or its last commit, was not read. */
  readonly damage?: string | undefined;
}
