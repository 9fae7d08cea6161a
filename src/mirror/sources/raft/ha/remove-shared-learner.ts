import { existsSync } from 'node:fs';
import { utf8ToByteString } from '../../../../base/model/bytes.ts';
import { isSuccessor } from '../../../../base/util/successor-id.ts';
import { destinationCluster, sourceCluster } from '../../../../clusters/cluster.ts';
import type { Context } from '../../../../config/context.ts';
import { removeLearner } from '../../../../learner/membership/remove-learner.ts';
import { listMembers } from '../../../../learner/membership/source-members.ts';
import type { SharedLearnerRemoval } from '../../../../modes/definition.ts';
import { leaderKey, learnerRecordKey, readLeader } from '../../../ha/leader-key.ts';
import { readLearnerRecord } from '../../../ha/learner-record.ts';

/**
 * Removes the learner that a mirror's instances used last, which any of them may have added.
 * Returns undefined if there is no record to look it up in.
 */
export async function removeSharedLearner(
  context: Context,
): Promise<SharedLearnerRemoval | undefined> {
  if (!hasSharedRecord(context)) return undefined;
  using source = await sourceCluster(context).connect();
  using destination = await destinationCluster(context).connect();
  const { clusterId, members } = await listMembers(source);
  if (!members.some(({ isLearner }) => isLearner)) return {};
  const prefix = utf8ToByteString(context.config.checkpointPrefix);
  const { record } = await readLearnerRecord(destination, learnerRecordKey(prefix, clusterId));
  const active = await readLeader(destination, leaderKey(prefix, clusterId));
  const memberId = members.find(
    ({ id, isLearner }) =>
      isLearner && (id === record?.memberId || isSuccessor(id, record?.memberId)),
  )?.id;
  if (memberId === undefined) return {};
  if (active !== undefined) return { memberId, usedBy: active.name };
  await removeLearner(context, { clusterId, memberId });
  return { memberId };
}

/** Describes the mirror's active instance, if the destination records one. */
export async function findActiveInstance(context: Context): Promise<string | undefined> {
  if (!hasSharedRecord(context)) return undefined;
  const { dataDir, checkpointPrefix } = context.config;
  const clusterId = await dataDir.clusterId();
  if (clusterId === undefined) return undefined;
  using destination = await destinationCluster(context).connect();
  const key = leaderKey(utf8ToByteString(checkpointPrefix), clusterId);
  const active = await readLeader(destination, key);
  return active && `instance ${active.name}`;
}

/** A data directory that has led a standby is a replica's, whose standby has no such record. */
function hasSharedRecord({ config }: Context): boolean {
  const { sourceEndpoints, destEndpoints, dataDir } = config;
  return sourceEndpoints.length > 0 && destEndpoints.length > 0 && !existsSync(dataDir.standby);
}
