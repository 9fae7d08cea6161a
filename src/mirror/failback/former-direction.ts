import { rm } from 'node:fs/promises';
import { errorText } from '../../base/errors/errors.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { retry } from '../../base/util/retry.ts';
import { type ClusterCheckpoints, readClusterCheckpoints } from '../../checkpoint/upstream.ts';
import { openDestinationClient } from '../../config/destination-client.ts';
import { openSourceClient } from '../../config/source-client.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { tryEachEndpoint } from '../../etcd/client/try-each-endpoint.ts';
import type { ModeContext } from '../../server/mode.ts';
import { emptyDataDir, FormerState } from '../../storage/data-dir/former-state.ts';
import { isFailback } from '../guards/refuse-reversed.ts';

const LIMITS = { deadlineMs: 2_000 };

/**
 * Empties a data directory that still holds the direction which a failback has reversed, so that
 * every instance can keep its --data-dir. Both clusters must confirm the failback: options that were
 * swapped by mistake delete nothing.
 */
export async function discardFormerDirection(context: ModeContext): Promise<void> {
  const { config, logger } = context;
  const { dataDir, sourceEndpoints } = config;
  const storedId = await dataDir.clusterId();
  if (storedId === undefined || sourceEndpoints.length === 0) return;
  const destination = await readDestination(context, storedId);
  if (destination?.clusterId !== storedId) return;
  const history = (await dataDir.history.read()) ?? 0;
  const newer = destination.checkpoints.filter(each => (each.history ?? 0) > history);
  if (newer.length === 0) return;
  using client = await openSourceClient(context, LIMITS);
  const source = await readWhenReachable(
    context,
    client,
    'read the promotion record at the source',
  );
  const isReversed = newer.some(({ clusterId }) => clusterId === source.clusterId);
  if (!isReversed || !isFailback(destination, source)) return;
  // Neither state may be kept as a record of what was replicated to this destination.
  await rm(dataDir.state, { recursive: true, force: true });
  await new FormerState(dataDir).drop();
  await emptyDataDir(dataDir);
  logger.info('emptied the data directory, because a failback has reversed the direction');
}

/**
 * Waits for the destination only if the source was promoted from the data directory's cluster. Any
 * other start must continue without it, and refuses a directory that belongs to another source.
 */
async function readDestination(
  context: ModeContext,
  storedId: bigint,
): Promise<ClusterCheckpoints | undefined> {
  using client = await openDestinationClient(context, LIMITS);
  const destination = await readIfReachable(context, client);
  if (destination !== undefined || !(await isSourcePromotedFrom(context, storedId)))
    return destination;
  return await readWhenReachable(context, client, 'confirm the failback at the destination');
}

async function isSourcePromotedFrom(context: ModeContext, storedId: bigint): Promise<boolean> {
  using client = await openSourceClient(context, LIMITS);
  const source = await readIfReachable(context, client);
  if (source === undefined || source.clusterId === storedId) return false;
  return isFailback({ clusterId: storedId }, source);
}

async function readIfReachable(
  { config, logger, signal }: ModeContext,
  client: EtcdClient,
): Promise<ClusterCheckpoints | undefined> {
  try {
    const read = () => readClusterCheckpoints(client, config.checkpointPrefix);
    return await orAborted(tryEachEndpoint(client.endpoints, read), signal);
  } catch (error) {
    logger.debug({ reason: errorText(error) }, 'could not check for a failback before starting');
    return undefined;
  }
}

function readWhenReachable(
  { config, logger, errors, signal }: ModeContext,
  client: EtcdClient,
  what: string,
): Promise<ClusterCheckpoints> {
  const read = () => readClusterCheckpoints(client, config.checkpointPrefix);
  return retry(read, { logger, signal, what, onRetry: error => errors.record(error) });
}
