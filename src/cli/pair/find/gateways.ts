import { existsSync } from 'node:fs';
import { hostname } from 'node:os';
import { dirname } from 'node:path';
import { errorText, SyncerError } from '../../../base/errors/errors.ts';
import { localAddresses } from '../../../base/net/own-host.ts';
import { shellQuote } from '../../../base/util/shell-quote.ts';
import type { Context } from '../../../config/context.ts';
import { hostsOf } from '../../../config/hosts.ts';
import { listNamedFiles } from '../../../config/names.ts';
import { type Config, OPTIONS } from '../../../config/options.ts';
import { GATEWAY_CONFIG, GATEWAY_DATA_DIR } from '../../../config/systemd.ts';
import { overlap } from '../../../etcd/client/endpoint-url.ts';
import type { GatewayStatus } from '../../../gateway/status.ts';
import type { SeenRevision } from '../../../promotion/types.ts';
import { openSocket } from '../../../server/admin-client.ts';
import { DataDir, GATEWAY_SOCKET } from '../../../storage/data-dir/data-dir.ts';
import { addressesOf } from '../describe.ts';
import { isClosed, isMissing, isOwned } from './access.ts';
import { fileAt, isExample, searchScope } from './candidates.ts';
import { lockedFoldersWith } from './listening-sockets.ts';

/* Finds the gateways on this host, for `status` and for a failover. */

/** A gateway answers from memory. One that hangs must not delay a failover. */
const SEEN_TIMEOUT_MS = 250;
const ALIVE_TIMEOUT_MS = 2_000;

/**
 * Returns undefined if this host has no gateway for these options. Throws STATUS_UNREACHABLE if it
 * has one that does not respond, and CONFIG_INVALID rather than guess between several.
 */
export async function fetchLocalGateway(
  config: Config,
  environment: NodeJS.ProcessEnv,
): Promise<GatewayStatus | undefined> {
  const { dataDir } = config;
  const own = ownDirectories(config, environment);
  for (const each of own) {
    const status = await fetchAt(each);
    if (status !== undefined) return status;
  }
  const namesDirectory = dataDir.path !== OPTIONS.dataDir.default && !isExample(config);
  const isInScope = searchScope(environment);
  const others = namesDirectory
    ? []
    : lockedFoldersWith(GATEWAY_SOCKET).map(dirname).filter(isInScope);
  const found = await fetchOnly(others, config);
  if (found !== undefined) return found;

  const hasUnit = !namesDirectory && isInScope(GATEWAY_CONFIG) && !isMissing(GATEWAY_CONFIG);
  const silent = hasUnit ? new DataDir(GATEWAY_DATA_DIR) : own[0];
  if (silent === undefined) return undefined;
  throw noGatewayError(silent);
}

/** Returns the folder of a gateway that has run for these options, unless one responds or cannot be asked. */
export async function findSilentGateway(
  config: Config,
  environment: NodeJS.ProcessEnv,
): Promise<{ readonly folder: DataDir; readonly failure?: string } | undefined> {
  const own = ownDirectories(config, environment);
  if (own.some(({ gateway }) => isClosed(gateway.path))) return undefined;
  const answers = await Promise.allSettled(own.map(each => fetchAt(each, ALIVE_TIMEOUT_MS)));
  if (answers.some(each => each.status === 'fulfilled' && each.value)) return undefined;
  const failed = answers.find(each => each.status === 'rejected');
  const folder = own[failed ? answers.indexOf(failed) : 0]?.gateway;
  return folder && { folder, ...(failed && { failure: errorText(failed.reason) }) };
}

/** Returns the data directories that a gateway has used for these options, or that are closed to the caller. */
function ownDirectories({ name, dataDir }: Config, environment: NodeJS.ProcessEnv): DataDir[] {
  const named = namedGateways(environment, name).map(path => new DataDir(path));
  const all = [dataDir, dataDir.suggestedForGateway, ...named];
  return all.filter(({ gateway }) => !isMissing(gateway.path));
}

/**
 * Asks each gateway on this host that the caller, root or a packaged unit runs. An answer is
 * undefined if its gateway is not running, or serves other clusters.
 */
