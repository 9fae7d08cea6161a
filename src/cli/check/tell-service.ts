import { errorText } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import type { CheckReport } from '../../check/report.ts';
import { post } from '../../server/admin-client.ts';
import { CHECK_RESULT_PATH, type CheckResult } from '../../status/check-result.ts';
import type { ActiveInstance } from '../service/active-instance.ts';
import { type CheckFlags, limitsReading } from './flags.ts';

/** Tells the service which members differ, for its verdict and for a promotion. Never rejects. */
export async function tellService(
  running: ActiveInstance,
  report: CheckReport,
  flags: CheckFlags,
  logger: Logger,
): Promise<void> {
  const body = checkResultOf(report, flags);
  if (body.differing.length + body.equal.length === 0) return;
  try {
    const { source } = await running.readActiveStatus();
    if (source.cluster_id !== report.clusterId.toString(16))
      throw new Error(`${running.url} is not replicating this primary`);
    await post(running, { path: CHECK_RESULT_PATH, body });
  } catch (error) {
    const reason = errorText(error);
    if (body.differing.length === 0) logger.debug({ reason }, 'could not tell the service');
    else
      logger.warn(
        { reason },
        'could not tell the service which members differ, so a promotion may offer them to clients: repeat this check on its host while it runs',
      );
  }
}

/** A member has matched by its revision alone unless all keys were compared, and its hash with another's. */
function checkResultOf(report: CheckReport, flags: CheckFlags): CheckResult {
  const { members = [], total, unknownKeys, isStale } = report;
  const idsOf = (wanted: string): readonly string[] =>
    members.filter(({ result }) => result === wanted).map(({ id }) => id);
  const same = idsOf('same');
  const isComplete = !limitsReading(flags) && !isStale && unknownKeys === 0 && same.length > 1;
  return { differing: idsOf('differs'), equal: isComplete && total === 0 ? same : [] };
}
