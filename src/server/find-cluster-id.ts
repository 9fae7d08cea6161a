import type { IdentifiedSource } from '../base/model/source-identity.ts';
import { retry } from '../base/util/retry.ts';
import type { Context, RunContext } from '../config/context.ts';
import type { PromotedHint } from './promoted-hint.ts';

const MAX_DELAY_MS = 2_000;

/**
 * Returns the source's cluster ID from the data directory. If none is stored, queries the source,
 * and retries until it responds or fails permanently.
 */
export async function findClusterId(
  context: RunContext,
  identify: IdentifySource,
  hint: PromotedHint,
  signal: AbortSignal,
): Promise<bigint> {
  const { config, logger, errors } = context;
  const known = await config.dataDir.clusterId();
  if (known !== undefined) return known;
  const attempt = (): Promise<IdentifiedSource> =>
    identify(context).catch(async (error: unknown) => Promise.reject(await hint.explain(error)));
  const { clusterId } = await retry(attempt, {
    logger,
    signal,
    what: 'identify the primary',
    maxDelayMs: MAX_DELAY_MS,
    onRetry: error => errors.record(error),
  });
  return clusterId;
}

/**
 * Identifies the source at the configured addresses. Throws a connection error, or CONFIG_INVALID.
 */
export type IdentifySource = (context: Context) => Promise<IdentifiedSource>;
