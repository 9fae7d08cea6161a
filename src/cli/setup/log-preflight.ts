import { toSyncerError } from '../../base/errors/errors.ts';
import { createLogger } from '../../base/logger.ts';
import type { Context } from '../../config/context.ts';
import { serviceOf } from '../modes.ts';

/**
 * Runs the preflight checks in the background while `run` starts, and logs their findings. They
 * never delay or fail the start: if a problem is fatal, the start-up code reports it. Resolves when
 * the checks finish, or soon after the signal is aborted.
 */
export async function logPreflight(
  { config, environment, logger }: Context,
  signal: AbortSignal,
): Promise<void> {
  // Silence the checks' own logging, because the start-up code logs the same connection errors.
  const silent = createLogger({ level: 'silent', format: 'json' });
  try {
    const options = {
      config,
      environment,
      logger: silent,
      signal,
      isStandalone: false,
    };
    for await (const { check, state, code, text } of serviceOf(config).preflight(options)) {
      if (signal.aborted) return;
      const isProblem = state === 'warning' || state === 'error';
      if (isProblem) logger.warn({ code, check }, `preflight: ${text}`);
      else if (state === 'notice' || state === 'unknown')
        logger.info({ check }, `preflight: ${text}`);
      else logger.debug({ check }, `preflight: ${text}`);
    }
  } catch (error) {
    const { code, message } = toSyncerError(error);
    if (!signal.aborted) logger.debug({ code }, `preflight checks did not finish: ${message}`);
  }
}
