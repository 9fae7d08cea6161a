import { toSyncerError } from '../../base/errors/errors.ts';
import { createLogger, type Logger } from '../../base/logger.ts';
import type { Config } from '../../config/options.ts';
import type { LookAtSource } from '../source/source.ts';
import { preflight } from './preflight.ts';

/**
 * Runs the preflight checks while `run` starts, and logs what they find. They never stop the start, which reports its
 * own errors. Resolves when the checks are done, or soon after the signal is aborted.
 */
export async function logPreflight(
  config: Config,
  environment: NodeJS.ProcessEnv,
  logger: Logger,
  signal: AbortSignal,
  lookAtSource: LookAtSource,
): Promise<void> {
  // The start logs the same connection errors itself.
  const silent = createLogger({ level: 'silent', format: 'json' });
  try {
    const options = {
      config,
      environment,
      logger: silent,
      signal,
      lookAtSource,
      withInbound: false,
    };
    for await (const { check, state, code, text } of preflight(options)) {
      if (signal.aborted) return;
      const isTrouble = state === 'warning' || state === 'error';
      if (isTrouble) logger.warn({ code, check }, `preflight: ${text}`);
      else logger.debug({ check }, `preflight: ${text}`);
    }
  } catch (error) {
    const { code, message } = toSyncerError(error);
    if (!signal.aborted) logger.debug({ code }, `preflight ended: ${message}`);
  }
}
