import type { ErrorLog } from '../base/errors/error-log.ts';
import type { Logger } from '../base/logger.ts';
import type { Metrics } from '../base/metrics.ts';
import type { RecorderWatches } from '../base/recorder-watches.ts';
import type { HistoryRecorder } from '../history/record/recorder.ts';
import type { Expiry } from '../storage/data-dir/running-time.ts';
import type { Config } from './options.ts';

/** The process-wide dependencies of every command. Pass it on whole, and do not spread it into other objects. */
export interface Context {
  readonly config: Config;
  /** Passwords are read from here when needed, rather than copied into `config`. */
  readonly environment: NodeJS.ProcessEnv;
  readonly logger: Logger;
  /** In the service. */
  readonly recorderWatches?: RecorderWatches | undefined;
}

/** The context of a process that replicates. */
export interface RunContext extends Context {
  readonly errors: ErrorLog;
  readonly metrics: Metrics;
  /** With --history-retention. */
  readonly history?: HistoryRecorder | undefined;
  /** In the service. */
  readonly expiry?: Expiry;
  /** In the service. `idle` waits for the running promotion. */
  readonly promotions?: { idle(): Promise<void> };
}

/** The context of a command, in this process's environment. */
export function contextOf(config: Config, logger: Logger): Context {
  return { config, environment: process.env, logger };
}
