import { captureRuntimeWarnings } from '../../base/console-capture.ts';
import { toSyncerError } from '../../base/errors/errors.ts';
import { createLogger, type Logger } from '../../base/logger.ts';
import type { Config } from '../../config/options.ts';
import { completeCommands } from '../../config/suggestions.ts';

/* Shared by the commands that run until they are stopped. */

export function createServiceLogger(config: Config): Logger {
  const logger = createLogger({
    level: config.logLevel,
    format: config.logFormat,
    rewrite: text => completeCommands(text, config.serviceFlags),
  });
  captureRuntimeWarnings(logger);
  return logger;
}

/** Calls `onStop` at SIGTERM or SIGINT, toggles debug logging at SIGUSR2, and logs a crash. */
export function handleSignals(logger: Logger, stopText: string, onStop: () => void): void {
  const { level } = logger;
  let stopping = false;
  const stop = (): void => {
    if (stopping) process.exit(3);
    stopping = true;
    logger.info(`${stopText}; a second signal exits immediately`);
    onStop();
  };
  // Without this handler, Node.js would exit with its own exit code, and the log would have no
  // error code.
  const crash = (error: unknown): never => {
    const failure = toSyncerError(error);
    logger.fatal({ code: failure.code, error: failure }, 'unhandled error');
    process.exit(3);
  };
  process.on('uncaughtException', crash);
  process.on('unhandledRejection', crash);
  process.on('SIGTERM', stop);
  process.on('SIGINT', stop);
  process.on('SIGUSR2', () => {
    logger.level = logger.level === 'debug' ? level : 'debug';
  });
}
