import type { Member } from '../../base/model/changes.ts';
import { peerFilesOf, standbyFilesOf, tlsFilesOf } from '../../config/load.ts';
import type { Config } from '../../config/options.ts';
import { standbyAdvertiseUrls } from '../../config/own-urls.ts';
import {
  NO_SWITCHOVER,
  type SwitchoverPlan,
  type SwitchoverRecord,
  switchoverFile,
} from './record.ts';

/*
 * The configuration file keeps describing the original direction of replication. This file derives
 * the configuration for the current direction, so that no other code has to know about switchovers.
 */

/** Returns the configuration for the direction that the data directory has stored. */
export async function withStoredDirection(config: Config): Promise<Config> {
  const record = await switchoverFile(config.dataDir).read();
  return directedConfig(config, record ?? NO_SWITCHOVER);
}

/** @param config the configuration as the operator wrote it */
export function directedConfig(config: Config, { count, last }: SwitchoverRecord): Config {
  if (last === undefined) return config;
  return {
    ...(count % 2 === 0 ? config : reversed(config, last)),
    dataDir: config.dataDir.afterSwitchovers(count),
    // Clients may have stayed at the old source, and nobody else knows to add a learner to the new.
    forwardWrites: config.forwardsAfterSwitchover,
    join: true,
  };
}

/** Swaps the options of the two clusters. The login stays, since both have the same users. */
function reversed(
  config: Config,
  { source: oldSource, standby: oldStandby }: SwitchoverPlan,
): Config {
  const sourceTls = tlsFilesOf('source', config);
  const destTls = tlsFilesOf('dest', config);
  const clientTls = Object.values(destTls).some(file => file !== undefined) ? destTls : sourceTls;
  const [sourcePeerTls, standbyPeerTls] = [peerFilesOf(config), standbyFilesOf(config)];
  const clientUrls = oldStandby.real.flatMap(member => member.clientUrls);
  return {
    ...config,
    sourceEndpoints: config.destEndpoints.length > 0 ? config.destEndpoints : clientUrls,
    sourceCacert: clientTls.ca,
    sourceCert: clientTls.cert,
    sourceKey: clientTls.key,
    sourcePeers: config.standbyPeers,
    peerTrustedCaFile: standbyPeerTls.ca,
    peerCertFile: standbyPeerTls.cert,
    peerKeyFile: standbyPeerTls.key,
    destEndpoints: [],
    destCacert: sourceTls.ca,
    destCert: sourceTls.cert,
    destKey: sourceTls.key,
    standbyPeers: [...new Set([...peerUrlsOf(oldSource.real), ...config.sourcePeers])],
    standbyPeerTrustedCaFile: sourcePeerTls.ca,
    standbyPeerCertFile: sourcePeerTls.cert,
    standbyPeerKeyFile: sourcePeerTls.key,
    standbyListenPeerUrls: config.switchoverListenPeerUrls,
    standbyAdvertisePeerUrls: config.switchoverAdvertisePeerUrls,
    switchoverListenPeerUrls: config.standbyListenPeerUrls,
    switchoverAdvertisePeerUrls: config.ha
      ? [...standbyAdvertiseUrls(config)]
      : peerUrlsOf(oldStandby.virtual),
  };
}

function peerUrlsOf(members: readonly Member[]): string[] {
  return members.flatMap(({ peerUrls }) => peerUrls.slice(0, 1));
}
