import type { Logger } from './logger.ts';

/** Routes warnings from Node.js to the logger. Otherwise they appear unformatted on standard error. */
export function captureRuntimeWarnings(logger: Logger): void {
  process.removeAllListeners('warning');
  process.on('warning', ({ name, message }) => logger.warn({ warning: name }, message));
}
