import type { SyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import { retry } from '../../base/util/retry.ts';
import type { Config } from '../../config/options.ts';
import type { MeetSource } from './source.ts';

const MAX_DELAY_MS = 2_000;

/**
 * Returns the source's cluster ID: from the data directory, else from the source, retrying until it answers. Errors:
 * DATA_DIR, those of `meet` that a retry can't fix, the signal's reason.
 */
export async function findClusterId(
  meet: MeetSource,
  config: Config,
  environment: NodeJS.ProcessEnv,
  logger: Logger,
  { signal, onRetry }: { signal: AbortSignal; onRetry: (error: SyncerError) => void },
): Promise<bigint> {
  const known = await config.dataDir.clusterId();
  if (known !== undefined) return known;
  const { clusterId } = await retry(() => meet(config, environment, logger), {
    logger,
    signal,
    what: 'meet the source',
    maxDelayMs: MAX_DELAY_MS,
    onRetry,
  });
  return clusterId;
}
