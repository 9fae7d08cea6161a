import { resolve } from 'node:path';
import { shellQuote } from '../base/util/shell-quote.ts';
import type { OptionPrefix } from '../config/load.ts';
import type { Config } from '../config/options.ts';
import { flagName } from '../config/suggestions.ts';
import { ownEndpoints } from './identity.ts';

const ETCDCTL_COMMAND = /`etcdctl ([^`\n]+)`/g;

/**
 * Adds a cluster's endpoints, certificates and user to each suggested `etcdctl` command. A message
 * names the cluster with --endpoints=SOURCE or --endpoints=DESTINATION, or by its configured
 * endpoints. `member remove` with an ID is about the learner, and so goes to the source. A foreign
 * endpoint is left out, because etcdctl would use it.
 *
 * @param isReversed true if the configured destination is now the source
 */
export function completeEtcdctl(text: string, config: Config, isReversed: boolean): string {
  const [source, destination]: readonly [OptionPrefix, OptionPrefix] = isReversed
    ? ['dest', 'source']
    : ['source', 'dest'];
  return text.replaceAll(ETCDCTL_COMMAND, (whole, line: string) => {
    const [, given] = /--endpoints=(\S+)/.exec(line) ?? [];
    const named = given ?? (/^member remove [0-9a-f]+$/.test(line) ? 'SOURCE' : undefined);
    if (named === undefined) return whole;
    const isRole = named === 'SOURCE' || named === 'DESTINATION';
    const urls = named.split(',');
    const listed = [source, destination].find(side =>
      urls.every(url => config[`${side}Endpoints`].includes(url)),
    );
    const side = isRole ? (named === 'SOURCE' ? source : destination) : listed;
    if (side === undefined) return whole;
    const endpoints = ownEndpoints(side, config).filter(url => isRole || urls.includes(url));
    if (endpoints.length === 0) return whole;
    const present = new Set(line.split(' ').map(flagName));
    const flags = etcdctlFlags(config, side, endpoints)
      .filter(flag => flag.startsWith('--endpoints=') || !present.has(flagName(flag)))
      .join(' ');
    const completed =
      given === undefined ? `${line} ${flags}` : line.replace(`--endpoints=${given}`, () => flags);
    return `\`etcdctl ${completed}\``;
  });
}

function etcdctlFlags(
  config: Config,
  side: OptionPrefix,
  endpoints: readonly string[],
): readonly string[] {
  const absolute = (path: string | undefined): string | undefined => path && resolve(path);
  const values = {
    endpoints: endpoints.join(),
    cacert: absolute(config[`${side}Cacert`]),
    cert: absolute(config[`${side}Cert`]),
    key: absolute(config[`${side}Key`]),
    // etcdctl asks for the password.
    user: config[`${side}User`]?.replace(/:.*/s, ''),
  };
  return Object.entries(values).flatMap(([flag, value]) =>
    value === undefined ? [] : `--${flag}=${shellQuote(value)}`,
  );
}
