import { SyncerError } from '../../base/errors/errors.ts';
import { retry } from '../../base/util/retry.ts';
import type { RunContext } from '../../config/context.ts';
import { advertiseUrls } from '../../config/own-urls.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { acquireLearner } from '../../sources/raft/acquire-learner.ts';
import { planLearner } from '../../sources/raft/ha/learner-plan.ts';
import {
  type LearnerMembership,
  refuseOtherSource,
  untilMembersAreCurrent,
} from '../../sources/raft/learner-member.ts';
import type { SourceAccess } from '../../sources/raft/source-access.ts';
import { listMembers, ownMember, removeMember } from '../../sources/raft/source-members.ts';

interface ReplaceLearnerOptions {
  readonly source: SourceAccess;
  readonly clusterId: bigint;
  /** The learner in the leader's record. Its instance may have other URLs by now. */
  readonly formerId: bigint | undefined;
  /** Aborted when this instance is no longer active. */
  readonly signal: AbortSignal;
}

/**
 * Gives a newly active instance a learner. It keeps its own if that is still a member. Another
 * instance's learner is replaced, because it may have acknowledged entries that the local log
 * lacks, and the source's leader would never send those again.
 */
export async function replaceLearner(
  context: RunContext,
  options: ReplaceLearnerOptions,
): Promise<LearnerMembership> {
  const { logger, errors } = context;
  const { source, signal } = options;
  const { client } = source;
  if (client === undefined)
    throw new SyncerError('INTERNAL', 'no client is configured for the source');
  const onRetry = (error: SyncerError): void => void errors.record(error);
  const what = "remove another instance's learner";
  const remove = (): Promise<void> => removeOtherLearners(context, client, options);
  await retry(remove, { logger, signal, what, maxDelayMs: 1_000, onRetry });
  const checkReady = async (): Promise<void> => signal.throwIfAborted();
  return await acquireLearner(context, source, { signal, onRetry, checkReady });
}

async function removeOtherLearners(
  { config, logger }: RunContext,
  client: EtcdClient,
  { clusterId, formerId, signal }: ReplaceLearnerOptions,
): Promise<void> {
  await untilMembersAreCurrent({ source: client, clusterId, signal });
  const listed = await listMembers(client);
  refuseOtherSource({ clusterId }, listed.clusterId);
  const peerUrls = advertiseUrls(config);
  // A learner at this instance's URL may also be from a lost data directory.
  const atOwnUrl = ownMember(listed.members, peerUrls)?.id;
  const identity = await config.dataDir.identity.read();
  const reported = Object.values((await config.dataDir.learnerUrls.read()) ?? {}).flat();
  const formerUrls = listed.members.find(({ id }) => id === formerId)?.peerUrls ?? [];
  const { remove } = planLearner({
    record: undefined,
    otherUrls: [...reported, ...formerUrls],
    members: listed.members,
    instanceId: '',
    peerUrls,
    hasEntry: () => false,
    lostLearnerId: atOwnUrl === identity?.memberId ? undefined : atOwnUrl,
  });
  for (const id of remove) {
    signal.throwIfAborted();
    await removeMember(client, id);
    logger.warn({ member_id: id.toString(16) }, "removed another instance's learner");
  }
}
