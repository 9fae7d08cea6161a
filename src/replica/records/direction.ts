import { isDeepStrictEqual } from 'node:util';
import type { Member } from '../../base/model/changes.ts';
import { hasTlsFiles } from '../../base/tls/tls-files.ts';
import { peerFilesOf, standbyFilesOf, tlsFilesOf } from '../../config/load.ts';
import type { Config } from '../../config/options.ts';
import { standbyAdvertiseUrls } from '../../config/own-urls.ts';
import { isWildcard } from '../../config/values.ts';
import { swapVirtualUrls, type VirtualUrls } from '../../config/virtual-urls.ts';
import { hasPublished } from '../member-lists/attributes.ts';
import {
  currentEndpoints,
  currentPeerUrls,
  isAtEndpoints,
  type KnownCluster,
  type KnownClusters,
  knownClustersFile,
  urlsOf,
} from './known-clusters.ts';
import { NO_SWITCHOVER, type SwitchoverRecord, switchoverFile } from './switchover-record.ts';

/*
 * The configuration file keeps describing the original direction of replication. This file derives
 * the configuration for the current direction, so that no other code has to know about switchovers.
 */

type Addresses = Pick<
  Config,
  'sourceEndpoints' | 'sourcePeers' | 'standbyPeers' | 'destEndpoints' | 'reversedEndpoints'
>;

/** Returns the configuration for the direction that the data directory has stored. */
export async function withStoredDirection(config: Config): Promise<Config> {
  const record = await switchoverFile(config.dataDir).read();
  const known = await readKnownClusters(config);
  return directedConfig(config, record ?? NO_SWITCHOVER, () => known);
}

/** The configured addresses serve if the file is unusable. `run` warns of that, and replaces it. */
export async function readKnownClusters({ dataDir }: Config): Promise<KnownClusters> {
  return (
    (await knownClustersFile(dataDir)
      .read()
      .catch(() => undefined)) ?? {}
  );
}

/**
 * The clusters' addresses in the result are getters that follow the members. Read them when they
 * are needed, and do not keep a copy.
 *
 * @param config the configuration as the operator wrote it
 */
export function directedConfig(
  config: Config,
  record: SwitchoverRecord,
  known: () => KnownClusters,
): Config {
  const derive = (clusters: KnownClusters): Partial<Config> => ({
    ...addressesOf(config, record, clusters),
    ...(config.derivesVirtualUrls && virtualUrlsOf(config, record, clusters)),
  });
  // Cached, because deriving them parses every URL many times, and each status reads them often.
  let clusters = known();
  let addresses = derive(clusters);
  const current = (): Partial<Config> => {
    const latest = known();
    if (!isDeepStrictEqual(latest, clusters)) [clusters, addresses] = [latest, derive(latest)];
    return addresses;
  };
  const directed = { ...withRoles(config, record) };
  for (const key of Object.keys(addresses) as (keyof Config)[])
    Object.defineProperty(directed, key, { enumerable: true, get: () => current()[key] });
  return directed;
}

/** Returns the peer URLs of the configured standby; none until it has been found. */
export function standbyPeersOf(
  { standbyPeers, destEndpoints }: Config,
  { count }: SwitchoverRecord,
  known: KnownCluster | undefined,
): string[] {
  if (standbyPeers.length > 0) return currentPeerUrls(standbyPeers, known);
  const isFound = known !== undefined && (count % 2 === 1 || isAtEndpoints(known, destEndpoints));
  return isFound ? urlsOf(known.members, 'peerUrls') : [];
}

/** Returns how the options for the next switchover's virtual members begin, as the operator writes them. */
export function virtualFlagPrefix({ count }: SwitchoverRecord): string {
  return count % 2 === 0 ? '--switchover' : '--standby';
}

/** A cluster keeps its derived ports if the operator swaps the endpoints after a switchover. */
function virtualUrlsOf(
  config: Config,
  { count }: SwitchoverRecord,
  { source, standby }: KnownClusters,
): VirtualUrls {
  const uses = (cluster: KnownCluster | undefined, urls: readonly string[]): boolean =>
    urls.some(url => cluster?.virtualUrls?.includes(url));
  const areEndpointsSwapped = standby?.virtualUrls
    ? uses(standby, config.switchoverAdvertisePeerUrls)
    : uses(source, config.standbyAdvertisePeerUrls);
  const swapped = swapVirtualUrls(config);
  return areEndpointsSwapped === (count % 2 === 1) ? swapVirtualUrls(swapped) : swapped;
}

