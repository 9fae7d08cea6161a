import { SyncerError } from '../../base/errors/errors.ts';
import type { Context } from '../../config/context.ts';
import type { Config } from '../../config/options.ts';

/** Returns the options whose values depend on the direction, for the opposite one. */
export function reverseOptions(config: Config) {
  return {
    sourceEndpoints: config.destEndpoints,
    sourceCacert: config.destCacert,
    sourceCert: config.destCert,
    sourceKey: config.destKey,
    sourceUser: config.destUser,
    sourcePasswordFile: config.destPasswordFile,
    destEndpoints: config.sourceEndpoints,
    destCacert: config.sourceCacert,
    destCert: config.sourceCert,
    destKey: config.sourceKey,
    destUser: config.sourceUser,
    destPasswordFile: config.sourcePasswordFile,
    // These two name members of the old source.
    sourcePeers: [],
    referenceMember: undefined,
    join: config.source === 'raft',
    // The checkpoint permits the one overwrite that is needed.
    onNonempty: 'refuse',
    ...reversePrefixes(config),
  } satisfies Partial<Config>;
}

export function reverseContext({ config, environment, logger }: Context): Context {
  return {
    config: { ...config, ...reverseOptions(config) },
    environment: {
      ...environment,
      ETCD_SYNCER_SOURCE_PASSWORD: environment.ETCD_SYNCER_DEST_PASSWORD,
      ETCD_SYNCER_DEST_PASSWORD: environment.ETCD_SYNCER_SOURCE_PASSWORD,
    },
    logger,
  };
}

type Prefixes = Pick<Config, 'prefix' | 'excludePrefix' | 'destPrefix' | 'noDestPrefix'>;

/** Selects the same keys under their names at the destination, and gives them their old names back. */
function reversePrefixes({ prefix, excludePrefix, destPrefix, noDestPrefix }: Prefixes): Prefixes {
  const to = noDestPrefix ? '' : destPrefix;
  if (to === undefined) return { prefix, excludePrefix, destPrefix, noDestPrefix };
  const [from = ''] = prefix;
  if (excludePrefix.some(excluded => from.startsWith(excluded)))
    throw new SyncerError('CONFIG_INVALID', '--exclude-prefix excludes every key under --prefix');
  return {
    prefix: to === '' ? [] : [to],
    excludePrefix: excludePrefix
      .filter(excluded => excluded.startsWith(from))
      .map(excluded => to + excluded.slice(from.length)),
    destPrefix: from === '' ? undefined : from,
    noDestPrefix: from === '',
  };
}
