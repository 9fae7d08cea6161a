import { SyncerError } from '../../base/errors/errors.ts';
import type { Context } from '../../config/context.ts';
import { openDestinationClient } from '../../config/destination-client.ts';
import { openSourceClient } from '../../config/source-client.ts';
import { Check, checkOptionsOf } from '../check/check.ts';

/** Differences that are named in the log. */
const LIMIT = 10;

/**
 * Compares all of source and destination; returns the number of differences. Clients are stopped meanwhile, so unsettled
 * differences count too.
 *
 * @param confirmedIndex what the replication has confirmed, if there is one: the checkpoint may follow a minute later
 *
 * Errors: those of Check, CONFIG_INVALID.
 */
export async function compareAll(
  context: Context,
  confirmedIndex: () => number | undefined,
  signal: AbortSignal,
): Promise<number> {
  const { config, logger } = context;
  if (config.sourceEndpoints.length === 0) {
    throw new SyncerError('CONFIG_INVALID', '--check needs --source-endpoints');
  }
  using source = await openSourceClient(context, { usesHttp2: true });
  using destination = await openDestinationClient(context);
  const { total, unsettled, first, keys, seconds } = await new Check({
    ...checkOptionsOf(config),
    source,
    destination,
    limit: LIMIT,
    confirmedIndex: async () => confirmedIndex(),
    logger,
    signal,
  }).run();
  const named = first.map(({ kind, subject }) => `${kind} ${JSON.stringify(subject)}`);
  logger.info(
    { keys, seconds, differences: total, unsettled, named },
    'compared for the promotion',
  );
  return total + unsettled;
}
