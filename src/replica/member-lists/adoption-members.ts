import { createHash } from 'node:crypto';
import type { Member } from '../../base/model/changes.ts';
import type { ClusterView } from '../../transport/discovery.ts';
import { isSeeded, type StandbyCluster } from './standby-cluster.ts';

/*
 * The virtual members with which a new standby is adopted. Their IDs follow from the cluster's, so
 * all processes that try at once propose the same first member, and the cluster accepts only one of
 * them. That member is the "reservation": the adoption belongs to the process at its URL.
 *
 * They get their names with the first snapshot, so the member list shows an unfinished adoption.
 */

const IDS_PER_ATTEMPT = 64n;
export const ATTEMPTS = 10_000;

/** Returns the ID of the reservation. etcd never reuses a removed ID, so each attempt has its own. */
export function reservationId(clusterId: bigint, attempt: number): bigint {
  const hash = createHash('sha256').update(`adoption of ${clusterId}`).digest();
  return (hash.readBigUInt64BE() >> 2n) + IDS_PER_ATTEMPT * BigInt(attempt + 1);
}

/** Returns the reservation in a member's list, if there is one. */
export function reservationIn({ clusterId, members }: ClusterView): Member | undefined {
  const first = reservationId(clusterId, 0);
  return members.find(
    ({ id }) =>
      id >= first &&
      id < reservationId(clusterId, ATTEMPTS) &&
      (id - first) % IDS_PER_ATTEMPT === 0n,
  );
}

/** True for a cluster that looks like a hand-made standby, but has been adopted and may have data. */
export function isReserved(cluster: StandbyCluster): boolean {
  const { clusterId, virtual: members } = cluster;
  return !isSeeded(cluster) && reservationIn({ clusterId, members }) !== undefined;
}

export function belongsTo(reservation: Member, { id }: Member): boolean {
  return id <= reservation.id && id > reservation.id - IDS_PER_ATTEMPT;
}

/** Returns one more than there are `real` members, by ascending ID. The last is the reservation. */
export function adoptionMembers(
  reservation: bigint,
  real: readonly Member[],
  urls: readonly string[],
): StandbyCluster['virtual'] {
  const at = (i: number): Member => ({
    id: reservation - BigInt(real.length - i),
    name: '',
    peerUrls: urls.slice(i, i + 1),
    clientUrls: [],
    isLearner: false,
  });
  return [at(0), ...real.map((_, i) => at(i + 1))];
}
