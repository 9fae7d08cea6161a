import type { SourceIdentity } from '../../base/model/source-identity.ts';
import { sameClusterError } from '../../clusters/messages.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { toId } from '../../etcd/client/int64.ts';
import { leaseTimes } from '../../etcd/client/leases.ts';

/**
 * TTL of the test lease that `refuseSharedLeases` grants. It expires by itself if the check is
 * interrupted.
 */
const TEST_LEASE_TTL_SECONDS = 10;

/**
 * Throws SAME_CLUSTER if the destination is the source. Every write would otherwise be replicated
 * again without end, and undo the writes of the source's clients.
 *
 * An equal cluster ID is not proof. It derives only from --initial-cluster-token and the initial
 * members' peer URLs, so a standby that was created or restored with the source's values has the
 * same ID. The ID of a member added later includes a timestamp, so only the source lists the
 * learner. If there is no learner or no member list, the cluster ID decides.
 *
 * @param answeredBy the cluster ID from a linearizable response, which guarantees that the
 *   responding member knows of the learner
 */
export async function refuseSource(
  client: Pick<EtcdClient, 'memberList'>,
  answeredBy: bigint,
  { clusterId, learnerId, isGone }: SourceIdentity,
): Promise<void> {
  if (answeredBy !== clusterId || isGone === true) return;
  if (learnerId !== undefined) {
    const { members } = await client.memberList();
    const ids = (members ?? []).map(({ ID }) => toId(ID)).filter(id => id !== 0n);
    // `etcd grpc-proxy` lists only itself, without an ID, which reveals nothing about the members.
    if (ids.length > 0 && !ids.includes(learnerId)) return;
  }
  throw sameClusterError(clusterId);
}

/**
 * Throws SAME_CLUSTER if a lease granted at the destination is visible at the source. Used when
 * both have the same cluster ID and there is no learner yet to tell them apart.
 */
export async function refuseSharedLeases(
  client: Pick<EtcdClient, 'grantOwnLease' | 'revokeOwnLease'>,
  source: Pick<EtcdClient, 'leaseTimeToLive'>,
  clusterId: bigint,
): Promise<void> {
  const { id } = await client.grantOwnLease(TEST_LEASE_TTL_SECONDS);
  try {
    if ((await leaseTimes(source, id)).granted > 0) throw sameClusterError(clusterId);
  } finally {
    await client.revokeOwnLease(id);
  }
}
