import { SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import { fromByteString, utf8ToByteString } from '../../base/model/bytes.ts';
import { destinationCluster } from '../../clusters/cluster.ts';
import { contextOf } from '../../config/context.ts';
import type { Config } from '../../config/options.ts';
import { usesStoredOptions } from '../../config/stored-options.ts';
import { toId } from '../../etcd/client/int64.ts';
import { readKnownClusters, withStoredDirection } from '../../replica/records/direction.ts';
import { isAtEndpoints } from '../../replica/records/known-clusters.ts';
import { openRunning } from '../../server/admin-client.ts';
import type { Status } from '../../server/status/status.ts';
import { activeSwitchover } from '../../server/status/text/switchover-text.ts';
import { settingsOf } from '../options/command-options.ts';
import { ActiveInstance } from './active-instance.ts';

/*
 * Finds the running etcd-syncer for a command that changes the roles of the clusters, and verifies
 * that it is the intended one.
 */

/** Timeout for reading the cluster ID from one destination endpoint. */
const IDENTIFY_TIMEOUT_MS = 2_000;

export function givenOptions(options: Record<string, unknown>): ReadonlySet<string> {
  const { config, settings } = settingsOf(options);
  const given = settings.filter(({ origin }) => origin !== 'default').map(({ name }) => name);
  if (!usesStoredOptions(config)) return new Set(given);
  // The data directory has chosen the process. Its stored port may belong to another one by now.
  return new Set(['dataDir', ...given.filter(name => name !== 'httpListen')]);
}

/** @param given the options that were set explicitly */
export async function openTarget(
  config: Config,
  given: ReadonlySet<string>,
  logger: Logger,
): Promise<ActiveInstance> {
  const isListenGiven = given.has('httpListen');
  return new ActiveInstance(await openRunning({ ...config, isListenGiven }, logger), logger);
}

/**
 * Returns the status of the active instance. Throws CONFIG_INVALID if it replicates other clusters
 * than the options name, and STATUS_UNREACHABLE if it does not respond.
 */
export async function verifyTarget(
  running: ActiveInstance,
  config: Config,
  given: ReadonlySet<string>,
  logger: Logger,
): Promise<Status> {
  const status = await running.findActive();
  const isChosenByDataDir =
    given.has('dataDir') && !given.has('httpListen') && config.httpUrl === undefined;
  if (isChosenByDataDir) await requireSameSource(config, running.url, status);
  if (!usesStoredOptions(config)) await requireSameDestination(config, running.url, status, logger);
  return status;
}

/**
 * Throws CONFIG_INVALID if the process at `url` replicates a different source than --data-dir
 * belongs to. This can happen when that directory's process is down and another etcd-syncer listens
 * on the default port. A cluster ID of '0' means that the process does not know its source yet.
 */
async function requireSameSource(
  config: Config,
  url: string,
  { source, switchover }: Status,
): Promise<void> {
  // A user who cannot read the directory is relying on the port and a token, so the check is
  // skipped.
  const expectedId = await withStoredDirection(config)
    .then(async ({ dataDir }) => (await dataDir.clusterId())?.toString(16))
    .catch(() => undefined);
  if (expectedId === undefined || [expectedId, '0'].includes(source.cluster_id)) return;
  if (activeSwitchover(switchover)?.from === expectedId) return;
  const text = `the etcd-syncer at ${url} replicates cluster ${source.cluster_id}, but ${config.dataDir} belongs to cluster ${expectedId}: pass the --http-listen of the process that used this directory`;
  throw new SyncerError('CONFIG_INVALID', text);
}

/**
 * Throws CONFIG_INVALID if the process at `url` writes to a different destination than
 * --dest-endpoints, because a promotion would end the wrong replication. Compares cluster IDs,
 * since one cluster may have several addresses.
 */
async function requireSameDestination(
  config: Config,
  url: string,
  { source, destination, switchover, direction }: Status,
  logger: Logger,
): Promise<void> {
  if (config.destEndpoints.length === 0 || destination.cluster_id === undefined) return;
  const expectedId = await fetchDestinationId(config, logger);
  if (expectedId === undefined || expectedId === destination.cluster_id) return;
  // The options keep describing the original direction after a switchover or a failback.
  const mayBeSwapped =
    direction !== undefined ||
    switchover?.reversed === true ||
    activeSwitchover(switchover) !== undefined;
  if (mayBeSwapped && [source.cluster_id, direction?.source].includes(expectedId)) return;
  const { cluster_id, endpoint } = destination;
  const actual = `replicates cluster ${source.cluster_id} to cluster ${cluster_id} (${endpoint})`;
  const text = `the etcd-syncer at ${url} ${actual}, but --dest-endpoints is cluster ${expectedId}`;
  const action =
    'select the right etcd-syncer with --http-url, or pass an empty --dest-endpoints= to skip this check';
  throw new SyncerError('CONFIG_INVALID', `${text}: ${action}`);
}

/**
 * Returns the cluster ID of --dest-endpoints in hex, or undefined on any failure, which must not
 * block a promotion.
 */
async function fetchDestinationId(config: Config, logger: Logger): Promise<string | undefined> {
  // In a failover, a standby in replica mode has no leader, and so lets a login time out.
  const { standby } = await readKnownClusters(config);
  if (standby && config.mode === 'replica' && isAtEndpoints(standby, config.destEndpoints))
    return standby.clusterId.toString(16);
  try {
    const options = { deadlineMs: IDENTIFY_TIMEOUT_MS };
    using client = await destinationCluster(contextOf(config, logger)).connect(options);
    // A serializable read works without a quorum, and any user that replicates to this cluster may
    // read this key.
    const key = fromByteString(utf8ToByteString(config.checkpointPrefix));
    const request = { key, serializable: true, count_only: true };
    const { header } = await client.range(request);
    return toId(header?.cluster_id).toString(16);
  } catch (error) {
    const { code, message } = toSyncerError(error);
    const text =
      'could not verify that the running etcd-syncer writes to --dest-endpoints; continuing';
    logger.warn({ code, reason: message }, text);
    return undefined;
  }
}

export function describeActiveInstance({ writer }: NonNullable<Status['ha']>): string {
  const active = writer === undefined ? 'another instance' : `${writer.name} at ${writer.url}`;
  return `${active} is active: run this command on its host, or pass its address with --http-url`;
}
