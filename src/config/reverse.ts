import { SyncerError } from '../base/errors/errors.ts';
import { areSameTlsFiles } from '../base/tls/tls-files.ts';
import { peerFilesOf, standbyFilesOf } from './load.ts';
import type { Config } from './options.ts';
import { reversePromotion } from './reverse-promotion.ts';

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
    ...reversePeerFiles(config),
    ...reversePrefixes(config),
    ...reversePromotion(config),
  } satisfies Partial<Config>;
}

/** A cluster keeps its certificates and its login, whichever role it has. */
export function reverseConfig(config: Config): Config {
  return { ...config, ...reverseOptions(config), hasSwappedLogins: !config.hasSwappedLogins };
}

/** Without --standby-peer-*, one set of files serves the members of both clusters. */
function reversePeerFiles(config: Config): Partial<Config> {
  const [own, other] = [peerFilesOf(config), standbyFilesOf(config)];
  if (areSameTlsFiles(own, other)) return {};
  return {
    peerTrustedCaFile: other.ca,
    peerCertFile: other.cert,
    peerKeyFile: other.key,
    standbyPeerTrustedCaFile: own.ca,
    standbyPeerCertFile: own.cert,
    standbyPeerKeyFile: own.key,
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
