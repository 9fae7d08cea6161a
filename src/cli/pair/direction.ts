import type { Context } from '../../config/context.ts';
import type { Config } from '../../config/options.ts';
import { ALL_MODES } from '../modes.ts';

/**
 * Returns the configuration for the current direction of replication, which a switchover or a failback reverses.
 * A user who may not read the data directory gets the configured direction. Throws DATA_DIR if the
 * switchover record is corrupt.
 */
export async function inCurrentDirection({
  config,
  logger,
}: Pick<Context, 'config' | 'logger'>): Promise<Config> {
  let directed = config;
  for (const mode of ALL_MODES)
    directed = await mode.inCurrentDirection({ config: directed, logger });
  return directed;
}
