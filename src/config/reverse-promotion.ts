import type { Config } from './options.ts';

/** Returns the options of a promotion that depend on the direction, for the opposite one. */
export function reversePromotion(
  config: Config,
): Pick<Config, 'fenceCommand' | 'destFenceCommand' | 'leaseGracePrefix'> {
  return {
    fenceCommand: config.destFenceCommand,
    destFenceCommand: config.fenceCommand,
    leaseGracePrefix: gracePrefixesAtSource(config),
  };
}

function gracePrefixesAtSource(config: Config): string[] {
  const { leaseGracePrefix: prefixes, destPrefix, noDestPrefix } = config;
  const to = noDestPrefix ? '' : destPrefix;
  if (to === undefined) return prefixes;
  const coversAllKeys = prefixes.some(prefix => to.startsWith(prefix));
  if (coversAllKeys) return [];
  const [from = ''] = config.prefix;
  return prefixes.map(prefix => (prefix.startsWith(to) ? from + prefix.slice(to.length) : prefix));
}
