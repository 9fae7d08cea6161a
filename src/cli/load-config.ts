import { SyncerError } from '../base/errors/errors.ts';
import { contextOf } from '../config/context.ts';
import type { Config } from '../config/options.ts';
import { sideLogger } from './answering.ts';
import { configOf } from './command-options.ts';
import { sourceOf } from './sources.ts';

/** The configuration of a command that works with keys. Errors: those of loadConfig and Source.complete. */
export async function loadKeyConfig(options: Record<string, unknown>): Promise<Config> {
  return await completeConfig(configOf(options));
}

/** Resolves the values that depend on the source, such as --prefix=auto. May connect to the source. */
export async function completeConfig(config: Config): Promise<Config> {
  return (await sourceOf(config).complete?.(contextOf(config, sideLogger(config)))) ?? config;
}

/** Refuses a command that works on a destination's checkpoint, which replica mode has not. Errors: CONFIG_INVALID. */
export function requireMirror(command: string, { mode }: Config): void {
  if (mode === 'mirror') return;
  const text = `${command} is for --mode=mirror: with --mode=replica \`run\` fills the standby and compares its hashes, and another history of the source takes a new standby`;
  throw new SyncerError('CONFIG_INVALID', text);
}
