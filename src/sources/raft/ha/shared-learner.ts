import { setTimeout as sleep } from 'node:timers/promises';
import { SyncerError, toSyncerError } from '../../../base/errors/errors.ts';
import type { ByteString } from '../../../base/model/bytes.ts';
import type { EtcdClient } from '../../../etcd/client/etcd-client.ts';
import type { Leadership } from '../../../mirror/ha/leadership.ts';
import {
  type HandOver,
  readSeatRecord,
  type SeatRecord,
  withUrls,
  writeSeatRecord,
} from '../../../mirror/ha/learner-record.ts';
import { discover } from '../../../transport/discovery.ts';
import {
  findSeat,
  peersOf,
  refuseElsewhere,
  refuseOtherSource,
  type Seat,
  type SeatOptions,
  untilMembersAreCurrent,
} from '../learner-member.ts';
import { addLearner, listMembers, removeMember } from '../source-members.ts';
import { planSeat, type SeatFacts } from './learner-plan.ts';

export interface ReplicaSeatOptions extends Omit<SeatOptions, 'join' | 'source'> {
  readonly source: EtcdClient;
  readonly clusterId: bigint;
  /** Builds the error that explains why a learner that was promoted to voter is not replaced. */
  readonly explainPromoted: (memberId: bigint) => Promise<SyncerError>;
  /** Client for the destination, which stores the learner record. */
  readonly client: EtcdClient;
  readonly recordKey: ByteString;
  readonly leadership: Leadership;
  readonly replicaId: string;
  readonly holds: SeatFacts['holds'];
  readonly lostSeat: bigint | undefined;
  /** If true, a new learner is added without backoff, even if the previous ones never caught up. */
  readonly isHurried: boolean;
  /** Called with the backoff before a new learner is added, if there is one. */
  readonly onWait: (delayMs: number) => void;
  readonly signal: AbortSignal;
}

type RecordOptions = Pick<ReplicaSeatOptions, 'client' | 'recordKey' | 'leadership' | 'replicaId'>;

