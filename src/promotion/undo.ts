import { SyncerError } from '../base/errors/errors.ts';

/** What `promote --undo` has found, in both modes. It is `plan` in the output of --json. */
export interface UndoPlan {
  /** False for a real promotion. */
  readonly rehearsal: boolean;
  /** ISO 8601; absent if it is not known. */
  readonly promoted_at?: string | undefined;
  /** Both in hex. */
  readonly source_cluster_id: string;
  readonly standby_cluster_id: string;
  /** How many revisions the standby has made since it was opened; absent if that is not known. */
  readonly later_revisions?: number | undefined;
  /** True if the standby does not prove that it is in the rehearsal, so that --cluster-id is needed. */
  readonly unproven?: true | undefined;
  /** True if the primary lacks writes that were received from it. That blocks only a real promotion's undo. */
  readonly diverged?: true | undefined;
  /** The watchers that a replica's undo would leave open, after --skip-compaction; absent if none. */
  readonly open_watchers?: number | undefined;
  readonly blockers: readonly string[];
  readonly warnings: readonly string[];
}

/** The plan's warning for `diverged`. */
export function describeDivergence(reason: string): string {
  return `the primary no longer has the standby's history (${reason}). The standby returns to all that etcd-syncer has received, and replication then stops until you choose which data to keep`;
}

/** Refuses to end a rehearsal where a real promotion has taken place. */
export function realPromotionError(): SyncerError {
  const text =
    'nothing was changed, because the standby has been promoted for real and may have clients. To keep their writes, run `etcd-syncer failback`. To see what taking the promotion back would discard, run `etcd-syncer promote --undo --dry-run`';
  return new SyncerError('DEST_PROMOTED', text);
}
