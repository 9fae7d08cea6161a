import { errorText, SyncerError } from '../../base/errors/errors.ts';
import { createLogger } from '../../base/logger.ts';
import { clusterIdsIn, storedIdOf } from '../../clusters/choose-cluster.ts';
import { destinationCluster } from '../../clusters/cluster.ts';
import type { Context } from '../../config/context.ts';
import type { Config } from '../../config/options.ts';
import { usesStoredOptions } from '../../config/stored-options.ts';
import type { Status } from '../../server/status/status.ts';
import { activeSwitchover } from '../../server/status/text/switchover-text.ts';
import { lacksAccess } from '../../storage/data-dir/stored-direction.ts';
import { inCurrentDirection, modeOf } from '../modes.ts';

/* Verifies that a running etcd-syncer serves the pair that a command's options name. */

const IDENTIFY_TIMEOUT_MS = 3_000;

/**
 * Throws CONFIG_INVALID if the process at `url` replicates other clusters. It compares cluster IDs,
 * since one cluster may have several addresses.
 *
 * @param context with the configuration as the operator wrote it
 * @param given the options that were set explicitly
 */
export async function verifyService(
  context: Context,
  given: ReadonlySet<string>,
  { url, usesSocket }: { readonly url: string; readonly usesSocket: boolean },
  status: Status,
): Promise<void> {
  const { config } = context;
  const isChosenByDataDir =
    given.has('dataDir') && !given.has('httpListen') && config.httpUrl === undefined;
  if (isChosenByDataDir) await requireSameSource(config, url, usesSocket, status);
  // The process behind the socket has stored these options. A port may be another pair's by now.
  if (usesSocket && usesStoredOptions(config)) return;
  // That process looks for its standby at these endpoints, and says so if another cluster is there.
  if (usesSocket && (await modeOf(config).knownStandbyId?.(config)) !== undefined) return;
  await requireSameDestination(context, url, status);
}

/**
 * Throws CONFIG_INVALID if the process at `url` replicates a different source than --data-dir
 * belongs to. This can happen when that directory's process is down and another etcd-syncer listens
 * on the default port. A cluster ID of '0' means that the process does not know its source yet.
 */
async function requireSameSource(
  config: Config,
  url: string,
  usesSocket: boolean,
  { source, switchover }: Status,
): Promise<void> {
  const expectedId = await inCurrentDirection({
    config,
    logger: createLogger({ level: 'silent', format: 'json' }),
  })
    .then(async ({ dataDir }) => (await dataDir.clusterId())?.toString(16))
    .catch((cause: unknown) => {
      // The socket is the directory's own. A user who may not read that relies on the port and a token.
      if (usesSocket || lacksAccess(cause)) return undefined;
      const text = `the etcd-syncer at ${url} is not known to serve this pair (${errorText(cause)}). If it does, pass that address as --http-url`;
      throw new SyncerError('CONFIG_INVALID', text, {}, { cause });
    });
  if (expectedId === undefined || [expectedId, '0'].includes(source.cluster_id)) return;
  if (activeSwitchover(switchover)?.from === expectedId) return;
  const text = `the etcd-syncer at ${url} replicates cluster ${source.cluster_id}, but ${config.dataDir} belongs to cluster ${expectedId}: pass the --http-listen of the process that used this directory`;
  throw new SyncerError('CONFIG_INVALID', text);
}

/** An unrelated cluster at some of the endpoints must not block a failover, so one match suffices. */
async function requireSameDestination(
  context: Context,
  url: string,
  status: Status,
): Promise<void> {
  const { cluster_id, endpoint } = status.destination;
  if (context.config.destEndpoints.length === 0 || cluster_id === undefined) return;
  const isServed = (id: bigint): boolean => mayBeDestination(id.toString(16), status);
  const stored = await storedDestinationId(context.config);
  if (stored !== undefined && isServed(stored)) return;
  const answering = await fetchDestinationIds(context);
  const expected = answering[0] ?? stored;
  const isOtherPair = stored !== undefined && answering.includes(stored);
  if (expected === undefined || (answering.some(isServed) && !isOtherPair)) return;
  const actual = `replicates cluster ${status.source.cluster_id} to cluster ${cluster_id}${endpoint ? ` (${endpoint})` : ''}`;
  const text = `the etcd-syncer at ${url} ${actual}, but --dest-endpoints is cluster ${(isOtherPair ? stored : expected).toString(16)}`;
  const action =
    'select the right etcd-syncer with --http-url, or pass an empty --dest-endpoints= to skip this check';
  throw new SyncerError('CONFIG_INVALID', `${text}: ${action}`);
}

/** The options keep describing the original direction after a switchover or a failback. */
function mayBeDestination(
  id: string,
  { source, destination, switchover, direction }: Status,
): boolean {
  if (id === destination.cluster_id) return true;
  const mayBeSwapped =
    direction !== undefined ||
    switchover?.reversed === true ||
    activeSwitchover(switchover) !== undefined;
  return mayBeSwapped && [source.cluster_id, direction?.source].includes(id);
}

/** Returns undefined for a user who cannot read the data directory. */
async function storedDestinationId(config: Config): Promise<bigint | undefined> {
  const known = await modeOf(config).knownStandbyId?.(config);
  if (known !== undefined) return known;
  const stored = await config.dataDir.clusterIds.read().catch(() => undefined);
  return stored && storedIdOf(config.destEndpoints, stored);
}

/** Returns none after a failure, which must not block a promotion. */
async function fetchDestinationIds(context: Context): Promise<readonly bigint[]> {
  try {
    const signal = AbortSignal.timeout(IDENTIFY_TIMEOUT_MS);
    return clusterIdsIn(await destinationCluster(context).survey(signal));
  } catch (error) {
    const text = 'could not verify that the running etcd-syncer writes to --dest-endpoints';
    context.logger.warn({ reason: errorText(error) }, text);
    return [];
  }
}
