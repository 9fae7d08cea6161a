import type { Context } from '../config/context.ts';
import type { WriteRate } from './write-rate.ts';

export interface SourcePreflightOptions extends Context {
  readonly signal: AbortSignal;
  /**
   * True for the `preflight` command. False for the checks at the start of `run`, which skip
   * binding the configured ports and matching the prefixes, because `run` does both itself.
   */
  readonly isStandalone: boolean;
  /** The rate from which `init` chose the limits. A second sample could contradict them. */
  readonly writeRate?: WriteRate | undefined;
}
