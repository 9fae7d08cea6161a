import { errorText } from '../../base/errors/errors.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { pause, startRepeating } from '../../base/util/pause.ts';
import { readClusterCheckpoints } from '../../checkpoint/upstream.ts';
import { destinationCluster } from '../../clusters/cluster.ts';
import type { Context } from '../../config/context.ts';
import { LOGIN_RETRY_MS } from '../../etcd/client/auth-token.ts';
import { isEtcdError } from '../../etcd/client/grpc-errors.ts';
import { UNDO_WRITER } from './take-back.ts';

const POLL_MS = 1_000;

/**
 * Calls `onUndone` when `promote --undo` has taken back this process's promotion.
 *
 * @param promotedFrom returns the source's cluster ID in hex while the destination is promoted
 */
export function watchForUndo(
  context: Context,
  promotedFrom: () => string | undefined,
  onUndone: () => void,
): AsyncDisposable {
  const watch = async (signal: AbortSignal): Promise<void> => {
    if (promotedFrom() === undefined) return;
    try {
      using client = await destinationCluster(context).connect();
      for (; promotedFrom() !== undefined; await pause(POLL_MS, signal)) {
        const { checkpoints } = await orAborted(
          readClusterCheckpoints(client, context.config.checkpointPrefix),
          signal,
        );
        const own = checkpoints.find(({ clusterId }) => clusterId.toString(16) === promotedFrom());
        if (own?.writer === UNDO_WRITER) return onUndone();
      }
    } catch (error) {
      context.logger.debug({ reason: errorText(error) }, 'could not check for `promote --undo`');
      // It rejects only when the signal is aborted.
      if (isEtcdError(error, 'authentication failed'))
        await pause(LOGIN_RETRY_MS, signal).catch(() => undefined);
    }
  };
  return startRepeating(watch, POLL_MS);
}
