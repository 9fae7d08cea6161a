import { SyncerError, systemCode } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import { printable } from '../../base/util/printable.ts';
import { type Context, contextOf } from '../../config/context.ts';
import { findNamedFile, ownNameOf } from '../../config/names.ts';
import type { Config } from '../../config/options.ts';
import { openRunning, type RunningSyncer } from '../../server/admin-client.ts';
import { checkpointPrefixHash } from '../../server/status/prefix-hash.ts';
import type { AssessedStatus, Status } from '../../server/status/status.ts';
import type { StoredClusterIds } from '../../storage/data-dir/cluster-ids.ts';
import { etcdSidesOf, type KnownPair, matchCluster, readStoredIds } from './match-pair.ts';

/* Keeps a configuration file away from another pair's service, which may have the same HTTP port. */

/** A service with only an archive has little more than a source. */
type Served = Partial<Pick<Status, 'destination' | 'member_lists' | 'checkpoint_prefix_hash'>> & {
  readonly name?: string;
  readonly source: { readonly cluster_id?: string };
};

/**
 * Returns a client for the service that the options select. With a configuration file, its calls throw
 * STATUS_UNREACHABLE rather than reach a process at --http-listen that may serve another pair.
 * With a name, they also refuse a service of another name, there or at --http-url.
 */
export async function openService(
  config: Config,
  logger: Logger,
  isListenGiven = false,
): Promise<RunningSyncer> {
  const verifyPort = (port: RunningSyncer): Promise<void> =>
    config.config === undefined
      ? requireName(config, port)
      : requireOwnService(contextOf(config, logger), port);
  const running = await openRunning({ ...config, isListenGiven, verifyPort }, logger);
  if (config.httpUrl === undefined || ownNameOf(config) === undefined) return running;
  return {
    ...running,
    call: request => requireName(config, running).then(() => running.call(request)),
  };
}

/** A service of 0.6.0 reports no name, but neither does it belong to a named configuration. */
async function requireName(config: Config, service: RunningSyncer): Promise<void> {
  const expected = ownNameOf(config);
  if (expected === undefined) return;
  const status = (await service.call({ path: '/status', acceptsGateway: true })) as Served;
  const { name } = status;
  const isNamed = findNamedFile(expected, ['service', 'kit'], process.env) !== undefined;
  if (name === expected || (name === undefined && (!isNamed || 'gateway' in status))) return;
  const actual = name === undefined ? 'has no name' : `is named ${printable(name)}`;
  const text = `the service at ${service.url} ${actual}, so it does not serve the configuration ${expected}. Correct the address or the name`;
  throw new SyncerError('CONFIG_INVALID', text);
}

export async function fetchOwnStatus(
  running: RunningSyncer,
  config: Config,
): Promise<AssessedStatus> {
  // A user who can read the data directory has the socket, so the process at the port gets no token.
  const { stored, failure } = await readStoredIds(config);
  const lacksSocket = failure === undefined ? stored.source === undefined : isDenied(failure);
  const needsPort = config.httpUrl !== undefined || lacksSocket;
  const asOperator = needsPort && 'if-possible';
  return (await running.call({ path: '/status?fresh', asOperator })) as AssessedStatus;
}

async function requireOwnService(context: Context, port: RunningSyncer): Promise<void> {
  const { config } = context;
  const status = (await port.call({ path: '/status' })) as Served;
  const pair = pairOf(status);
  const { stored, failure } = await readStoredIds(config);
  const matches = await Promise.all(
    etcdSidesOf(context).map(side => matchCluster(context, side, pair, stored)),
  );
  const ownHash = checkpointPrefixHash(config.checkpointPrefix);
  const { checkpoint_prefix_hash: hash = ownHash } = status;
  const isRenamed = ownNameOf(config) && status.name && status.name !== config.name;
  if (hash !== ownHash || isRenamed || contradicts(stored, status)) matches.push('different');
  // For a user who is not meant to read the data directory, the file's clusters alone decide.
  const isDamaged = failure !== undefined && !isDenied(failure);
  if (!isDamaged && matches.every(match => match === 'same')) return;
  const reason = isDamaged ? ` (${failure.message})` : '';
  const finding = matches.includes('different')
    ? 'serves another pair'
    : `is not known to serve this pair${reason}. If it does, pass that address as --http-url`;
  const text = `no etcd-syncer responds in ${config.dataDir}, and the one at ${port.url} ${finding}`;
  throw new SyncerError('STATUS_UNREACHABLE', text);
}

function pairOf({ source, destination, member_lists: lists }: Served): KnownPair {
  const clusters = lists === undefined ? [] : [lists.source, lists.destination];
  return {
    clusterIds: [source, destination, ...clusters].map(each => each?.cluster_id).filter(isKnownId),
    addresses: clusters.flatMap(({ endpoints }) => endpoints),
  };
}

/** True if the service has a cluster that the data directory does not know. */
function contradicts({ source, dest }: StoredClusterIds, status: Served): boolean {
  if (source === undefined || dest === undefined) return false;
  const served = [status.source.cluster_id, status.destination?.cluster_id].filter(isKnownId);
  return served.some(id => id !== source.cluster_id && id !== dest.cluster_id);
}

/** A service reports '0' until it knows its source. */
function isKnownId(id: string | undefined): id is string {
  return id !== undefined && id !== '0';
}

function isDenied({ cause }: SyncerError): boolean {
  return systemCode(cause) === 'EACCES' || systemCode(cause) === 'EPERM';
}
