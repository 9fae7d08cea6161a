import type { Finding } from '../base/errors/finding.ts';
import type { PairReading } from '../clusters/primary/roles.ts';
import type { Context } from '../config/context.ts';
import type { Config } from '../config/options.ts';
import type { SourcePreflightOptions } from '../preflight/options.ts';
import type { Mode, ModeContext } from '../server/mode.ts';

/**
 * What the commands need of one value of --mode. Nearly every command loads every definition, so a
 * definition imports the code of a job only when that job is asked for.
 */
export interface ModeDefinition {
  /** True if its operations need only the clusters, so that a command can run them in its own process. */
  readonly operatesWithoutService: boolean;
  /** Rejects options that the mode cannot run with. Reads no file. */
  validateOptions(config: Config): void;
  /**
   * Rejects unusable destination credentials early. The mode itself reads them only after it has
   * joined the source.
   */
  validateFiles(config: Config, environment: NodeJS.ProcessEnv): Promise<void>;
  /** Checks everything that `run` depends on, without changing anything. */
  preflight(options: SourcePreflightOptions): AsyncGenerator<Finding>;
  /** Loads the service, and returns the function with which a server creates it. */
  loadService(): Promise<(context: ModeContext) => Mode>;

  /**
   * Applies the reversals of direction that this mode has recorded in the data directory. A user
   * who may not read the directory gets the configured direction.
   */
  inCurrentDirection(context: Pick<Context, 'config' | 'logger'>): Promise<Config>;
  /** Reads both clusters, without a service. Rejects only if the signal is aborted. */
  readPair(context: Context, signal: AbortSignal): Promise<PairReading>;
  /** Checks everything that `promote --standby-only` depends on, also while an instance is running. */
  checkStandbyAccess(context: Context): Promise<readonly Finding[]>;
}
