import type { Logger } from '../base/logger.ts';
import type { Config } from '../config/options.ts';
import { MirrorMode } from '../mirror/mirror-mode.ts';
import { ReplicaMode } from '../replica/replica-mode.ts';

/** Creates the syncer for --mode, which `run` runs until it is told to stop. */
export function syncerOf(
  config: Config,
  environment: NodeJS.ProcessEnv,
  logger: Logger,
): Pick<MirrorMode, 'run' | 'stop'> {
  const Mode = config.mode === 'replica' ? ReplicaMode : MirrorMode;
  return new Mode(config, environment, logger);
}
