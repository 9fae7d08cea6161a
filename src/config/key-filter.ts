import { SyncerError } from '../base/errors/errors.ts';
import { type ByteString, utf8ToByteString } from '../base/model/bytes.ts';
import { KeyFilter } from '../base/model/key-filter.ts';
import type { DestinationConfig } from './options/destination.ts';
import type { ReplicationConfig } from './options/replication.ts';
import type { SourceConfig } from './options/source.ts';

/**
 * The options that decide which keys are replicated, and what they are called at the destination.
 */
export type FilterConfig = ReplicationConfig &
  Pick<DestinationConfig, 'checkpointPrefix'> &
  Pick<SourceConfig, 'source'>;

/**
 * Builds the key filter from the prefix options. Throws CONFIG_INVALID if they are malformed or
 * conflict.
 */
export function keyFilterOf(config: FilterConfig): KeyFilter {
  if (config.source === 'zookeeper') {
    requirePaths('--prefix', config.prefix);
    requirePaths('--exclude-prefix', config.excludePrefix);
  }
  return new KeyFilter({
    prefixes: config.prefix.map(utf8ToByteString),
    excludePrefixes: config.excludePrefix.map(utf8ToByteString),
    destPrefix: destinationPrefix(config),
    checkpointPrefix: utf8ToByteString(config.checkpointPrefix),
    isRegistry: config.source === 'zookeeper',
  });
}

/** Selects the same keys without renaming them, for reading at the source. */
export function sourceFilterOf(config: FilterConfig): KeyFilter {
  return keyFilterOf({ ...config, destPrefix: undefined, noDestPrefix: false });
}

function requirePaths(flag: string, prefixes: readonly string[]): void {
  for (const prefix of prefixes) {
    const path = `/${prefix}`.replaceAll(/\/+/g, '/');
    if (prefix === '' || prefix === path) continue;
    const text = `${flag}=${prefix} matches no node: a ZooKeeper path starts with a slash and has no double slashes. Use ${flag}=${path}`;
    throw new SyncerError('CONFIG_INVALID', text);
  }
}

function destinationPrefix({
  destPrefix,
  noDestPrefix,
}: ReplicationConfig): ByteString | undefined {
  if (noDestPrefix && destPrefix !== undefined) {
    const text = '--dest-prefix and --no-dest-prefix cannot be used together';
    throw new SyncerError('CONFIG_INVALID', text);
  }
  if (noDestPrefix) return utf8ToByteString('');
  return destPrefix === undefined ? undefined : utf8ToByteString(destPrefix);
}
