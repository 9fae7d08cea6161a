import { errorText } from '../../base/errors/errors.ts';
import type { Member } from '../../base/model/changes.ts';
import type { Context } from '../../config/context.ts';
import type { ClusterView } from '../../transport/discovery.ts';
import { listStandby } from '../observe/locate-standby.ts';
import { withSourceAsStandby } from '../records/direction.ts';
import { urlsOf } from '../records/known-clusters.ts';
import { type Voters, votersIn } from '../standby-only/members.ts';
import { releaseSource } from '../standby-only/release.ts';

/*
 * A failback or a switchover that was lost with its data directory leaves virtual members in the old
 * source, at addresses that may be gone too. The next failback first removes them, as `release` does.
 */

export interface StrayMembers extends ClusterView, Voters {}

/** Needs no leader. Returns undefined if the source lists no virtual members, or does not respond. */
export async function findStrayMembers(context: Context): Promise<StrayMembers | undefined> {
  try {
    const view = await listStandby({ ...context, config: withSourceAsStandby(context.config) });
    const voters = votersIn([view.members]);
    return voters.virtual.length > 0 ? { ...view, ...voters } : undefined;
  } catch (error) {
    context.logger.debug({ reason: errorText(error) }, "could not list the source's members");
    return undefined;
  }
}

/** Throws RELEASE_REFUSED if the cluster has become a standby, or an etcd-syncer leads it. */
export async function releaseStrayMembers(
  context: Context,
  real: readonly Member[],
  { isDryRun, signal }: { readonly isDryRun: boolean; readonly signal: AbortSignal },
): Promise<void> {
  const config = { ...context.config, sourcePeers: urlsOf(real, 'peerUrls') };
  await releaseSource({ ...context, config }, async () => !isDryRun, signal, 'promoted');
}
