import type { Member } from '../../base/model/changes.ts';
import { continuityOfListed, votersAmong } from '../../clusters/overwrite/listed-learner.ts';
import type { Context } from '../../config/context.ts';
import { ReplacedLearners } from '../../storage/data-dir/replaced-learners.ts';
import { SourceVoters } from '../../storage/data-dir/source-voters.ts';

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
  /** The source's members in the local state, which only a mirror keeps. */
  readonly formerMembers: Iterable<Member>;
  /** Its members in the snapshot. */
  readonly members: Iterable<Member>;
}

/**
 * Throws if a snapshot could replace the last copy of the backlog. --force-new-cluster may lose entries,
 * which a snapshot does not reveal. The gate can compare and save them only once they are at the
 * destination.
 */
export async function protectBacklog(
  context: Pick<Context, 'config' | 'logger'>,
  { learnerId, confirmed }: Backlog,
  link: LinkState,
): Promise<void> {
  if (learnerId === undefined || confirmed() >= link.commit) return;
  const doubt = await findDoubt(context, learnerId, link);
  if (doubt === undefined) return;
  throw new Error(
    `it would replace the writes received during a rehearsal, which the primary may have lost, since ${doubt}. If the rehearsal is still in progress, run \`etcd-syncer rehearse --end\``,
  );
}

/** Returns why the source may have been forced since it supplied the backlog. */
async function findDoubt(
  { config: { dataDir }, logger }: Pick<Context, 'config' | 'logger'>,
  learnerId: bigint,
  { memberId, firstCommit, commit, formerMembers, members }: LinkState,
): Promise<string | undefined> {
  const isListed =
    learnerId === memberId || (await new ReplacedLearners(dataDir, logger).has(learnerId));
  const hasContinuedLog = commit > firstCommit;
  if (!(isListed || hasContinuedLog)) return 'it has removed the learner';
  const { kind } = continuityOfListed({
    learnerId,
    versions: await dataDir.sourceVersions.read().catch(() => undefined),
    formerVoters: [
      ...votersAmong(formerMembers),
      ...(await new SourceVoters(dataDir, logger).read()),
    ],
    members,
  });
  if (kind === 'unbroken-membership') return undefined;
  return 'its etcd release may have kept the learner through --force-new-cluster';
}
