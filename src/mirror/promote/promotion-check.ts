import type { Context } from '../../config/context.ts';
import { openDestinationClient } from '../../config/destination-client.ts';
import { requireClientPorts } from '../../config/required.ts';
import { openSourceClient } from '../../config/source-client.ts';
import { Check, type CheckOptions, checkOptionsOf } from '../check/check.ts';
import type { CheckReport } from '../check/report.ts';
import type { Source } from '../source/source.ts';

/** Differences that are named in the log. */
const LIMIT = 10;

/**
 * Compares all of source and destination; returns the number of differences. Clients are stopped meanwhile, so unsettled
 * differences count too.
 *
 * @param confirmedIndex what the replication has confirmed, if there is one: the checkpoint may follow a minute later
 */
export async function compareAll(
  context: Context,
  { check }: Pick<Source, 'check'>,
  confirmedIndex: () => number | undefined,
  signal: AbortSignal,
): Promise<number> {
  const { config, logger } = context;
  requireClientPorts(config);
  using destination = await openDestinationClient(context);
  const options = {
    ...checkOptionsOf(config),
    destination,
    limit: LIMIT,
    confirmedIndex: async () => confirmedIndex(),
    logger,
    signal,
  };
  const report = await (check?.(config, options) ?? checkEtcd(context, options));
  const { total, unsettled, first, keys, seconds } = report;
  const named = first.map(({ kind, subject }) => `${kind} ${JSON.stringify(subject)}`);
  logger.info(
    { keys, seconds, differences: total, unsettled, named },
    'compared for the promotion',
  );
  return total + unsettled;
}

async function checkEtcd(
  context: Context,
  options: Omit<CheckOptions, 'source'>,
): Promise<CheckReport> {
  using source = await openSourceClient(context, { usesHttp2: true });
  return await new Check({ ...options, source }).run();
}
