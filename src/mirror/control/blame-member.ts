import { SyncerError } from '../../base/errors/errors.ts';
import { destinationCluster } from '../../clusters/cluster.ts';
import type { Context } from '../../config/context.ts';
import { findDifferingEndpoints } from '../promote/differing-endpoints.ts';

/**
 * Returns the error to report for a failure of replication. A member that has lost a write looks like a
 * restored standby, and the remedy for that would overwrite the other members' data.
 */
export async function blameMember(
  context: Context,
  error: unknown,
  signal: AbortSignal,
): Promise<unknown> {
  if (!(error instanceof SyncerError && error.code === 'DEST_CHECKPOINT_OLDER')) return error;
  using client = await destinationCluster(context).connect();
  const differing = await findDifferingEndpoints(context, client, signal);
  if (differing.length === 0) return error;
  const findings = differing.map(
    ({ name }) => `member ${name} has lost writes that another member has`,
  );
  return new SyncerError(error.code, `${error.message}: ${findings.join('; ')}`, error.details);
}
