import { SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import { utf8ToByteString } from '../../base/model/bytes.ts';
import { retry } from '../../base/util/retry.ts';
import { checkpointKey, readCheckpoint } from '../../checkpoint/checkpoint.ts';
import { isOpened } from '../../checkpoint/stage.ts';
import { destinationCluster } from '../../clusters/cluster.ts';
import { replaceCheckpoints } from '../../clusters/overwrite/transition.ts';
import type { Context } from '../../config/context.ts';
import { validateHistory } from '../writer/validate-checkpoint.ts';

/** How long to retry while the destination is unreachable or the checkpoint keeps changing. */
const RETRY_TIMEOUT_MS = 15_000;
const DEADLINE_MS = 2_000;

/**
 * Records at the destination that the source's history has diverged: the source no longer continues
 * what was replicated, for example because it was restored from a backup.
 *
 * The record goes into the checkpoint, the key that every --ha instance reads before it writes, so
 * it stops them all until an operator runs `resync`. A failure is only logged, because a second
 * record in the data directory still stops this instance.
 */
export async function markDiverged(
  context: Context,
  { clusterId, reason }: { readonly clusterId: bigint; readonly reason: string },
): Promise<void> {
  const { config, logger } = context;
  using client = await destinationCluster(context).connect({
    deadlineMs: DEADLINE_MS,
  });
  const key = checkpointKey(utf8ToByteString(config.checkpointPrefix), clusterId);
  const history = (await config.dataDir.history.read()) ?? 0;
  const mark = async (): Promise<void> => {
    const before = await readCheckpoint(client, key);
    const { checkpoint } = before;
    if (checkpoint === undefined || isOpened(checkpoint)) return;
    // Throws if another process has already recorded the divergence, or an operator has run
    // `resync`.
    validateHistory(checkpoint, { history });
    const after = { ...checkpoint, diverged: reason };
    if (await replaceCheckpoints(client, [{ key, before, after }])) return;
    throw new SyncerError(
      'DEST_UNREACHABLE',
      'the checkpoint changed while it was being marked as diverged',
    );
  };
  try {
    await retry(mark, {
      logger,
      signal: AbortSignal.timeout(RETRY_TIMEOUT_MS),
      what: "record the primary's diverged history at the standby",
      maxDelayMs: 1_000,
    });
  } catch (error) {
    const { code, message } = toSyncerError(error);
    logger.warn(
      { code, reason: message },
      "gave up recording the primary's diverged history at the standby",
    );
  }
}
