import { Check, type CheckOptions, defaultCheckOptions } from '../../check/check.ts';
import type { CheckReport } from '../../check/report.ts';
import { destinationCluster, sourceCluster } from '../../clusters/cluster.ts';
import type { Context } from '../../config/context.ts';
import { requireClientPorts } from '../../config/required.ts';
import type { Source } from '../source-api/source.ts';

/** Number of differences named in the log. */
const MAX_NAMED = 10;

/**
 * Compares the whole source with the destination for `promote --check`, and returns the number of
 * differences. Clients are stopped at this point, so differences that could otherwise be changes in
 * flight (`unsettled`) count too.
 *
 * @param confirmedIndex returns the last source index that a running pipeline knows the destination
 *   to have. The index stored at the destination can trail it by a minute.
 */
export async function countDifferences(
  context: Context,
  { check }: Pick<Source, 'check'>,
  confirmedIndex: () => number | undefined,
  signal: AbortSignal,
): Promise<number> {
  const { config, logger } = context;
  requireClientPorts(config);
  using destination = await destinationCluster(context).connect();
  const options = {
    ...defaultCheckOptions(config),
    destination,
    limit: MAX_NAMED,
    confirmedIndex: async () => confirmedIndex(),
    logger,
    signal,
  };
  const report = await (check?.(config, options) ?? checkEtcd(context, options));
  const { total, unsettled, first, keys, seconds } = report;
  const named = first.map(({ kind, subject }) => `${kind} ${JSON.stringify(subject)}`);
  logger.info(
    { keys, seconds, differences: total, unsettled, named },
    'compared the primary and the standby before the promotion',
  );
  return total + unsettled;
}

async function checkEtcd(
  context: Context,
  options: Omit<CheckOptions, 'source'>,
): Promise<CheckReport> {
  using source = await sourceCluster(context).connect({ usesHttp2: true });
  return await new Check({ ...options, source }).run();
}
