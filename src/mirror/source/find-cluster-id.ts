import { retry } from '../../base/util/retry.ts';
import type { RunContext } from '../../config/context.ts';
import type { IdentifySource } from './source.ts';

const MAX_DELAY_MS = 2_000;

/**
 * Returns the source's cluster ID from the data directory. If none is stored, queries the source,
 * and retries until it responds or fails permanently.
 */
export async function findClusterId(
  context: RunContext,
  identify: IdentifySource,
  signal: AbortSignal,
): Promise<bigint> {
  const { config, logger, errors } = context;
  const known = await config.dataDir.clusterId();
  if (known !== undefined) return known;
  const { clusterId } = await retry(() => identify(context), {
    logger,
    signal,
    what: 'identify the source',
    maxDelayMs: MAX_DELAY_MS,
    onRetry: error => errors.record(error),
  });
  return clusterId;
}
