import { errorText } from '../../base/errors/errors.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { pause, startRepeating } from '../../base/util/pause.ts';
import { readClusterCheckpoints } from '../../checkpoint/upstream.ts';
import type { Context } from '../../config/context.ts';
import { openDestinationClient } from '../../config/destination-client.ts';
import { LOGIN_RETRY_MS } from '../../config/source-client.ts';
import { isEtcdError } from '../../etcd/client/grpc-errors.ts';
import { tryEachEndpoint } from '../../etcd/client/try-each-endpoint.ts';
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
      using client = await openDestinationClient(context);
      for (; promotedFrom() !== undefined; await pause(POLL_MS, signal)) {
        const read = () => readClusterCheckpoints(client, context.config.checkpointPrefix);
        const { checkpoints } = await orAborted(tryEachEndpoint(client.endpoints, read), signal);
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
