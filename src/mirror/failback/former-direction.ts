import { rm } from 'node:fs/promises';
import { errorText } from '../../base/errors/errors.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { retry } from '../../base/util/retry.ts';
import type { Context } from '../../config/context.ts';
import { openDestinationClient } from '../../config/destination-client.ts';
import { openSourceClient } from '../../config/source-client.ts';
import { tryEachEndpoint } from '../../etcd/client/try-each-endpoint.ts';
import type { ModeContext } from '../../server/mode.ts';
import { emptyDataDir, FormerState } from '../../storage/data-dir/former-state.ts';
import { isFailback, readClusterCheckpoints } from '../guards/refuse-reversed.ts';

const LIMITS = { deadlineMs: 2_000 };

/**
 * Empties a data directory that still holds the direction which a failback has reversed, so that
 * every instance can keep its --data-dir. Both clusters must confirm the failback: options that were
 * swapped by mistake delete nothing.
 */
export async function discardFormerDirection(context: ModeContext): Promise<void> {
  const { config, logger, errors, signal } = context;
  const { dataDir, sourceEndpoints, checkpointPrefix } = config;
  const storedId = await dataDir.clusterId();
  if (storedId === undefined || sourceEndpoints.length === 0) return;
  const destination = await readDestination(context, signal);
  if (destination?.clusterId !== storedId) return;
  const history = (await dataDir.history.read()) ?? 0;
  const newer = destination.checkpoints.filter(each => (each.history ?? 0) > history);
  if (newer.length === 0) return;
  using client = await openSourceClient(context, LIMITS);
  const source = await retry(() => readClusterCheckpoints(client, checkpointPrefix), {
    logger,
    signal,
    what: 'read the promotion record at the source',
    onRetry: error => errors.record(error),
  });
  const isReversed = newer.some(({ clusterId }) => clusterId === source.clusterId);
  if (!isReversed || !isFailback(destination, source)) return;
  // Neither state may be kept as a record of what was replicated to this destination.
  await rm(dataDir.state, { recursive: true, force: true });
  await new FormerState(dataDir).drop();
  await emptyDataDir(dataDir);
  logger.info('emptied the data directory, because a failback has reversed the direction');
}

/** A failure is harmless: a directory that belongs to another source is refused later. */
async function readDestination(context: Context, signal: AbortSignal) {
  const { config, logger } = context;
  using client = await openDestinationClient(context, LIMITS);
  try {
    const read = () => readClusterCheckpoints(client, config.checkpointPrefix);
    return await orAborted(tryEachEndpoint(config.destEndpoints, read), signal);
  } catch (error) {
    logger.debug({ reason: errorText(error) }, 'could not check for a failback before starting');
    return undefined;
  }
}