function addressesOf(config: Config, record: SwitchoverRecord, known: KnownClusters): Addresses {
  const { source, standby } = known;
  const { count, last } = record;
  const configured = {
    sourceEndpoints: currentEndpoints(config.sourceEndpoints, known, 'source'),
    sourcePeers: currentPeerUrls(config.sourcePeers, source),
    standbyPeers: standbyPeersOf(config, record, standby),
    destEndpoints: currentEndpoints(config.destEndpoints, known, 'standby'),
  };
  if (last === undefined || count % 2 === 0) return configured;
  const { destEndpoints, standbyPeers, sourcePeers } = configured;
  const observed = standby?.clusterId === last.standby.clusterId ? standby.members : [];
  const serving = observed.some(hasPublished) ? observed : last.standby.real;
  const oldSourcePeers = urlsOf(source?.members ?? last.source.real, 'peerUrls');
  return {
    sourceEndpoints: destEndpoints.length > 0 ? destEndpoints : urlsOf(serving, 'clientUrls'),
    sourcePeers: standbyPeers,
    standbyPeers: [...new Set([...oldSourcePeers, ...sourcePeers])],
    destEndpoints: [],
    reversedEndpoints: configured.sourceEndpoints,
  };
}

function withRoles(config: Config, { count, last }: SwitchoverRecord): Config {
  if (last === undefined) return config;
  return {
    ...(count % 2 === 0 ? config : reversed(config, last.standby.virtual)),
    dataDir: config.dataDir.afterSwitchovers(count),
    // Clients may have stayed at the old source, and nobody else knows to add a learner to the new.
    forwardWrites:
      config.forwardWrites || (config.forwardsAfterSwitchover && last.extraAccess === undefined),
    join: true,
  };
}

/** Returns options that reach the configured source as a standby, before any record says that it is one. */
export function withSourceAsStandby(config: Config): Config {
  return {
    ...reversed(config, []),
    sourceEndpoints: config.destEndpoints,
    sourcePeers: config.standbyPeers,
    standbyPeers: config.sourcePeers,
    destEndpoints: config.sourceEndpoints,
    destUser: undefined,
    reversedEndpoints: config.sourceEndpoints,
  };
}

/** Swaps the other options of the two clusters. The logins stay; see `otherLoginOf`. */
function reversed(config: Config, formerVirtual: readonly Member[]): Config {
  const sourceTls = tlsFilesOf('source', config);
  const destTls = tlsFilesOf('dest', config);
  const clientTls = hasTlsFiles(destTls) ? destTls : sourceTls;
  const [sourcePeerTls, standbyPeerTls] = [peerFilesOf(config), standbyFilesOf(config)];
  return {
    ...config,
    sourceCacert: clientTls.ca,
    sourceCert: clientTls.cert,
    sourceKey: clientTls.key,
    peerTrustedCaFile: standbyPeerTls.ca,
    peerCertFile: standbyPeerTls.cert,
    peerKeyFile: standbyPeerTls.key,
    destCacert: sourceTls.ca,
    destCert: sourceTls.cert,
    destKey: sourceTls.key,
    standbyPeerTrustedCaFile: sourcePeerTls.ca,
    standbyPeerCertFile: sourcePeerTls.cert,
    standbyPeerKeyFile: sourcePeerTls.key,
    ...swapVirtualUrls(config),
    switchoverAdvertisePeerUrls:
      config.ha || config.standbyAdvertisePeerUrls.length > 0
        ? [...standbyAdvertiseUrls(config)]
        : inferAdvertiseUrls(config.standbyListenPeerUrls, formerVirtual),
  };
}

/**
 * A single instance needs no --standby-advertise-peer-urls, so its former virtual members tell under
 * which host name the cluster reaches each listener.
 */
export function inferAdvertiseUrls(
  listenUrls: readonly string[],
  former: readonly Member[],
): string[] {
  const recorded = urlsOf(former, 'peerUrls').filter(url => URL.canParse(url));
  const recordedFor = (url: string): string | undefined =>
    recorded.includes(url) ? url : recorded.find(each => new URL(each).port === new URL(url).port);
  const isTranslated = listenUrls.every(url => isWildcard(url) && recordedFor(url) === undefined);
  if (isTranslated) return recorded;
  return listenUrls.map(url => {
    const inferred = new URL(url);
    const atSameHost = listenUrls.filter(each => new URL(each).hostname === inferred.hostname);
    inferred.hostname = new URL(
      [url, ...atSameHost].map(recordedFor).find(Boolean) ?? url,
    ).hostname;
    return recordedFor(url) ?? inferred.origin;
  });
}
