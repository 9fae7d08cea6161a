import type { Context } from '../config/context.ts';

export interface SourcePreflightOptions extends Context {
  readonly signal: AbortSignal;
  /**
   * True for the `preflight` command. False for the checks at the start of `run`, which skip
   * binding the configured ports and matching the prefixes, because `run` does both itself.
   */
  readonly isStandalone: boolean;
}
