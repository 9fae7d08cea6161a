import type { ErrorLog } from '../base/errors/error-log.ts';
import type { Logger } from '../base/logger.ts';
import { RateLimiter } from '../base/util/rate-limiter.ts';
import type { Context } from '../config/context.ts';
import type { CompressionMode } from '../etcd/client/compression.ts';

/** How snapshots are transferred. */
export interface TransferPolicy {
  readonly compression: CompressionMode;
  /** Counts the bytes on the wire. undefined without --snapshot-rate-limit. */
  readonly limiter: RateLimiter | undefined;
  /** True while the other end is known to be at this site, where neither gzip nor a limit pays. */
  readonly isLocal?: () => boolean;
  readonly logger: Logger;
  /** In the service, whose status then names the damaged members. */
  readonly errors?: ErrorLog | undefined;
}

const limiters = new WeakMap<Context['config'], RateLimiter>();

/** All transfers under one configuration share a limiter, since they may share a link. */
export function transferPolicyOf(
  { config, logger, errors }: Pick<Context, 'config' | 'logger'> & Pick<TransferPolicy, 'errors'>,
  isLocal = (): boolean => false,
): TransferPolicy {
  const { compression, snapshotRateLimit } = config;
  if (snapshotRateLimit > 0 && !limiters.has(config))
    limiters.set(config, new RateLimiter(snapshotRateLimit));
  return { compression, limiter: limiters.get(config)?.unless(isLocal), isLocal, logger, errors };
}
