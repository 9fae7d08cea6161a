import { setLogger } from '@grpc/grpc-js';
import type { Logger } from '../../base/logger.ts';

/** Routes gRPC's messages to the logger. Otherwise they appear unformatted on standard error. */
export function captureGrpcLog(logger: Logger): void {
  const warn = (...args: unknown[]): void => logger.warn({ warning: 'gRPC' }, args.join(' '));
  setLogger({ error: warn, info: warn, debug: warn });
}
