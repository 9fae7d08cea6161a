import { SyncerError } from '../base/errors/errors.ts';
import { loadTlsFiles } from '../base/tls/tls-files.ts';
import { keyFilterOf } from './key-filter.ts';
import { loadLogin, type Side, tlsFilesOf } from './load.ts';
import type { SeatConfig } from './options/learner.ts';
import type { Config, OptionName } from './options.ts';
import { isReplicaReached, replicaUrl } from './own-urls.ts';
import { txnLimits } from './txn-limits.ts';
import { isWildcard } from './values.ts';

/** Errors: CONFIG_INVALID when the client URLs of a cluster are missing. */
export function requireEndpoints<S extends Side>(
  side: S,
  config: Pick<Config, `${S}Endpoints`> & Partial<Pick<Config, 'source'>>,
): void {
  const urls: readonly string[] = config[`${side}Endpoints`];
  if (urls.length > 0) return;
  if (side === 'source' && config.source === 'zookeeper') {
    const text = 'this needs an etcd as the source, and --source=zookeeper names none';
    throw new SyncerError('CONFIG_INVALID', text);
  }
  const cluster = side === 'source' ? 'source' : 'destination';
  const text = `--${side}-endpoints names the ${cluster} and is missing`;
  throw new SyncerError('CONFIG_INVALID', text);
}

/** Errors: CONFIG_INVALID when nothing says where the source serves its clients. */
export function requireClientPorts(
  config: Pick<Config, 'source' | 'sourceEndpoints' | 'sourceClientEndpoints'>,
): void {
  if (config.source !== 'zookeeper') requireEndpoints('source', config);
  else if (config.sourceClientEndpoints.length === 0) {
    const text =
      'with --source=zookeeper this speaks to the ports of clients: name them with --source-client-endpoints, such as zk1:2181';
    throw new SyncerError('CONFIG_INVALID', text);
  }
}

/**
 * Checks that a replicator can work with these options, as far as they tell by themselves: which of them go together,
 * and what it needs at the destination. Called at the start, before anything is touched: a seat that was taken by then
 * would stay in the source, often in the place of the only learner.
 *
 * Errors: CONFIG_INVALID, CONFIG_FILE, TLS_FILES.
 */
export async function requireRunnable(
  config: Config,
  environment: NodeJS.ProcessEnv,
): Promise<void> {
  requireEndpoints('dest', config);
  const flaw = flawOf(config);
  if (flaw !== undefined) throw new SyncerError('CONFIG_INVALID', flaw);
  const { sharesKeys } = keyFilterOf(config);
  txnLimits(config.maxTxnOps, config.maxRequestBytes, sharesKeys);
  loadLogin('dest', config, environment);
  await loadTlsFiles(tlsFilesOf('dest', config));
}

/** Checks the options for --mode=replica, as requireRunnable does for a mirror. Errors: CONFIG_INVALID. */
export function requireReplica(config: Config): void {
  requireEndpoints('source', config);
  const { standbyPeers, standbyListenPeerUrls, source } = config;
  const other = Object.entries(OF_MIRROR).find(([name]) => isGiven(config[name as OptionName]));
  const flaw =
    flawOfWildcard(config) ??
    flawOfAllowed(config) ??
    (source === 'raft' ? undefined : '--mode=replica needs --source=raft') ??
    (config.ha
      ? '--ha does not work with --mode=replica: one process leads the standby; give our members there names that another host can take over'
      : undefined) ??
    (other && `${other[1]} has no meaning with --mode=replica, which copies all there is`) ??
    (standbyPeers.length === 0 ? '--mode=replica needs --standby-peers' : undefined) ??
    (standbyListenPeerUrls.length <= standbyPeers.length
      ? '--standby-listen-peer-urls needs one URL more than --standby-peers has'
      : undefined);
  if (flaw !== undefined) throw new SyncerError('CONFIG_INVALID', flaw);
}

const OF_MIRROR = {
  destEndpoints: '--dest-endpoints',
  prefix: '--prefix',
  excludePrefix: '--exclude-prefix',
  destPrefix: '--dest-prefix',
  noDestPrefix: '--no-dest-prefix',
  publishName: '--publish-name',
} as const satisfies Partial<Record<OptionName, string>>;

function isGiven(value: unknown): boolean {
  return Array.isArray(value) ? value.length > 0 : Boolean(value);
}

function flawOfWildcard({ initialAdvertisePeerUrls, listenPeerUrls }: Config): string | undefined {
  const wildcard = listenPeerUrls.find(isWildcard);
  if (wildcard === undefined || initialAdvertisePeerUrls.length > 0) return undefined;
  return `members cannot dial ${wildcard}: name our address with --initial-advertise-peer-urls`;
}

function flawOf(config: Config): string | undefined {
  const { source, sourceEndpoints } = config;
  const ofWildcard = flawOfWildcard(config);
  if (ofWildcard !== undefined) return ofWildcard;
  if (source === 'watch' && sourceEndpoints.length === 0) {
    return '--source=watch needs --source-endpoints';
  }
  const ofEnsemble = source === 'zookeeper' ? flawOfEnsemble(config) : undefined;
  if (ofEnsemble !== undefined) return ofEnsemble;
  if (config.checkInterval > 0 && sourceEndpoints.length === 0) {
    return '--check-interval needs --source-endpoints';
  }
  return flawOfAllowed(config) ?? (config.ha ? flawOfReplica(config) : undefined);
}

function flawOfEnsemble(config: Config): string | undefined {
  const { ensemble, sourceClientEndpoints, checkInterval, ha } = config;
  if (ensemble.length + sourceClientEndpoints.length === 0) {
    return '--source=zookeeper needs --source-endpoints (quorum ports), or --source-client-endpoints where only those are open';
  }
  if (checkInterval > 0) {
    return '--check-interval needs an etcd as the source: an observer compares every transaction, and `etcd-syncer check` all nodes';
  }
  if (ha && ensemble.length === 0) {
    return '--ha needs the quorum ports in --source-endpoints: two clients of ZooKeeper do not see the same steps';
  }
  return undefined;
}

function flawOfAllowed(config: SeatConfig): string | undefined {
  const { peerCertAllowedCn, peerCertAllowedHostname, peerTrustedCaFile } = config;
  const given = [...peerCertAllowedCn, ...peerCertAllowedHostname].length > 0;
  if (peerCertAllowedCn.length > 0 && peerCertAllowedHostname.length > 0) {
    return '--peer-cert-allowed-cn and --peer-cert-allowed-hostname exclude each other';
  }
  if (given && peerTrustedCaFile === undefined) {
    return '--peer-cert-allowed-cn and --peer-cert-allowed-hostname need --peer-trusted-ca-file';
  }
  return undefined;
}

function flawOfReplica(config: Config): string | undefined {
  if (config.source === 'raft' && !(config.join && config.sourceEndpoints.length > 0)) {
    return '--ha needs --join and --source-endpoints';
  }
  if (config.httpTokenFile === undefined && config.httpClientCaFile === undefined) {
    return '--ha needs --http-token-file or --http-client-ca-file: replicas ask each other';
  }
  if (!isReplicaReached(config)) {
    return `--ha needs --replica-url, or an address in --http-listen that other hosts reach: ${replicaUrl(config)} is none`;
  }
  return undefined;
}