function fetchTrustedGateways(config: Config): readonly Promise<GatewayStatus | undefined>[] {
  const { dataDir } = config;
  const found = [
    ...lockedFoldersWith(GATEWAY_SOCKET).map(dirname).filter(isOwned),
    GATEWAY_DATA_DIR,
    ...namedGateways(process.env),
  ];
  const own = [dataDir.path, dataDir.suggestedForGateway.path];
  return [...new Set([...own, ...found.filter(searchScope(process.env))])]
    .map(path => new DataDir(path))
    .filter(({ gateway }) => existsSync(gateway.path))
    .map(async each => {
      const status = await fetchAt(each, SEEN_TIMEOUT_MS);
      return status && mayServe(status, config) ? status : undefined;
    });
}

/** Returns the data directories of the named configurations' gateways, whose units have dynamic users. */
function namedGateways(environment: NodeJS.ProcessEnv, onlyName?: string): string[] {
  return listNamedFiles(environment, ['gateway'])
    .filter(({ name }) => name === (onlyName ?? name))
    .map(({ path }) => fileAt(path))
    .flatMap(({ isTrusted, options }) => (isTrusted && options ? options.dataDir.path : []));
}

/** The service's data directory may have been lost, so its address counts too. */
export function isServiceHost(config: Config): boolean {
  if (!isMissing(config.dataDir.path)) return true;
  const { initialAdvertisePeerUrls, listenPeerUrls } = config;
  const isDefault = listenPeerUrls.join() === String(OPTIONS.listenPeerUrls.default);
  const hosts = hostsOf([...initialAdvertisePeerUrls, ...(isDefault ? [] : listenPeerUrls)]);
  const own = [hostname(), ...localAddresses()];
  return !isExample(config) && hosts.some(host => own.includes(host));
}

export function noGatewayError(dataDir: DataDir): SyncerError {
  const text = `no gateway is running with --data-dir=${dataDir}, or this user may not open that directory. A gateway that cannot write there answers only at its --metrics-addr: see its log, or pass that address as --http-url`;
  return new SyncerError('STATUS_UNREACHABLE', text);
}

async function fetchOnly(
  paths: readonly string[],
  config: Config,
): Promise<GatewayStatus | undefined> {
  const answers = await Promise.all(
    [...new Set(paths)].sort().map(async path => {
      const status = await fetchAt(new DataDir(path));
      return status && mayServe(status, config) ? [{ path, status }] : [];
    }),
  );
  const found = answers.flat();
  if (found.length <= 1) return found[0]?.status;
  const list = found.map(
    ({ path, status }) => `\n  --data-dir=${shellQuote(path)}  # ${status.gateway.listen_addr}`,
  );
  const text = `this command could mean ${found.length} gateways on this host. Add one of these flags:${list.join('')}`;
  throw new SyncerError('CONFIG_INVALID', text);
}

async function fetchAt(
  { gateway }: DataDir,
  timeoutMs?: number,
): Promise<GatewayStatus | undefined> {
  const limit = timeoutMs ? { timeoutMs } : {};
  using socket = await openSocket(gateway, limit);
  const status = await socket?.call({ path: '/status?fresh', acceptsGateway: true, ...limit });
  return status as GatewayStatus | undefined;
}

/** False if the options name other clusters than the gateway's. */
function mayServe({ gateway }: GatewayStatus, config: Config): boolean {
  const named = Object.values(addressesOf(config)).flat();
  const urls = Object.values(gateway.clusters).flatMap(each => each.members.map(({ url }) => url));
  return named.length === 0 || isExample(config) || overlap(named, urls);
}

/**
 * Returns the highest revision that a gateway on this host has seen at the primary. It would hold its
 * clients below that, so a failover has to pass it. Never rejects.
 */
export async function readSeenRevision({
  config,
  logger,
}: Context): Promise<SeenRevision | undefined> {
  const withoutGateway = (error: unknown): [] => {
    logger.warn({ reason: errorText(error) }, 'could not ask a gateway for its last revision');
    return [];
  };
  const answers = fetchTrustedGateways(config);
  const gateways = await Promise.all(answers.map(each => each.catch(withoutGateway)));
  return gateways
    .flat()
    .flatMap(each => Object.values(each?.gateway.clusters ?? {}))
    .flatMap(({ cluster_id: clusterId, last_revision: revision }) =>
      clusterId === undefined || revision === undefined ? [] : { clusterId, revision },
    )
    .sort((a, b) => b.revision - a.revision)[0];
}
