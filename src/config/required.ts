import { SyncerError } from '../base/errors/errors.ts';
import { loadTlsFiles, type TlsFiles } from '../base/tls/tls-files.ts';
import { keyFilterOf } from './key-filter.ts';
import { loadLogin, type OptionPrefix, peerFilesOf, standbyFilesOf, tlsFilesOf } from './load.ts';
import type { LearnerConfig } from './options/learner.ts';
import type { Config } from './options.ts';
import { instanceUrl, isInstanceReachable, standbyAdvertiseUrls } from './own-urls.ts';
import { txnLimits } from './txn-limits.ts';
import { isWildcard } from './values.ts';

/*
 * Checks that the options required by a command, source or mode are present and consistent with
 * each other. Individual values have already been validated when they were loaded.
 */

/** Throws CONFIG_INVALID if the client URLs of a cluster are missing. */
export function requireEndpoints<S extends OptionPrefix>(
  side: S,
  config: Pick<Config, `${S}Endpoints`> & Partial<Pick<Config, 'source'>>,
): void {
  const urls: readonly string[] = config[`${side}Endpoints`];
  if (urls.length > 0) return;
  if (side === 'source' && config.source === 'zookeeper') {
    const text = 'this command needs an etcd source, and does not work with --source=zookeeper';
    throw new SyncerError('CONFIG_INVALID', text);
  }
  const cluster = side === 'source' ? 'source' : 'destination';
  const text = `--${side}-endpoints is required: set it to the client URLs of the ${cluster}`;
  throw new SyncerError('CONFIG_INVALID', text);
}

/** Throws CONFIG_INVALID if the source's client addresses are missing, for etcd or ZooKeeper. */
export function requireClientPorts(
  config: Pick<Config, 'source' | 'sourceEndpoints' | 'sourceClientEndpoints'>,
): void {
  if (config.source !== 'zookeeper') requireEndpoints('source', config);
  else if (config.sourceClientEndpoints.length === 0) {
    const text =
      'with --source=zookeeper this command needs the client ports: set --source-client-endpoints, for example to zk1:2181';
    throw new SyncerError('CONFIG_INVALID', text);
  }
}

/**
 * Validates the options and the destination's files for mirror mode. Call it before changing
 * anything: a failure after the learner was added would leave it in the source, which often allows
 * only one.
 */
export async function requireMirrorConfig(
  config: Config,
  environment: NodeJS.ProcessEnv,
): Promise<void> {
  requireMirrorOptions(config);
  await requireClientFiles('dest', config, environment);
}

/** Validates the options for mirror mode without reading any file. */
export function requireMirrorOptions(config: Config): void {
  requireEndpoints('dest', config);
  const problem = findMirrorProblem(config);
  if (problem !== undefined) throw new SyncerError('CONFIG_INVALID', problem);
  const { sharesKeys } = keyFilterOf(config);
  txnLimits(config.maxTxnOps, config.maxRequestBytes, sharesKeys);
}

/** Validates the options of a service with an archive and no standby, without reading any file. */
export function requireRecordingOptions(config: Config): void {
  const problem = config.source === 'raft' ? findPeerPortProblem(config) : undefined;
  if (problem !== undefined) throw new SyncerError('CONFIG_INVALID', problem);
  requireListenerCertificates(config);
}

/** Validates the password and the certificates for one side's client API. */
export async function requireClientFiles(
  side: OptionPrefix,
  config: Config,
  environment: NodeJS.ProcessEnv,
): Promise<void> {
  loadLogin(side, config, environment);
  await loadTlsFiles(tlsFilesOf(side, config));
}

/** Validates the options for replica mode without reading any file. */
export function requireReplicaOptions(config: Config): void {
  const { standbyPeers, destEndpoints, source } = config;
  const hasStandby = standbyPeers.length + destEndpoints.length > 0;
  if (source !== 'raft')
    throw new SyncerError('CONFIG_INVALID', '--mode=replica needs --source=raft');
  requireEndpoints('source', config);
  const problem =
    findPeerPortProblem(config) ??
    (hasStandby ? undefined : '--mode=replica needs --dest-endpoints or --standby-peers') ??
    findVirtualMemberProblem(config) ??
    (config.ha ? findHaProblem(config) : undefined);
  if (problem !== undefined) throw new SyncerError('CONFIG_INVALID', problem);
}

/**
 * Throws if a port that `run` opens needs a certificate and none is set, with the code that opening
 * the port would give. `promote` must not call this, because it can work without these ports.
 */
export function requireListenerCertificates(config: Config): void {
  const { source, mode, httpClientCaFile, httpCertFile } = config;
  if (source === 'raft') requireCertificate('', config.listenPeerUrls, peerFilesOf(config));
  if (mode === 'replica')
    requireCertificate('standby-', config.standbyListenPeerUrls, standbyFilesOf(config));
  if (httpClientCaFile !== undefined && httpCertFile === undefined)
    throw new SyncerError('CONFIG_INVALID', '--http-client-ca-file needs --http-cert-file');
}

