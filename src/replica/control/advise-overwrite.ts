import { isHistoryLost } from '../../base/errors/error-codes.ts';
import { errorText, SyncerError } from '../../base/errors/errors.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import type { Context } from '../../config/context.ts';
import { adviseFollowing, isVirtual } from '../cluster/standby-cluster.ts';
import { listStandby } from '../membership/locate-standby.ts';

const TIMEOUT_MS = 3_000;

/** Adds the command for following a primary that has lost writes, since the catalogue cannot know the standby's ID. */
export async function withOverwriteAdvice(context: Context, error: unknown): Promise<unknown> {
  if (!(error instanceof SyncerError && isHistoryLost(error.code))) return error;
  const { code, message, details, next } = error;
  try {
    const view = await orAborted(listStandby(context), AbortSignal.timeout(TIMEOUT_MS));
    if (!view.members.some(isVirtual)) return error;
    const advice = adviseFollowing(view.clusterId, code === 'SOURCE_CLUSTER_MISMATCH');
    const options = { cause: error, ...(next && { next }) };
    return new SyncerError(code, `${message}. ${advice}`, details, options);
  } catch (failure) {
    context.logger.info({ reason: errorText(failure) }, "could not read the standby's cluster ID");
    return error;
  }
}
