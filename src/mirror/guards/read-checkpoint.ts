import { SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import { utf8ToByteString } from '../../base/model/bytes.ts';
import type { Context } from '../../config/context.ts';
import { openDestinationClient } from '../../config/destination-client.ts';
import { askEachEndpoint } from '../../etcd/client/each-endpoint.ts';
import { checkpointKey, readCheckpoint } from '../writer/checkpoint.ts';
import type { Checkpoint } from '../writer/types.ts';

/** Missing this deadline does no harm: the checkpoint is judged again before anything is written. */
const DEADLINE_MS = 2_000;

/**
 * Reads the checkpoint early, so that no seat is taken in vain; undefined = there is none, or the destination does not
 * answer. An empty data directory adopts the history that the checkpoint names.
 *
 * Errors: DEST_CHECKPOINT_FORMAT, DEST_CHECKPOINT_FOREIGN, DATA_DIR, CONFIG_FILE, those of TlsSource.
 */
export async function lookAtCheckpoint(
  context: Context,
  clusterId: bigint,
): Promise<Checkpoint | undefined> {
  const { config } = context;
  const found = await readIfAnswered(context, clusterId);
  if (found === undefined || (await config.dataDir.clusterId()) !== undefined) return found;
  if (found.successor !== undefined) {
    const ids = [found.successor, clusterId].map(id => id.toString(16));
    const text = `the destination follows cluster ${ids[0]}, since \`resync\` was run, and the source is cluster ${ids[1]}`;
    throw new SyncerError('DEST_CHECKPOINT_FOREIGN', text);
  }
  if (found.history !== undefined) await config.dataDir.history.write(found.history);
  return found;
}

async function readIfAnswered(
  context: Context,
  clusterId: bigint,
): Promise<Checkpoint | undefined> {
  const { config, logger } = context;
  const limits = { deadlineMs: DEADLINE_MS };
  using client = await openDestinationClient(context, limits);
  try {
    const key = checkpointKey(utf8ToByteString(config.checkpointPrefix), clusterId);
    const ask = () => readCheckpoint(client, key);
    return (await askEachEndpoint(config.destEndpoints, ask)).checkpoint;
  } catch (error) {
    const { code, message } = toSyncerError(error);
    if (code === 'DEST_CHECKPOINT_FORMAT') throw error;
    logger.debug({ code, reason: message }, 'could not read the checkpoint before the start');
    return undefined;
  }
}
