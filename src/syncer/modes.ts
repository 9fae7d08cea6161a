import type { Config } from '../config/options.ts';
import type { Logger } from '../ops/logger.ts';
import { ReplicaMode } from '../standby/replica-mode.ts';
import { MirrorMode } from './mirror-mode.ts';

/** Creates the syncer for --mode, which `run` runs until it is told to stop. */
export function syncerOf(
  config: Config,
  environment: NodeJS.ProcessEnv,
  logger: Logger,
): Pick<MirrorMode, 'run' | 'stop'> {
  const Mode = config.mode === 'replica' ? ReplicaMode : MirrorMode;
  return new Mode(config, environment, logger);
}
