import { SyncerError } from '../../base/errors/errors.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { toId } from '../../etcd/client/int64.ts';
import { leaseTimes } from '../../etcd/client/leases.ts';

/** A lease that tells two clusters apart goes by itself when we are interrupted. */
const PROBE_SECONDS = 10;

/** The source, as far as a destination can be compared with it. */
export interface SourceIdentity {
  readonly clusterId: bigint;
  /** Our learner there; undefined = there is none. */
  readonly seat?: bigint | undefined;
  /** True when the source is gone, so that nothing that we write can come back to us. */
  readonly isGone?: boolean;
}

/**
 * A destination that is the source would send us back all that we write to it, and undo every write of its clients.
 *
 * The cluster ID is made of nothing but --initial-cluster-token and the first members' peer URLs: a standby that was
 * set up, or restored from a snapshot, with those of the source has the same. The ID of a member that was added later
 * has the time in it, so nobody but the source lists our seat. Without a seat, and where the members are not listed, the
 * cluster ID decides.
 *
 * Errors: SAME_CLUSTER, those of the client.
 *
 * @param answeredBy cluster ID of a linearizable answer: the member that gave it knows of the seat
 */
export async function refuseSource(
  client: Pick<EtcdClient, 'memberList'>,
  answeredBy: bigint,
  { clusterId, seat, isGone }: SourceIdentity,
): Promise<void> {
  if (answeredBy !== clusterId || isGone === true) return;
  if (seat !== undefined) {
    const { members } = await client.memberList();
    const ids = (members ?? []).map(({ ID }) => toId(ID)).filter(id => id !== 0n);
    // `etcd grpc-proxy` lists itself, without an ID: that says nothing of the members.
    if (ids.length > 0 && !ids.includes(seat)) return;
  }
  throw sameCluster(clusterId);
}

/**
 * Refuses a destination that is the source, where both have one cluster ID and no seat can tell them apart yet: they
 * are the same cluster when a lease granted at the destination is known at the source. Errors: SAME_CLUSTER, those of
 * the clients.
 */
export async function refuseSharedLeases(
  client: Pick<EtcdClient, 'leaseGrant' | 'leaseRevoke'>,
  source: Pick<EtcdClient, 'leaseTimeToLive'>,
  clusterId: bigint,
): Promise<void> {
  const { id } = await client.leaseGrant(0n, PROBE_SECONDS);
  try {
    if ((await leaseTimes(source, id)).granted > 0) throw sameCluster(clusterId);
  } finally {
    await client.leaseRevoke(id);
  }
}

export function sameCluster(clusterId: bigint): SyncerError {
  const text = `source and destination are cluster ${clusterId.toString(16)}`;
  return new SyncerError('SAME_CLUSTER', text);
}