/** A certificate without its key, or the reverse, is reported when the files are loaded. */
function requireCertificate(
  flagPrefix: '' | 'standby-',
  urls: readonly string[],
  { cert, key }: TlsFiles,
): void {
  const secure = urls.find(url => new URL(url).protocol === 'https:');
  if (secure === undefined || cert !== undefined || key !== undefined) return;
  const text = `${secure} in --${flagPrefix}listen-peer-urls needs a certificate: set --${flagPrefix}peer-cert-file and --${flagPrefix}peer-key-file, or use http://`;
  throw new SyncerError('TLS_FILES', text);
}

/** The virtual members must outnumber the real ones. Under --ha, the instances share them. */
function findVirtualMemberProblem(config: Config): string | undefined {
  const { ha, standbyPeers, standbyListenPeerUrls: listenUrls } = config;
  if (!ha) {
    // A longer list may name each member on two paths. The member list is checked at the start.
    const mayHaveTwoSets = config.managesStandby && standbyPeers.length % 2 === 0;
    const hasMajority = listenUrls.length > standbyPeers.length / (mayHaveTwoSets ? 2 : 1);
    if (hasMajority) return undefined;
    return config.managesStandby
      ? `--virtual-member-ports needs ${2 * standbyPeers.length + 2} ports for this standby`
      : '--standby-listen-peer-urls needs one more URL than --standby-peers';
  }
  if (listenUrls.length === 0)
    return '--ha needs at least one virtual member for this instance in --standby-listen-peer-urls';
  const wildcard = standbyAdvertiseUrls(config).find(isWildcard);
  if (wildcard === undefined) return undefined;
  return `${wildcard} does not identify a virtual member: with --ha, set --standby-advertise-peer-urls to this instance's URLs in the standby's --initial-cluster`;
}

function findPeerPortProblem(config: Config): string | undefined {
  return findWildcardProblem(config) ?? findAllowedPeersProblem(config);
}

function findWildcardProblem({
  initialAdvertisePeerUrls,
  listenPeerUrls,
}: Config): string | undefined {
  const wildcard = listenPeerUrls.find(isWildcard);
  if (wildcard === undefined || initialAdvertisePeerUrls.length > 0) return undefined;
  return `members cannot connect to ${wildcard}: set --initial-advertise-peer-urls to an address of this host that they can reach`;
}

function findMirrorProblem(config: Config): string | undefined {
  const { source, sourceEndpoints } = config;
  const peerPortProblem = source === 'raft' ? findPeerPortProblem(config) : undefined;
  if (peerPortProblem !== undefined) return peerPortProblem;
  if (source === 'watch' && sourceEndpoints.length === 0) {
    return '--source=watch needs --source-endpoints';
  }
  const ensembleProblem = source === 'zookeeper' ? findEnsembleProblem(config) : undefined;
  if (ensembleProblem !== undefined) return ensembleProblem;
  if (config.checkInterval > 0 && sourceEndpoints.length === 0) {
    return '--check-interval needs --source-endpoints';
  }
  return config.ha ? findHaProblem(config) : undefined;
}

function findEnsembleProblem(config: Config): string | undefined {
  const { ensemble, sourceClientEndpoints, ha } = config;
  if (ensemble.length + sourceClientEndpoints.length === 0) {
    return '--source=zookeeper needs --source-endpoints (quorum ports), or --source-client-endpoints if only the client ports are reachable';
  }
  if (ha && ensemble.length === 0) {
    return '--ha needs the quorum ports in --source-endpoints: two ZooKeeper clients do not see the same sequence of changes';
  }
  return undefined;
}

function findAllowedPeersProblem(config: LearnerConfig): string | undefined {
  const { peerCertAllowedCn, peerCertAllowedHostname, peerTrustedCaFile } = config;
  const hasAllowList = [...peerCertAllowedCn, ...peerCertAllowedHostname].length > 0;
  if (peerCertAllowedCn.length > 0 && peerCertAllowedHostname.length > 0) {
    return '--peer-cert-allowed-cn and --peer-cert-allowed-hostname cannot be used together';
  }
  if (hasAllowList && peerTrustedCaFile === undefined) {
    return '--peer-cert-allowed-cn and --peer-cert-allowed-hostname need --peer-trusted-ca-file';
  }
  return undefined;
}

function findHaProblem(config: Config): string | undefined {
  const { source, join, sourceEndpoints, httpTokenFile, httpClientCaFile } = config;
  const missing = [
    source === 'raft' && !(join && sourceEndpoints.length > 0) && '--join and --source-endpoints',
    (httpTokenFile ?? httpClientCaFile) === undefined &&
      '--http-token-file or --http-client-ca-file, so that the instances can authenticate to each other (docs/2-set-up/security.md#admin-access)',
    !isInstanceReachable(config) &&
      `--instance-url, or an address in --http-listen that other hosts can reach: they cannot reach ${instanceUrl(config)}`,
  ].filter(Boolean);
  return missing.length === 0 ? undefined : `--ha needs ${missing.join('. It also needs ')}`;
}
