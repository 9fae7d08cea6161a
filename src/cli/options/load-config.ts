import type { Config } from '../../config/options.ts';
import { inCurrentDirection, modeOf } from '../modes.ts';
import { commandContext } from '../terminal/command-io.ts';
import { configOf } from './command-options.ts';

/**
 * Loads the configuration of a command that uses the clusters or the data directory. Its source is
 * the cluster that is read now, also if a switchover or a failback has reversed the pair.
 *
 * @param complete runs on the configured direction, as it does in the service
 */
export async function currentConfigOf(
  flags: Record<string, unknown>,
  complete = async (config: Config): Promise<Config> => config,
): Promise<Config> {
  const config = await complete(configOf(flags));
  return await inCurrentDirection(commandContext(config));
}

/**
 * Like `currentConfigOf`, for a command that must know which keys are replicated. With
 * --prefix=auto, this connects to the source.
 */
export async function loadKeyConfig(options: Record<string, unknown>): Promise<Config> {
  return await currentConfigOf(options, completeConfig);
}

/** Resolves the values that depend on the source, such as --prefix=auto. May connect to the source. */
export async function completeConfig(config: Config): Promise<Config> {
  return (await modeOf(config).completeConfig?.(commandContext(config))) ?? config;
}
