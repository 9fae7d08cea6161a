import { errorText } from '../../base/errors/errors.ts';
import type { Member } from '../../base/model/changes.ts';
import { sourceCluster } from '../../clusters/cluster.ts';
import type { Context } from '../../config/context.ts';
import { advertiseUrls } from '../../config/own-urls.ts';
import { refuseOtherSource } from '../../learner/membership/learner-member.ts';
import { listMembers, removeMember } from '../../learner/membership/source-members.ts';
import type { LearnerRemoval } from '../../modes/commands.ts';
import { ReplacedLearners } from '../../storage/data-dir/replaced-learners.ts';
import { hasPublished } from '../member-lists/attributes.ts';
import { isOwn } from '../member-lists/own-members.ts';
import { isSyncerLearner } from '../records/dispute.ts';
import { readRecordSummary } from '../records/leader-record.ts';

/** Selects this data directory's learner, that of the last active instance, and one at any instance's URLs. */
export async function ownLearners(
  { config }: Context,
  members: readonly Member[],
): Promise<readonly Member[]> {
  const stored = [
    (await config.dataDir.identity.read())?.memberId,
    (await readRecordSummary(config.dataDir.standby))?.learner,
  ];
  const ofOthers = Object.values((await config.dataDir.learnerUrls.read()) ?? {}).flat();
  const urls = [...advertiseUrls(config), ...ofOthers];
  return members.filter(
    member => member.isLearner && (stored.includes(member.id) || isOwn(member, urls)),
  );
}

/**
 * Frees the source's learner slot for an instance that is adopting a new standby. With a new data
 * directory, that one cannot tell this instance's learner from a stranger's. Never rejects.
 */
export async function yieldLearnerSlot(context: Context, clusterId: bigint): Promise<void> {
  const { config, logger } = context;
  try {
    using client = await sourceCluster(context).connect({ clusterId });
    const { members } = await listMembers(client);
    const own = members.find(
      member => isSyncerLearner(member) && isOwn(member, advertiseUrls(config)),
    );
    if (own === undefined || !(await removeMember(client, own.id))) return;
    await new ReplacedLearners(config.dataDir, logger).add(own.id);
    logger.info('removed the learner, because another instance is adopting the new standby');
  } catch (error) {
    logger.warn({ reason: errorText(error) }, 'could not remove the old learner');
  }
}

/** Throws SOURCE_CLUSTER_MISMATCH for another source. */
export async function removeOwnLearners(
  context: Context,
  clusterId: bigint,
): Promise<LearnerRemoval> {
  using client = await sourceCluster(context).connect();
  const listed = await listMembers(client);
  refuseOtherSource({ clusterId }, listed.clusterId);
  const ids = (await ownLearners(context, listed.members)).map(({ id }) => id);
  for (const id of ids) await removeMember(client, id);
  const unpublished = listed.members.filter(member => member.isLearner && !hasPublished(member));
  return { removed: ids, kept: unpublished.map(({ id }) => id).filter(id => !ids.includes(id)) };
}
