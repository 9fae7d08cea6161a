import type { Context } from '../../config/context.ts';
import { ReplacedLearners } from '../../storage/data-dir/replaced-learners.ts';

/** The entries received during a rehearsal, which the destination gets only after it. */
export interface Backlog {
  /** The learner at the rehearsal's start. */
  readonly learnerId: bigint | undefined;
  /** The last entry that the destination has. */
  readonly confirmed: () => number;
}

interface LinkState {
  readonly memberId: bigint;
  /** The local commit index when the link started, and now. */
  readonly firstCommit: number;
  readonly commit: number;
}

/**
 * Throws if a snapshot could replace the last copy of the backlog. --force-new-cluster removes the
 * learner, and may lose entries, which the snapshot of a new learner does not reveal. The gate can
 * compare and save them only once they are at the destination.
 */
export async function protectBacklog(
  { config, logger }: Pick<Context, 'config' | 'logger'>,
  { learnerId, confirmed }: Backlog,
  { memberId, firstCommit, commit }: LinkState,
): Promise<void> {
  if (learnerId === undefined || learnerId === memberId) return;
  const hasContinuedLog = commit > firstCommit;
  if (hasContinuedLog || confirmed() >= commit) return;
  if (await new ReplacedLearners(config.dataDir, logger).has(learnerId)) return;
  throw new Error(
    'it would replace the writes received during a rehearsal, which the primary may have lost, since it has removed the learner. If the rehearsal is still in progress, run `etcd-syncer rehearse --end`',
  );
}
