import type { Config } from '../../config/options.ts';

/* Names a pair for the operator. */

/** The addresses by which the options name each cluster, in any configuration. */
export function addressesOf(config: Config): Record<'source' | 'destination', readonly string[]> {
  const firstOf = (...lists: (readonly string[])[]): readonly string[] =>
    lists.find(list => list.length > 0) ?? [];
  return {
    source: firstOf(config.sourceEndpoints, config.ensemble, config.sourcePeers),
    destination: firstOf(config.destEndpoints, config.standbyPeers),
  };
}

/** Leaves out the roles, which may have changed since the options were written. */
export function describeClusters(config: Config, maxUrls?: number): string | undefined {
  const sides = Object.values(addressesOf(config)).filter(urls => urls.length > 0);
  return sides.length === 0
    ? undefined
    : sides.map(urls => urls.slice(0, maxUrls).join()).join(' and ');
}
