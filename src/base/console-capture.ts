import { setMaxListeners } from 'node:events';
import { setLogger } from '@grpc/grpc-js';
import type { Logger } from './logger.ts';

/** Requests that are under way side by side each listen to the signal that ends them all: there are up to 64 of a kind. */
const MOST_LISTENERS = 256;

/** Sends to our log the warnings that Node.js and gRPC would otherwise print unformatted on standard error. */
export function logStrayWords(logger: Logger): void {
  setMaxListeners(MOST_LISTENERS);
  process.removeAllListeners('warning');
  process.on('warning', ({ name, message }) => logger.warn({ warning: name }, message));
  const warn = (...words: unknown[]): void => logger.warn({ warning: 'gRPC' }, words.join(' '));
  setLogger({ error: warn, info: warn, debug: warn });
}
