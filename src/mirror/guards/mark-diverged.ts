import { SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import { utf8ToByteString } from '../../base/model/bytes.ts';
import { retry } from '../../base/util/retry.ts';
import type { Context } from '../../config/context.ts';
import { openDestinationClient } from '../../config/destination-client.ts';
import { checkpointKey, readCheckpoint, replaceCheckpoints } from '../writer/checkpoint.ts';
import { judgeHistory } from '../writer/validate-checkpoint.ts';

/** How long we keep trying when the destination does not answer, or is being written to. */
const TELL_MS = 15_000;
const DEADLINE_MS = 2_000;

/**
 * Notes at the destination that the source has another history: no replica may go on then, whatever its own log says. Where
 * that can't be done it is logged, and the note in our own data directory keeps at least us from going on.
 */
export async function markDiverged(
  context: Context,
  { clusterId, reason }: { readonly clusterId: bigint; readonly reason: string },
): Promise<void> {
  const { config, logger } = context;
  using client = await openDestinationClient(context, {
    deadlineMs: DEADLINE_MS,
  });
  const key = checkpointKey(utf8ToByteString(config.checkpointPrefix), clusterId);
  const history = (await config.dataDir.history.read()) ?? 0;
  const mark = async (): Promise<void> => {
    const { checkpoint, version } = await readCheckpoint(client, key);
    if (checkpoint === undefined || checkpoint.promoted !== undefined) return;
    // Throws if another process has already noted the divergence, or an operator has decided how to go on.
    judgeHistory(checkpoint, { history });
    const marked = { ...checkpoint, diverged: reason };
    if (await replaceCheckpoints(client, [{ key, version, checkpoint: marked }])) return;
    throw new SyncerError('DEST_UNREACHABLE', 'the checkpoint moved while it was marked');
  };
  try {
    await retry(mark, {
      logger,
      signal: AbortSignal.timeout(TELL_MS),
      what: 'note at the destination that the source has another history',
      maxDelayMs: 1_000,
    });
  } catch (error) {
    const { code, message } = toSyncerError(error);
    logger.warn({ code, reason: message }, 'did not note it at the destination');
  }
}
