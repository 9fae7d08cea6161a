import { utf8ToByteString } from '../../../../base/model/bytes.ts';
import { isSuccessor } from '../../../../base/util/successor-id.ts';
import { destinationCluster, sourceCluster } from '../../../../clusters/cluster.ts';
import type { Context } from '../../../../config/context.ts';
import { removeLearner } from '../../../../learner/membership/remove-learner.ts';
import { listMembers } from '../../../../learner/membership/source-members.ts';
import { leaderKey, learnerRecordKey, readLeader } from '../../../ha/leader-key.ts';
import { readLearnerRecord } from '../../../ha/learner-record.ts';

export interface SharedLearnerRemoval {
  readonly memberId: bigint;
  /** The name of the active instance, if there is one. Its learner has then not been removed. */
  readonly usedBy?: string;
}

/**
 * Removes the learner that a mirror's instances used last, which any of them may have added.
 * Returns undefined if the destination records none that is still a member.
 */
export async function removeSharedLearner(
  context: Context,
): Promise<SharedLearnerRemoval | undefined> {
  using source = await sourceCluster(context).connect();
  using destination = await destinationCluster(context).connect();
  const { clusterId, members } = await listMembers(source);
  if (!members.some(({ isLearner }) => isLearner)) return undefined;
  const prefix = utf8ToByteString(context.config.checkpointPrefix);
  const { record } = await readLearnerRecord(destination, learnerRecordKey(prefix, clusterId));
  const active = await readLeader(destination, leaderKey(prefix, clusterId));
  const memberId = members.find(
    ({ id, isLearner }) =>
      isLearner && (id === record?.memberId || isSuccessor(id, record?.memberId)),
  )?.id;
  if (memberId === undefined) return undefined;
  if (active !== undefined) return { memberId, usedBy: active.name };
  await removeLearner(context, { clusterId, memberId });
  return { memberId };
}

/** Returns the name of the mirror's active instance, if the destination records one. */
export async function findActiveInstance(context: Context): Promise<string | undefined> {
  const { dataDir, checkpointPrefix } = context.config;
  const clusterId = await dataDir.clusterId();
  if (clusterId === undefined) return undefined;
  using destination = await destinationCluster(context).connect();
  const key = leaderKey(utf8ToByteString(checkpointPrefix), clusterId);
  return (await readLeader(destination, key))?.name;
}
