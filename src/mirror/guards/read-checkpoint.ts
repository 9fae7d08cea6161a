import type { ErrorCode } from '../../base/errors/error-codes.ts';
import { SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import { utf8ToByteString } from '../../base/model/bytes.ts';
import { checkpointKey, readCheckpoint } from '../../checkpoint/checkpoint.ts';
import type { Checkpoint } from '../../checkpoint/types.ts';
import { destinationCluster, sourceCluster } from '../../clusters/cluster.ts';
import type { Context } from '../../config/context.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';

/** A timeout is harmless: the checkpoint is validated again before anything is written. */
const DEADLINE_MS = 2_000;

const FINAL: readonly ErrorCode[] = ['DEST_CHECKPOINT_FORMAT', 'DEST_NOT_EMPTY', 'CONFIG_INVALID'];

/** Runs before the read, and may replace the checkpoint. */
type Prepare = (client: EtcdClient) => Promise<unknown>;

/**
 * Reads the destination's checkpoint before the source is opened, so that no learner is added for a
 * start that will be refused. Returns undefined if there is no checkpoint or the destination does
 * not respond.
 *
 * Each `resync` starts a new history of the source, and stores its ID in the checkpoint. An empty
 * data directory takes over that ID here; otherwise it would be rejected as belonging to an older
 * history.
 *
 * Throws DEST_CHECKPOINT_FORMAT if the checkpoint cannot be decoded, and DEST_CHECKPOINT_FOREIGN if
 * the data directory is empty and `resync` has switched the destination to another source cluster.
 */
export async function readCheckpointEarly(
  context: Context,
  clusterId: bigint,
  prepare?: Prepare,
): Promise<Checkpoint | undefined> {
  const { config } = context;
  const found = await readIfReachable(context, clusterId, prepare);
  if (found === undefined || (await config.dataDir.clusterId()) !== undefined) return found;
  if (found.successor !== undefined) {
    const ids = [found.successor, clusterId].map(id => id.toString(16));
    const text = `\`resync\` switched the destination to cluster ${ids[0]}, but the source is cluster ${ids[1]}`;
    throw new SyncerError('DEST_CHECKPOINT_FOREIGN', text);
  }
  if (found.policy.history !== undefined) await config.dataDir.history.write(found.policy.history);
  return found;
}

/** Records which clusters the endpoints stand for, once a checkpoint ties the two together. */
export async function confirmPair(
  context: Context,
  sourceId: bigint,
  destinationId: bigint | undefined,
): Promise<void> {
  await Promise.all([
    sourceCluster(context).confirm(sourceId),
    destinationCluster(context).confirm(destinationId),
  ]);
}

async function readIfReachable(
  context: Context,
  clusterId: bigint,
  prepare: Prepare | undefined,
): Promise<Checkpoint | undefined> {
  const { config, logger } = context;
  const limits = { deadlineMs: DEADLINE_MS };
  using client = await destinationCluster(context).connect(limits);
  try {
    const key = checkpointKey(utf8ToByteString(config.checkpointPrefix), clusterId);
    await prepare?.(client);
    const { checkpoint, answeredBy } = await readCheckpoint(client, key);
    if (checkpoint === undefined) return undefined;
    await confirmPair(context, clusterId, answeredBy);
    return checkpoint;
  } catch (error) {
    const { code, message } = toSyncerError(error);
    if (FINAL.includes(code)) throw error;
    logger.debug({ code, reason: message }, 'could not read the checkpoint before starting');
    return undefined;
  }
}
