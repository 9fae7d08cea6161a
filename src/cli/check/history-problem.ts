import { SyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import type { RunningSyncer } from '../../server/admin-client.ts';
import { fetchStatus } from '../inspect/status.ts';

/** `check` reads no history, but its clean result must not hide what the service knows about it. */
export async function warnOfHistoryProblem(
  running: RunningSyncer,
  sourceId: bigint,
  logger: Logger,
): Promise<void> {
  try {
    const { history, source } = await fetchStatus(running);
    if (history?.problem !== undefined && source.cluster_id === sourceId.toString(16))
      logger.warn(`the history is incomplete: ${history.problem}`);
  } catch (error) {
    if (!(error instanceof SyncerError)) throw error;
    logger.debug({ reason: error.message }, 'could not ask the service about its history');
  }
}
