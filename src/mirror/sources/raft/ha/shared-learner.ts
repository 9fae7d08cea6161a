import { setTimeout as sleep } from 'node:timers/promises';
import { SyncerError, toSyncerError } from '../../../../base/errors/errors.ts';
import type { ByteString } from '../../../../base/model/bytes.ts';
import { orAborted } from '../../../../base/util/or-aborted.ts';
import type { EtcdClient } from '../../../../etcd/client/etcd-client.ts';
import { joinSource, requireReachableMember } from '../../../../learner/membership/join-source.ts';
import {
  type FindLearnerOptions,
  findLearner,
  type LearnerMembership,
  peersOf,
  refuseOtherSource,
  untilMembersAreCurrent,
  verifySameCluster,
} from '../../../../learner/membership/learner-member.ts';
import { type LearnerFacts, planLearner } from '../../../../learner/membership/learner-plan.ts';
import { listMembers, removeMember } from '../../../../learner/membership/source-members.ts';
import type { ReplacedLearners } from '../../../../storage/data-dir/replaced-learners.ts';
import { discover } from '../../../../transport/discovery.ts';
import type { Leadership } from '../../../ha/leadership.ts';
import {
  appendPeerUrls,
  type HandOver,
  type LearnerRecord,
  readLearnerRecord,
  writeLearnerRecord,
} from '../../../ha/learner-record.ts';

/*
 * Under --ha, the instances take turns at running one learner in the source. They coordinate
 * through the learner record, which only the active instance may write. It says which instance used
 * the learner last, lists all instances' peer URLs, and counts in `fruitless` the consecutive new
 * learners that never caught up.
 */

export interface SharedLearnerOptions extends Omit<FindLearnerOptions, 'join' | 'source'> {
  readonly source: EtcdClient;
  readonly clusterId: bigint;
  /** Builds the error that explains why a learner that was promoted to voter is not replaced. */
  readonly explainPromoted: (memberId: bigint) => Promise<SyncerError>;
  /** Client for the destination, which stores the learner record. */
  readonly client: EtcdClient;
  readonly recordKey: ByteString;
  readonly leadership: Leadership;
  readonly instanceId: string;
  readonly hasEntry: LearnerFacts['hasEntry'];
  readonly lostLearnerId: bigint | undefined;
  readonly replaced: Pick<ReplacedLearners, 'add'>;
  /** If true, a new learner is added without backoff, even if the previous ones never caught up. */
  readonly isUrgent: boolean;
  /** Called with the backoff before a new learner is added, if there is one. */
  readonly onWait: (delayMs: number) => void;
  readonly signal: AbortSignal;
}

type RecordOptions = Pick<
  SharedLearnerOptions,
  'client' | 'recordKey' | 'leadership' | 'instanceId'
>;

/** The learner of the active instance. */
export interface SharedLearner extends LearnerMembership {
  /**
   * The position at which another instance handed the learner over; undefined if there was no
   * handover.
   */
  readonly handOver: HandOver | undefined;
}

/**
 * Acquires the shared learner for the active instance: resumes it, or removes it and adds a new
 * one, as `planLearner` decides. Each change is recorded at the destination before it is made, so
 * the next active instance can clean up after a crash. Safe to retry after any error.
 *
 * Throws SEAT_PROMOTED, SOURCE_CLUSTER_MISMATCH, DEST_FENCED, or SEAT_SLOT_TAKEN if an unrelated
 * learner occupies the slot. Also throws SOURCE_UNREACHABLE while the members do not agree on the
 * membership yet.
 */
export async function acquireSharedLearner(options: SharedLearnerOptions): Promise<SharedLearner> {
  const { client, recordKey, instanceId, advertiseUrls, logger } = options;
  const { record, destination } = await readLearnerRecord(client, recordKey);
  const members = await orAborted(findMembers(options, record?.memberId), options.signal);
  const plan = planLearner({
    record,
    members,
    instanceId,
    peerUrls: advertiseUrls,
    hasEntry: options.hasEntry,
    lostLearnerId: options.lostLearnerId,
  });
  const peerUrls = appendPeerUrls(record?.peerUrls ?? [], advertiseUrls);
  const isNew = plan.keep === undefined;
  const failedAttempts = (record?.fruitless ?? 0) + (isNew ? 1 : 0);
  const newRecord = {
    destination,
    instanceId: instanceId,
    peerUrls,
    handOver: undefined,
    fruitless: failedAttempts,
  };
  if (isNew) {
    if (plan.promoted !== undefined) {
      // The error tells the operator to add a learner with this instance's URL, so other instances
      // must recognize that URL.
      if (record !== undefined) await saveRecord(options, { ...record, peerUrls });
      throw await options.explainPromoted(plan.promoted);
    }
    if (plan.delayMs > 0 && !options.isUrgent) await backOff(options, plan.delayMs);
    // Checked for the first learner only, because a takeover must not wait for unreachable members.
    if (record === undefined)
      await verifySameCluster(options, await discover(options.http, await peersOf(options)));
    else await requireReachableMember(options.http, members);
    await options.beforeAdding?.(options.clusterId);
    // Record the URL first, so that the new learner is recognized even if this instance crashes
    // right after adding it.
    await saveRecord(options, { ...(record ?? { ...newRecord, memberId: 0n }), peerUrls });
  }
  for (const id of plan.remove) await removeStaleLearner(options, id);
  const isReplacement =
    options.isReplacement || plan.remove.length > 0 || (record?.memberId ?? 0n) !== 0n;
  const memberId = plan.keep ?? (await addSharedLearner({ ...options, isReplacement }, peerUrls));
  await saveRecord(options, { ...newRecord, memberId });
  logger.info({ member_id: memberId.toString(16), is_new: isNew }, 'acquired the shared learner');
  const membership = await findLearner({ ...options, join: false, memberId, isReplacement });
  const isTakenOver = record?.memberId === memberId && record.instanceId !== instanceId;
  return { ...membership, handOver: isTakenOver ? record.handOver : undefined };
}

