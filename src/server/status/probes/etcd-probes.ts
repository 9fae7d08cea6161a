import { request as plainRequest } from 'node:http';
import { request as secureRequest } from 'node:https';
import { finished } from 'node:stream/promises';
import type { Logger } from '../../../base/logger.ts';
import { LARGE_BYTES, type PathProbe } from '../../../base/net/black-hole.ts';
import { lookup } from '../../../base/net/lookup.ts';
import { TlsSource } from '../../../base/tls/tls.ts';
import { clientOptions } from '../../../base/tls/tls-context.ts';
import type { Config } from '../../../config/options.ts';
import {
  type SecureServer,
  serversOfDestination,
  serversOfSource,
  serversOfStandby,
} from './certificate-watch.ts';

/**
 * Go's HTTP server redirects a path with a double slash to its clean form. That makes an echo of
 * any client or peer port, and needs no login. A client port closes the connection if the request
 * line exceeds 4 KB (cmux), so a header fills the request, and HTML escaping fills the response.
 */
const ECHO_PATH = `/version//${'&'.repeat(LARGE_BYTES / '&amp;'.length)}`;
const PADDING = { 'X-Padding': 'x'.repeat(LARGE_BYTES) };

/**
 * Returns a probe for each etcd server in the configuration.
 *
 * @param members further peer URLs of the source
 */
export function etcdProbes(
  config: Config,
  members: readonly string[],
  logger: Logger,
): readonly PathProbe[] {
  return [
    ...serversOfSource(config, [...config.sourcePeers, ...members]),
    ...serversOfDestination(config),
    ...serversOfStandby(config),
  ].flatMap(server => (URL.canParse(server.url) ? etcdProbe(server, logger) : []));
}

export function etcdProbe({ url, files }: SecureServer, logger: Logger): PathProbe {
  const target = new URL(ECHO_PATH, url);
  const isSecure = target.protocol === 'https:';
  return {
    name: url,
    host: target.hostname.replace(/^\[|\]$/g, ''),
    port: Number(target.port || (isSecure ? 443 : 80)),
    smallRequest: 'GET /version HTTP/1.0\r\n\r\n',
    echoLarge: async signal => {
      const tls = await TlsSource.open(files, logger);
      const { material } = tls;
      tls.close();
      await new Promise<void>((resolve, reject) => {
        const options = { method: 'GET', agent: false, headers: PADDING, lookup, signal };
        const request = isSecure
          ? secureRequest(target, { ...options, ...clientOptions(material) })
          : plainRequest(target, options);
        request.once('response', response => finished(response.resume()).then(resolve, reject));
        request.on('error', reject).end();
      });
    },
  };
}
