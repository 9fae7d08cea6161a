import { SyncerError, systemCode } from '../../base/errors/errors.ts';
import type { Context } from '../../config/context.ts';
import type { Config } from '../../config/options.ts';
import {
  canReverse,
  isStoredReversed,
  reverseConfig,
} from '../../mirror/failback/reverse-options.ts';
import { withStoredDirection } from '../../replica/records/direction.ts';

/** These codes mean that the data directory is not this user's, or not on this host. */
const NO_ACCESS = new Set(['EACCES', 'EPERM', 'ENOTDIR']);

/**
 * Returns the configuration for the current direction of replication, which a switchover or a failback reverses.
 * A user who may not read the data directory gets the configured direction. Throws DATA_DIR if the
 * switchover record is corrupt.
 */
export async function inCurrentDirection({
  config,
  logger,
}: Pick<Context, 'config' | 'logger'>): Promise<Config> {
  try {
    if (config.mode === 'replica' || !canReverse(config)) return await withStoredDirection(config);
    const isReversed = isStoredReversed(config, await config.dataDir.direction.read());
    return await withStoredDirection(isReversed ? reverseConfig(config) : config);
  } catch (error) {
    if (!(error instanceof SyncerError && NO_ACCESS.has(systemCode(error.cause) ?? '')))
      throw error;
    if (config.mode === 'replica') {
      const text = `${error.message}; assuming that no switchover has swapped the clusters' roles`;
      logger.warn({ code: error.code }, text);
    }
    return config;
  }
}
