import type { Context } from '../../config/context.ts';
import { ownMember } from '../../learner/membership/source-members.ts';
import { formatId } from '../../transport/peer-http.ts';
import { openPeerClient, sourcePeerSettings } from '../peer/peer-client.ts';
import { PeerPorts } from '../peer/peer-ports.ts';
import type { PlannedCluster } from '../records/switchover-record.ts';
import { learnerPortProblem, type PortInUse } from '../switchover/connections.ts';

interface NextLearnerOptions {
  readonly cluster: PlannedCluster;
  readonly leader: bigint | undefined;
  readonly inUse?: PortInUse | undefined;
  readonly signal: AbortSignal;
}

/**
 * Returns why a learner would not work in the promoted cluster, with the remedy. Members that are
 * down do not prevent that (learner/membership/join-source.ts).
 *
 * @param context its source is the promoted cluster
 */
export async function nextLearnerProblem(
  context: Context,
  { cluster, leader, inUse, signal }: NextLearnerOptions,
): Promise<string | undefined> {
  using peers = await openPeerClient(sourcePeerSettings(context.config), context.logger);
  const ports = new PeerPorts(peers.http, cluster.clusterId, context.logger);
  const lists = await Promise.allSettled(cluster.real.map(member => ports.listAt(member)));
  const real = cluster.real.filter((_, i) => lists[i]?.status === 'fulfilled');
  if (!real.some(({ id }) => id === (leader ?? id)))
    return "the promoted cluster's leader does not respond at its peer URL: check the firewall";
  const other = lists
    .flatMap(list => (list.status === 'fulfilled' ? list.value : []))
    .find(member => member.isLearner && !ownMember([member], cluster.learner.peerUrls));
  if (other !== undefined) {
    const id = formatId(other.id);
    const remove = `etcdctl --endpoints=${real.flatMap(({ clientUrls }) => clientUrls)} member remove ${id}`;
    return `the promoted cluster has a learner, ${id}, and may not admit etcd-syncer's: promote it if it is a new member. If a lost instance has added it during a failback, run \`${remove}\``;
  }
  return await learnerPortProblem(
    context,
    { cluster: { ...cluster, real }, leader, peers, signal },
    inUse,
  );
}
