import type { LearnerConfig } from './options/learner.ts';
import type { ReplicaModeConfig } from './options/replica.ts';
import type { Config } from './options.ts';
import { advertiseUrls } from './own-urls.ts';
import { portsIn } from './values.ts';

/*
 * Derives the virtual members' URLs from the learner's. A switchover has virtual members in both
 * clusters at once, which may have different CAs, so each cluster has ports of its own. They
 * alternate, so that widening the range moves none of them.
 */

/** Enough for five members in each cluster. */
const DEFAULT_PORTS = 12;
const PORT = /\d+$/;

export type VirtualUrls = Pick<
  Config,
  `${'standby' | 'switchover'}${'Listen' | 'Advertise'}PeerUrls`
>;
type Derived = Partial<VirtualUrls> & Pick<Config, 'managesStandby' | 'derivesVirtualUrls'>;
type Given = LearnerConfig & ReplicaModeConfig;

export function deriveVirtualUrls(config: Given): Derived {
  if (config.mode !== 'replica') return { managesStandby: false, derivesVirtualUrls: false };
  const overrides = [
    ...config.standbyListenPeerUrls,
    ...config.standbyAdvertisePeerUrls,
    ...config.switchoverListenPeerUrls,
    ...config.switchoverAdvertisePeerUrls,
  ];
  const [standby, switchover] = [urlsFor('standby', config), urlsFor('switchover', config)];
  return {
    standbyListenPeerUrls: standby.listen,
    standbyAdvertisePeerUrls: standby.advertise,
    switchoverListenPeerUrls: switchover.listen,
    switchoverAdvertisePeerUrls: switchover.advertise,
    managesStandby: config.standbyPeers.length === 0 || config.standbyListenPeerUrls.length === 0,
    derivesVirtualUrls: overrides.length === 0,
  };
}

/** Gives each cluster the other's URLs. */
export function swapVirtualUrls(urls: VirtualUrls): VirtualUrls {
  return {
    standbyListenPeerUrls: urls.switchoverListenPeerUrls,
    standbyAdvertisePeerUrls: urls.switchoverAdvertisePeerUrls,
    switchoverListenPeerUrls: urls.standbyListenPeerUrls,
    switchoverAdvertisePeerUrls: urls.standbyAdvertisePeerUrls,
  };
}

/**
 * Returns a derived URL of a virtual member, followed by the same on each further path that the
 * learner advertises. Any other URL is returned alone.
 */
export function onAllPaths(config: Config, url: string): string[] {
  const [first = '', ...others] = advertiseUrls(config);
  const derived = [...config.standbyAdvertisePeerUrls, ...config.switchoverAdvertisePeerUrls];
  if (!(config.derivesVirtualUrls && derived.includes(url))) return [url];
  const hostOf = (each: string): string => each.replace(PORT, '');
  const alternatives = others
    .filter(other => hostOf(other) !== hostOf(first))
    .map(other => ({
      host: hostOf(other),
      port: portOf(url) + (config.virtualMemberPorts ? 0 : portOf(other) - portOf(first)),
    }))
    .filter(({ port }) => port > 0 && port < 65_536);
  return [url, ...alternatives.map(({ host, port }) => `${host}${port}`)];
}

/** Unlike `URL.port`, this also works for ports 80 and 443. */
export function portOf(peerUrl: string): number {
  return Number(PORT.exec(peerUrl));
}

function urlsFor(
  use: 'standby' | 'switchover',
  config: Given,
): { listen: string[]; advertise: string[] } {
  const [listen, advertise] = [config[`${use}ListenPeerUrls`], config[`${use}AdvertisePeerUrls`]];
  const { listenPeerUrls, standbyListenPeerUrls, switchoverListenPeerUrls } = config;
  const [[listened], [advertised]] = [listenPeerUrls, advertiseUrls(config)];
  if (listen.length > 0 || listened === undefined || advertised === undefined)
    return { listen, advertise };

  const given = config.virtualMemberPorts;
  const range = portsIn(given ?? `${portOf(listened) + 1}-${portOf(listened) + DEFAULT_PORTS}`);
  // If the learner's port is translated, the ports after it are assumed to be translated alike.
  const shift = given ? 0 : portOf(advertised) - portOf(listened);
  const taken = [...listenPeerUrls, ...standbyListenPeerUrls, ...switchoverListenPeerUrls].map(
    portOf,
  );
  const ports = range
    .filter((_, i) => i % 2 === (use === 'standby' ? 0 : 1))
    .filter(port => !taken.includes(port) && Math.max(port, port + shift) < 65_536);
  const at = (url: string, port: number): string => url.replace(PORT, String(port));
  return {
    listen: [...new Set(listenPeerUrls.flatMap(url => ports.map(port => at(url, port))))],
    advertise: advertise.length > 0 ? advertise : ports.map(port => at(advertised, port + shift)),
  };
}
