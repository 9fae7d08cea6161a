import { SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import type { KeyFilter } from '../../base/model/key-filter.ts';
import { checkpointKey, readCheckpoint } from '../../checkpoint/checkpoint.ts';
import { refuseReplacedDestination } from '../../checkpoint/replaced-destination.ts';
import { seedingProgressOf } from '../../checkpoint/stage.ts';
import type { Checkpoint } from '../../checkpoint/types.ts';
import { showsRehearsal } from '../../clusters/primary/read.ts';
import type { PromotionIssue } from '../../promotion/issues.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { requireWritable } from '../guards/destination-health.ts';
import { permitAcquire, REFUSE_NONEMPTY } from '../writer/seeding/on-nonempty.ts';
import type { ReadinessFacts } from './facts.ts';
import type { PromotionPipeline } from './promotion-pipeline.ts';

/* What a promotion, its dry run and /status read from the standby. Nothing here changes it. */

/** Throws DEST_CHECKPOINT_LOST or DEST_NOT_EMPTY if the destination is not a copy of this source. */
export async function readStandby(
  client: EtcdClient,
  filter: KeyFilter,
  sourceId: bigint,
): Promise<Checkpoint> {
  const checkpoint = await requireCheckpoint(client, filter, sourceId);
  await permitAcquire(checkpoint, { client, filter, clusterId: sourceId }, REFUSE_NONEMPTY);
  return checkpoint;
}

/** The part of `readStandby` that takes one request. */
export async function requireCheckpoint(
  client: EtcdClient,
  filter: KeyFilter,
  sourceId: bigint,
): Promise<Checkpoint> {
  const key = checkpointKey(filter.checkpointPrefix, sourceId);
  const { checkpoint, answeredBy } = await readCheckpoint(client, key);
  if (checkpoint === undefined) {
    refuseReplacedDestination(client, answeredBy);
    const text = 'the standby has no checkpoint of this primary';
    throw new SyncerError('DEST_CHECKPOINT_LOST', text);
  }
  return checkpoint;
}

export type CopyFacts = Pick<ReadinessFacts, 'confirmed' | 'isConsistent' | 'isWriteFailing'> &
  Partial<Pick<ReadinessFacts, 'held'>>;

/** What a pipeline knows about the copy without asking the standby. */
export function sampleCopy({
  storage,
  confirmed: index = storage.state.confirmed.index,
  isBlocked,
  destination: { writer, auth },
}: Pick<PromotionPipeline, 'storage' | 'confirmed' | 'destination' | 'isBlocked'>): CopyFacts {
  const confirmed = Math.max(index, writer.checkpoint?.index ?? 0);
  const isWriteFailing = isBlocked === true && writer.checkpoint !== undefined;
  return { confirmed, isConsistent: writer.consistent, isWriteFailing, held: auth?.held ?? [] };
}

/** Decides whether the standby matches one revision of the source. */
export function assessCopy(checkpoint: Checkpoint, sampled?: CopyFacts): CopyFacts {
  const { index, partsDone } = checkpoint;
  const seeding = seedingProgressOf(checkpoint);
  const confirmed = Math.max(sampled?.confirmed ?? 0, index);
  const isComplete = seeding === undefined && partsDone === 0 && confirmed > 0;
  return { confirmed, isConsistent: isComplete && sampled?.isConsistent !== false };
}

/** @param committed the last index of the local data, from which an undo restores the standby */
export function assessUndo(
  checkpoint: Checkpoint,
  committed: number,
): Pick<ReadinessFacts, 'canFinishUndo'> {
  const { index } = checkpoint;
  const seeding = seedingProgressOf(checkpoint);
  const needed = Math.max(index, seeding?.index ?? 0);
  return { canFinishUndo: seeding?.undo === true && index > 0 && committed >= needed };
}

/** In a chain, the source is itself a standby. The local state says so even if the source is lost. */
export function assessSource(
  { storage }: Pick<PromotionPipeline, 'storage'>,
  checkpointPrefix: string,
  { clusterId }: Checkpoint,
): Pick<ReadinessFacts, 'isSourceRehearsing'> {
  return { isSourceRehearsing: showsRehearsal(storage.state, checkpointPrefix, clusterId) };
}

/** Rejects if the destination is down. */
export async function findAlarm(
  client: EtcdClient,
  checkpointPrefix: string,
): Promise<PromotionIssue | undefined> {
  try {
    await requireWritable(client, checkpointPrefix);
    return undefined;
  } catch (error) {
    const { code, message } = toSyncerError(error);
    if (code !== 'DEST_NOSPACE' && code !== 'DEST_CORRUPT') throw error;
    return { code, text: `the standby rejects writes: ${message.trim()}` };
  }
}
