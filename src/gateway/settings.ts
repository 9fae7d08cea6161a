import { errorText, SyncerError } from '../base/errors/errors.ts';
import { resolver } from '../base/net/lookup.ts';
import { localAddresses } from '../base/net/own-host.ts';
import { LOOPBACK } from '../base/util/loopback.ts';
import type { Context } from '../config/context.ts';
import { loadLogin, type OptionPrefix, otherLoginOf } from '../config/load.ts';
import { modeFacts } from '../config/mode-facts.ts';
import type { Config } from '../config/options.ts';
import { requireEndpoints } from '../config/required.ts';
import type { TokenOptions } from '../etcd/client/auth-token.ts';
import { urlOf } from '../etcd/client/endpoint-url.ts';
import type { BySide } from './memory.ts';

/* What the service's options mean for a gateway. */

export const OPTION_PREFIX: BySide<OptionPrefix> = { source: 'source', destination: 'dest' };

/** Throws CONFIG_INVALID or CONFIG_FILE. It reads no file that only the service needs. */
export function validateSettings(context: Context): void {
  const { config, logger } = context;
  requireEndpoints('dest', config);
  loginFor('dest', context);
  if (config.source === 'zookeeper') return;
  requireEndpoints('source', config);
  loginFor('source', context);
  const { source, destination } = endpointsOf(config);
  const shared = source.find(url => destination.includes(url));
  if (shared !== undefined) {
    const text = `${shared} is in both --source-endpoints and --dest-endpoints: list each cluster's own members`;
    throw new SyncerError('CONFIG_INVALID', text);
  }
  const { prefix, excludePrefix, destPrefix, noDestPrefix } = config;
  if (noDestPrefix || (destPrefix !== undefined && destPrefix !== prefix.join())) {
    const text =
      'with --dest-prefix or --no-dest-prefix, clients would not find their keys at the standby, so a gateway cannot move them there';
    throw new SyncerError('CONFIG_INVALID', text);
  }
  if (prefix.length + excludePrefix.length > 0)
    logger.warn('only some keys are replicated: clients of other keys must not use this gateway');
}

export function endpointsOf(config: Config): BySide<readonly string[]> {
  return {
    source: config.sourceEndpoints.map(urlOf),
    destination: config.destEndpoints.map(urlOf),
  };
}

/** Reads the password again. A replica's standby has the source's users. */
export function loginFor(side: OptionPrefix, { config, environment }: Context): TokenOptions {
  const usesSource =
    modeFacts(config).sharesCredentials && (side === 'source' || config.destUser === undefined);
  const login = loadLogin(usesSource ? 'source' : side, config, environment);
  const otherLogin = otherLoginOf(config, environment);
  if (usesSource || otherLogin === undefined) return { ...login, otherLogin };
  return { ...login, otherLogin: () => loadLogin('source', config, environment) };
}

/** @param endpoint a URL, or host:port */
export function addressOf(endpoint: string): { readonly host: string; readonly port: number } {
  const { hostname, port, protocol } = new URL(urlOf(endpoint));
  const host = hostname.replace(/^\[|\]$/g, '');
  return { host, port: Number(port || (protocol === 'https:' ? 443 : 80)) };
}

/** Throws CONFIG_INVALID if the gateway would forward to itself at this address of the URL. */
export async function refuseOwnAddress(
  url: string,
  address: string,
  listenAddr: string,
): Promise<void> {
  const own = addressOf(listenAddr);
  if (addressOf(url).port !== own.port) return;
  const isWildcard = ['0.0.0.0', '::'].includes(own.host);
  const bound = isWildcard ? localAddresses() : await resolver.resolve(own.host);
  if (!(bound.includes(address) || (isWildcard && LOOPBACK.test(address)))) return;
  const text = `${url} is this gateway's --listen-addr: list the cluster's members instead`;
  throw new SyncerError('CONFIG_INVALID', text);
}

export function unusable(flag: string): (cause: unknown) => never {
  return cause => {
    const text = `could not listen on ${flag}: ${errorText(cause)}`;
    throw new SyncerError('HTTP_LISTEN', text, {}, { cause });
  };
}
