import { SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import { retry } from '../../base/util/retry.ts';
import type { RunContext } from '../../config/context.ts';
import { advertiseUrls } from '../../config/own-urls.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { acquireLearner } from '../../learner/membership/acquire-learner.ts';
import { requireReachableMember } from '../../learner/membership/join-source.ts';
import {
  type LearnerMembership,
  refuseOtherSource,
  untilMembersAreCurrent,
} from '../../learner/membership/learner-member.ts';
import { planLearner } from '../../learner/membership/learner-plan.ts';
import { promotedLearnerError } from '../../learner/membership/learner-promoted.ts';
import type { SourceAccess } from '../../learner/membership/source-access.ts';
import { listMembers, ownMember, removeMember } from '../../learner/membership/source-members.ts';
import { refuseIfLeft } from '../../storage/data-dir/left-learner.ts';
import { ReplacedLearners } from '../../storage/data-dir/replaced-learners.ts';
import { verifyPeerUrls } from '../../transport/verify-peer-urls.ts';
import type { InstanceList } from '../records/instance-list.ts';
import { switchoverFile } from '../records/switchover-record.ts';

interface ReplaceLearnerOptions {
  readonly source: SourceAccess;
  readonly clusterId: bigint;
  readonly instances: InstanceList;
  /** The learner in the leader's record. Its instance may have other URLs by now. */
  readonly formerId: bigint | undefined;
  /** This instance's learner, if it has acknowledged entries that the local log lacks. */
  readonly lostId: bigint | undefined;
  /** Awaited before a learner is removed or added. */
  readonly beforeChange?: () => Promise<void>;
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
  const remove = (): Promise<boolean> => removeOtherLearners(context, client, options);
  const removeOthers = (): Promise<boolean> =>
    retry(remove, { logger, signal, what, maxDelayMs: 1_000, onRetry });
  const checkReady = async (): Promise<void> => {
    await options.beforeChange?.();
    signal.throwIfAborted();
  };
  const isTakeover = (await removeOthers()) || options.formerId !== undefined;
  for (;;) {
    try {
      return await acquireLearner(context, source, { signal, onRetry, checkReady, isTakeover });
    } catch (error) {
      // A deposed instance's request to add its learner may have arrived after the removal.
      if (toSyncerError(error).code !== 'SEAT_SLOT_TAKEN' || !(await removeOthers())) throw error;
    }
  }
}

/** Removes nothing unless this instance could run a learner. Returns true if it removed any. */
async function removeOtherLearners(
  { config, logger }: RunContext,
  client: EtcdClient,
  {
    source: { http, peerTls: tls },
    clusterId,
    instances,
    formerId,
    lostId,
    beforeChange,
    signal,
  }: ReplaceLearnerOptions,
): Promise<boolean> {
  await untilMembersAreCurrent({ source: client, clusterId, signal });
  const listed = await listMembers(client);
  refuseOtherSource({ clusterId }, listed.clusterId);
  const peerUrls = advertiseUrls(config);
  // A learner at this instance's URL may also be from a lost data directory.
  const atOwnUrl = ownMember(listed.members, peerUrls)?.id;
  const identity = await config.dataDir.identity.read();
  const stored = Object.values((await config.dataDir.learnerUrls.read()) ?? {}).flat();
  const reported = [...stored, ...instances.learnerUrls];
  const formerUrls = listed.members.find(({ id }) => id === formerId)?.peerUrls ?? [];
  const { last, undo } = (await switchoverFile(config.dataDir).read()) ?? {};
  // The instance that reversed the direction may not have been seen in the new one yet.
  const plannedUrls = last?.standby.learner.peerUrls ?? [];
  const { remove } = planLearner({
    record: undefined,
    otherUrls: [...reported, ...formerUrls, ...plannedUrls, ...(undo?.learnerUrls ?? [])],
    members: listed.members,
    instanceId: '',
    peerUrls,
    hasEntry: () => false,
    lostLearnerId: atOwnUrl === identity?.memberId ? lostId : atOwnUrl,
  });
  if (remove.length === 0) return false;
  if (identity !== undefined) {
    await refuseIfLeft(config.dataDir, identity.memberId);
    if (await config.dataDir.promotedLearners.has(identity.memberId))
      throw await promotedLearnerError(config, client, identity.memberId);
  }
  await requireReachableMember(http, listed.members);
  const urls = { listenUrls: config.listenPeerUrls, advertiseUrls: peerUrls };
  await verifyPeerUrls({ ...urls, http, tls, logger, signal });
  await beforeChange?.();
  for (const id of remove) {
    signal.throwIfAborted();
    if (await removeMember(client, id)) await new ReplacedLearners(config.dataDir, logger).add(id);
    logger.warn({ member_id: id.toString(16) }, "removed another instance's learner");
  }
  return true;
}
