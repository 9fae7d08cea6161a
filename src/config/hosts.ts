import { urlOf } from '../etcd/client/endpoint-url.ts';
import type { Config } from './options.ts';

/** Returns the hosts that the options tell this process to connect to, or to listen on. */
export function configuredHosts(config: Config): readonly string[] {
  return hostsOf(configuredUrls(config));
}

/** Returns the ports that the options give a host. Any other is taken for a member of the standby. */
export function portsOf(config: Config, host: string): readonly number[] {
  const own = parse(configuredUrls(config)).filter(({ hostname }) => hostname === host);
  const urls = own.length > 0 ? own : parse([...config.destEndpoints, ...config.standbyPeers]);
  const ports = urls.map(({ port, protocol }) =>
    Number(port || (protocol === 'https:' ? 443 : 80)),
  );
  return [...new Set(ports)];
}

/** @param urls with or without a scheme */
export function hostsOf(urls: readonly (string | undefined)[]): readonly string[] {
  return parse(urls).map(({ hostname }) => hostname);
}

function configuredUrls(config: Config): readonly (string | undefined)[] {
  return [
    ...config.sourceEndpoints,
    ...config.sourcePeers,
    ...config.destEndpoints,
    ...config.standbyPeers,
    config.httpListen,
    config.httpUrl,
    config.instanceUrl,
  ];
}

function parse(urls: readonly (string | undefined)[]): readonly URL[] {
  return urls
    .map(url => urlOf(url ?? ''))
    .filter(url => URL.canParse(url))
    .map(url => new URL(url));
}