/** The learner of the active instance. */
interface ReplicaSeat extends Seat {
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
export async function takeReplicaSeat(options: ReplicaSeatOptions): Promise<ReplicaSeat> {
  const { client, recordKey, replicaId, advertiseUrls, logger } = options;
  const { record, destination } = await readSeatRecord(client, recordKey);
  const plan = planSeat({
    record,
    members: await membersOf(options, record?.memberId),
    replicaId,
    peerUrls: advertiseUrls,
    holds: options.holds,
    lostSeat: options.lostSeat,
  });
  const peerUrls = withUrls(record?.peerUrls ?? [], advertiseUrls);
  const isNew = plan.keep === undefined;
  const fruitless = (record?.fruitless ?? 0) + (isNew ? 1 : 0);
  const mine = { destination, replicaId, peerUrls, handOver: undefined, fruitless };
  if (isNew) {
    if (plan.promoted !== undefined) {
      // The error tells the operator to add a learner with this instance's URL, so other instances
      // must recognize that URL.
      if (record !== undefined) await note(options, { ...record, peerUrls });
      throw await options.explainPromoted(plan.promoted);
    }
    if (plan.delayMs > 0 && !options.isHurried) await pause(options, plan.delayMs);
    // Checked for the first learner only, because a takeover must not wait for unreachable members.
    if (record === undefined)
      await refuseElsewhere(options, await discover(options.http, await peersOf(options)));
    await options.beforeAdding?.(options.clusterId);
    // Record the URL first, so that the new learner is recognized even if this instance crashes
    // right after adding it.
    await note(options, { ...(record ?? { ...mine, memberId: 0n }), peerUrls });
  }
  for (const id of plan.remove) await remove(options, id);
  const memberId = plan.keep ?? (await add(options, peerUrls));
  await note(options, { ...mine, memberId });
  logger.info(
    { member_id: memberId.toString(16), is_new: isNew },
    'acquired the shared learner',
  );
  const seat = await findSeat({ ...options, join: false, memberId });
  const isTakenOver = record?.memberId === memberId && record.replicaId !== replicaId;
  return { ...seat, handOver: isTakenOver ? record.handOver : undefined };
}

/**
 * Records that the learner was promoted to voter and is removing itself, so that no instance adds
 * another.
 */
export async function noteSeatPromoted(options: RecordOptions, memberId: bigint): Promise<void> {
  const { record } = await readSeatRecord(options.client, options.recordKey);
  if (record?.memberId !== memberId) return;
  await note(options, { ...record, promoted: memberId });
}

/** Records that the learner has caught up, which resets the backoff for adding the next one. */
export async function noteCaughtUp(options: RecordOptions): Promise<void> {
  const { record } = await readSeatRecord(options.client, options.recordKey);
  if (record === undefined || record.fruitless === 0) return;
  await note(options, { ...record, fruitless: 0 });
}

/**
 * Offers the learner to any instance whose log has every entry that it acknowledged. The caller
 * must have stopped acknowledging entries.
 */
export async function handOverSeat(
  options: RecordOptions,
  memberId: bigint,
  handOver: HandOver,
): Promise<void> {
  const { record } = await readSeatRecord(options.client, options.recordKey);
  if (record?.memberId !== memberId || record.replicaId !== options.replicaId) return;
  await note(options, { ...record, handOver });
}

async function pause(options: ReplicaSeatOptions, delayMs: number): Promise<void> {
  const { logger, signal, onWait } = options;
  onWait(delayMs);
  logger.warn({ delay_ms: delayMs }, 'previous learners never caught up; waiting before adding another');
  await sleep(delayMs, undefined, { signal });
}

/**
 * Lists the members through the client API, falling back to the peer ports. If the learner was
 * promoted to voter, the source may have no leader without its vote, and then the client API does
 * not answer.
 */
async function membersOf(
  options: ReplicaSeatOptions,
  memberId: bigint | undefined,
): Promise<SeatFacts['members']> {
  const { http, knownPeers = [] } = options;
  try {
    return await listedMembers(options);
  } catch (error) {
    if (knownPeers.length === 0 || toSyncerError(error).code !== 'SOURCE_UNREACHABLE') throw error;
    const members = (await discover(http, knownPeers)).flatMap(view => view.members);
    // A member that has just started may omit the learner, so trust the peer ports only if they
    // list it.
    if (members.some(({ id }) => id === memberId)) return members;
    throw error;
  }
}

async function listedMembers(options: ReplicaSeatOptions): Promise<SeatFacts['members']> {
  await untilMembersAreCurrent(options);
  const { clusterId, members } = await listMembers(options.source);
  refuseOtherSource(options, clusterId);
  return members;
}

async function note(
  { client, recordKey, leadership }: RecordOptions,
  record: SeatRecord,
): Promise<void> {
  leadership.check();
  await writeSeatRecord(client, recordKey, leadership.fence, record);
}

/** Safe for the source, because a learner does not count towards its quorum. */
async function remove({ source, leadership, logger }: ReplicaSeatOptions, id: bigint) {
  leadership.check();
  await removeMember(source, id);
  logger.warn({ member_id: id.toString(16) }, 'removed a learner that this instance cannot resume');
}

/**
 * @param peerUrls the URLs of all instances. A learner that has them was added late by a deposed
 *   active instance.
 */
async function add(options: ReplicaSeatOptions, peerUrls: readonly string[]): Promise<bigint> {
  const { source, leadership, advertiseUrls } = options;
  leadership.check();
  try {
    return await addLearner(source, advertiseUrls);
  } catch (error) {
    if (toSyncerError(error).code !== 'SEAT_SLOT_TAKEN') throw error;
    const learners = (await listedMembers(options)).filter(({ isLearner }) => isLearner);
    if (!learners.some(learner => learner.peerUrls.every(url => peerUrls.includes(url))))
      throw error;
    const text = 'another instance has just added a learner; the next attempt will remove it';
    throw new SyncerError('SOURCE_UNREACHABLE', text, {}, { cause: error });
  }
}
