import { urlOf } from '../etcd/client/endpoint-url.ts';
import type { Config } from './options.ts';

/** Returns the hosts that the options tell this process to connect to, or to listen on. */
export function configuredHosts(config: Config): readonly string[] {
  return hostsOf([
    ...config.sourceEndpoints,
    ...config.sourcePeers,
    ...config.destEndpoints,
    ...config.standbyPeers,
    config.httpListen,
    config.httpUrl,
    config.instanceUrl,
  ]);
}

/** @param urls with or without a scheme */
export function hostsOf(urls: readonly (string | undefined)[]): readonly string[] {
  return urls
    .map(url => urlOf(url ?? ''))
    .filter(url => URL.canParse(url))
    .map(url => new URL(url).hostname);
}
