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
  /** Builds the error that explains why no seat is added after one was promoted. */
  readonly explainPromoted: (memberId: bigint) => Promise<SyncerError>;
  /** Client of the destination, where the seat is written down. */
  readonly client: EtcdClient;
  readonly recordKey: ByteString;
  readonly leadership: Leadership;
  readonly replicaId: string;
  readonly holds: SeatFacts['holds'];
  readonly lostSeat: bigint | undefined;
  /** True when a new seat is added without delay, even if the previous ones were fruitless. */
  readonly isHurried: boolean;
  /** Told in how many milliseconds a new seat is taken, when that has to wait. */
  readonly onWait: (delayMs: number) => void;
  readonly signal: AbortSignal;
}

type RecordOptions = Pick<ReplicaSeatOptions, 'client' | 'recordKey' | 'leadership' | 'replicaId'>;

/** The seat of the replica that leads. */
interface ReplicaSeat extends Seat {
  /** The position at which another replica handed the seat over, for us to go on from; undefined = no hand-over. */
  readonly handOver: HandOver | undefined;
}

/**
 * Takes the replicas' seat in the source for the one that leads: goes on with it, or has it removed and adds
 * a new one (planSeat). Everything is written down at the destination before it is done, so that whoever
 * leads next finds what a crash left over. May be called again after any error.
 *
 * Errors: SEAT_PROMOTED, SEAT_SLOT_TAKEN when a learner that is not ours has the place, SOURCE_CLUSTER_MISMATCH,
 * DEST_FENCED, those of the clients; SOURCE_UNREACHABLE also while the members do not agree yet.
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
      // The message says how to add a learner with our URL, which another replica may find.
      if (record !== undefined) await note(options, { ...record, peerUrls });
      throw await options.explainPromoted(plan.promoted);
    }
    if (plan.delayMs > 0 && !options.isHurried) await pause(options, plan.delayMs);
    // Checked for the first seat only: a takeover must not wait for members that are away.
    if (record === undefined)
      await refuseElsewhere(options, await discover(options.http, await peersOf(options)));
    await options.beforeAdding?.(options.clusterId);
    // Our URL first: a learner with it is recognized as ours, should we get no further.
    await note(options, { ...(record ?? { ...mine, memberId: 0n }), peerUrls });
  }
  for (const id of plan.remove) await remove(options, id);
  const memberId = plan.keep ?? (await add(options, peerUrls));
  await note(options, { ...mine, memberId });
  logger.info(
    { member_id: memberId.toString(16), is_new: isNew },
    'the seat of the replicas is ours',
  );
  const seat = await findSeat({ ...options, join: false, memberId });
  const isTakenOver = record?.memberId === memberId && record.replicaId !== replicaId;
  return { ...seat, handOver: isTakenOver ? record.handOver : undefined };
}

/** Records that the seat was promoted and removes itself, so no replica takes another. Errors: as of takeReplicaSeat. */
export async function noteSeatPromoted(options: RecordOptions, memberId: bigint): Promise<void> {
  const { record } = await readSeatRecord(options.client, options.recordKey);
  if (record?.memberId !== memberId) return;
  await note(options, { ...record, promoted: memberId });
}

/** Records that a replica has caught up on the seat, so the next seat is not delayed. Errors: as of takeReplicaSeat. */
export async function noteCaughtUp(options: RecordOptions): Promise<void> {
  const { record } = await readSeatRecord(options.client, options.recordKey);
  if (record === undefined || record.fruitless === 0) return;
  await note(options, { ...record, fruitless: 0 });
}

/**
 * Leaves the seat to whoever holds what we acknowledged there. Nothing may be acknowledged any more. Errors: as of
 * takeReplicaSeat.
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
  logger.warn({ delay_ms: delayMs }, 'the last seats brought nothing: waiting before the next');
  await sleep(delayMs, undefined, { signal });
}

/**
 * Lists the members by the client API, or by the peer ports when that does not answer: somebody may have promoted our
 * seat, and the source may have no leader without its vote.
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
    // Members that have just started do not list our seat either, and then it may be there all the same.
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

/** A learner does not count for the quorum: its removal takes nothing from the source. */
async function remove({ source, leadership, logger }: ReplicaSeatOptions, id: bigint) {
  leadership.check();
  await removeMember(source, id);
  logger.warn({ member_id: id.toString(16) }, 'removed the seat that another log was kept for');
}

/** @param peerUrls those of all replicas: a learner with them is ours, added late by a writer that was deposed */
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
    const text = 'another replica has just added a learner, which is removed at the next attempt';
    throw new SyncerError('SOURCE_UNREACHABLE', text, {}, { cause: error });
  }
}
