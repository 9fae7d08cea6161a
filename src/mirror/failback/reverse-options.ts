import type { Config } from '../../config/options.ts';
import { reverseConfig } from '../../config/reverse.ts';
import { lacksAccess, type StoredDirection } from '../../storage/data-dir/stored-direction.ts';

/** Nothing can be replicated to ZooKeeper, or to a source without client endpoints. */
export function canReverse({ source, sourceEndpoints }: Config): boolean {
  return source !== 'zookeeper' && sourceEndpoints.length > 0;
}

/** A user who may not read the data directory gets the configured direction. */
export async function inCurrentDirection(config: Config): Promise<Config> {
  if (!canReverse(config)) return config;
  try {
    const stored = await config.dataDir.direction.read();
    return isStoredReversed(config, stored) ? reverseConfig(config) : config;
  } catch (error) {
    if (lacksAccess(error)) return config;
    throw error;
  }
}

/** True if the options name the stored direction's clusters in the opposite order. */
export function isStoredReversed(config: Config, stored: StoredDirection | undefined): boolean {
  const overlap = (some: readonly string[], others: readonly string[] = []): boolean =>
    some.some(endpoint => others.includes(endpoint));
  return (
    overlap(config.destEndpoints, stored?.sourceEndpoints) &&
    overlap(config.sourceEndpoints, stored?.destEndpoints)
  );
}
