import type { Config } from '../../config/options.ts';
import { modeOf } from '../modes.ts';
import { commandContext } from '../terminal/command-io.ts';
import { currentConfigOf } from './current-config.ts';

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
