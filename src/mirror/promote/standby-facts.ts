import { SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import type { KeyFilter } from '../../base/model/key-filter.ts';
import { checkpointKey, readCheckpoint } from '../../checkpoint/checkpoint.ts';
import type { Checkpoint } from '../../checkpoint/types.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import type { PromotionIssue } from '../../server/promotion/types.ts';
import { requireWritable } from '../guards/destination-health.ts';
import { neededSeeding } from '../writer/seeding/on-nonempty.ts';

/* What a promotion, its dry run and /status read from the standby. Nothing here changes it. */

/** Throws DEST_CHECKPOINT_LOST or DEST_NOT_EMPTY if the destination is not a copy of this source. */
export async function readStandby(
  client: EtcdClient,
  filter: KeyFilter,
  sourceId: bigint,
): Promise<Checkpoint> {
  const key = checkpointKey(filter.checkpointPrefix, sourceId);
  const { checkpoint } = await readCheckpoint(client, key);
  if (checkpoint === undefined) {
    const text = 'the destination has no checkpoint of this source';
    throw new SyncerError('DEST_CHECKPOINT_LOST', text);
  }
  await neededSeeding(checkpoint, client, filter, 'refuse');
  return checkpoint;
}

/** @param confirmed the last index that the destination has; 0 if it has received nothing yet */
export function isCompleteCopy({ seeding, partsDone }: Checkpoint, confirmed: number): boolean {
  return seeding === undefined && partsDone === 0 && confirmed > 0;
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
    return { code, text: `the destination rejects writes: ${message.trim()}` };
  }
}
