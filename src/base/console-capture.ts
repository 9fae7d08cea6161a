import { setMaxListeners } from 'node:events';
import type { Logger } from './logger.ts';

/**
 * Concurrent requests each add a listener to a shared abort signal, and up to 64 of one kind can be
 * in flight.
 */
const MAX_LISTENERS = 256;

/** Routes warnings from Node.js to the logger. Otherwise they appear unformatted on standard error. */
export function captureRuntimeWarnings(logger: Logger): void {
  setMaxListeners(MAX_LISTENERS);
  process.removeAllListeners('warning');
  process.on('warning', ({ name, message }) => logger.warn({ warning: name }, message));
}