/**
 * Records that the learner was promoted to voter and is removing itself, so that no instance adds
 * another.
 */
export async function recordLearnerPromoted(
  options: RecordOptions,
  memberId: bigint,
): Promise<void> {
  const { record } = await readLearnerRecord(options.client, options.recordKey);
  if (record?.memberId !== memberId) return;
  await saveRecord(options, { ...record, promoted: memberId });
}

/** Records that the learner has caught up, which resets the backoff for adding the next one. */
export async function recordCaughtUp(options: RecordOptions): Promise<void> {
  const { record } = await readLearnerRecord(options.client, options.recordKey);
  if (record === undefined || record.fruitless === 0) return;
  await saveRecord(options, { ...record, fruitless: 0 });
}

/**
 * Offers the learner to any instance whose log has every entry that it acknowledged. The caller
 * must have stopped acknowledging entries.
 */
export async function handOverLearner(
  options: RecordOptions,
  memberId: bigint,
  handOver: HandOver,
): Promise<void> {
  const { record } = await readLearnerRecord(options.client, options.recordKey);
  if (record?.memberId !== memberId || record.instanceId !== options.instanceId) return;
  await saveRecord(options, { ...record, handOver });
}

async function backOff(options: SharedLearnerOptions, delayMs: number): Promise<void> {
  const { logger, signal, onWait } = options;
  onWait(delayMs);
  logger.warn(
    { delay_ms: delayMs },
    'previous learners never caught up; waiting before adding another',
  );
  await sleep(delayMs, undefined, { signal });
}

/**
 * Lists the members through the client API, falling back to the peer ports. If the learner was
 * promoted to voter, the source may have no leader without its vote, and then the client API does
 * not answer.
 */
async function findMembers(
  options: SharedLearnerOptions,
  memberId: bigint | undefined,
): Promise<LearnerFacts['members']> {
  const { http, knownPeers = [] } = options;
  try {
    return await listCurrentMembers(options);
  } catch (error) {
    if (knownPeers.length === 0 || toSyncerError(error).code !== 'SOURCE_UNREACHABLE') throw error;
    const members = (await discover(http, knownPeers)).flatMap(view => view.members);
    // A member that has just started may omit the learner, so trust the peer ports only if they
    // list it.
    if (members.some(({ id }) => id === memberId)) return members;
    throw error;
  }
}

async function listCurrentMembers(options: SharedLearnerOptions): Promise<LearnerFacts['members']> {
  await untilMembersAreCurrent(options);
  const { clusterId, members } = await listMembers(options.source);
  refuseOtherSource(options, clusterId);
  return members;
}

async function saveRecord(
  { client, recordKey, leadership }: RecordOptions,
  record: LearnerRecord,
): Promise<void> {
  leadership.check();
  await writeLearnerRecord(client, recordKey, leadership.fence, record);
}

/** Safe for the source, because a learner does not count towards its quorum. */
async function removeStaleLearner(
  { source, leadership, replaced, logger }: SharedLearnerOptions,
  id: bigint,
) {
  leadership.check();
  if (await removeMember(source, id)) await replaced.add(id);
  logger.warn({ member_id: id.toString(16) }, 'removed a learner that this instance cannot resume');
}

/**
 * Adds a learner. If the slot is taken by one that a deposed active instance added at the last
 * moment, throws a retryable error, so that the next attempt removes it.
 *
 * @param peerUrls the URLs of all instances, by which such a learner is recognized
 */
async function addSharedLearner(
  options: SharedLearnerOptions,
  peerUrls: readonly string[],
): Promise<bigint> {
  options.leadership.check();
  try {
    return await joinSource(options);
  } catch (error) {
    if (toSyncerError(error).code !== 'SEAT_SLOT_TAKEN') throw error;
    const learners = (await listCurrentMembers(options)).filter(({ isLearner }) => isLearner);
    if (!learners.some(learner => learner.peerUrls.every(url => peerUrls.includes(url))))
      throw error;
    const text = 'another instance has just added a learner; the next attempt will remove it';
    throw new SyncerError('SOURCE_UNREACHABLE', text, {}, { cause: error });
  }
}
