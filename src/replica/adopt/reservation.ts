import { toSyncerError } from '../../base/errors/errors.ts';
import type { Member } from '../../base/model/changes.ts';
import { isVirtual } from '../../base/model/virtual-members.ts';
import { pause } from '../../base/util/pause.ts';
import { required } from '../../base/util/required.ts';
import { encodeAddition } from '../../etcd/wire/conf-change.ts';
import { EntryType } from '../../etcd/wire/types.ts';
import { requestId } from '../../learner/membership/request-id.ts';
import { reservationIn } from '../member-lists/adoption-members.ts';
import { isOwn } from '../member-lists/own-members.ts';
import type { StandbyCluster } from '../member-lists/standby-cluster.ts';
import type { PeerPorts } from '../peer/peer-ports.ts';
import { collectResults } from '../standby-only/survey.ts';

const POLL_MS = 100;

/** What has become of a plan's reservation (../member-lists/adoption-members.ts). */
export type Reservation =
  | 'held'
  | 'removed'
  /** The cluster is another process's, has been seeded since, or is gone. It must be left alone. */
  | 'lost';

/** Waits until the cluster has decided. One that is absent and may not be proposed is lost. */
export async function reserve(
  ports: PeerPorts,
  { real, virtual }: StandbyCluster,
  { mayPropose, signal }: { readonly mayPropose: boolean; readonly signal: AbortSignal },
): Promise<Reservation> {
  const planned = required(virtual.at(-1), 'the reservation');
  // A proposal stays in flight while the member has no leader.
  const proposingTo = new Set<Member>();
  for (; ; await pause(POLL_MS, signal)) {
    const { values, errors } = await collectResults(
      real.map(member => readAt(ports, member, planned)),
    );
    const replaced = errors.filter(error => toSyncerError(error).code === 'PEER_CLUSTER_MISMATCH');
    if (2 * replaced.length > real.length) return 'lost';
    const decided = (['lost', 'removed', 'held'] as const).find(each => values.includes(each));
    if (decided !== undefined) return decided;
    signal.throwIfAborted();
    if (!mayPropose) {
      if (await isAbsent(ports, real, planned)) return 'lost';
      continue;
    }
    const data = encodeAddition(planned, requestId(planned.id));
    for (const member of real.filter(each => !proposingTo.has(each))) {
      proposingTo.add(member);
      void ports
        .tryPropose(member, [{ type: EntryType.ConfChange, term: 0, index: 0, data }])
        .then(() => proposingTo.delete(member));
    }
  }
}

async function isAbsent(
  ports: PeerPorts,
  real: readonly Member[],
  planned: Member,
): Promise<boolean> {
  const read = (at: Member) => ports.awaitApplied(at).then(() => readAt(ports, at, planned));
  const { values } = await collectResults(real.map(read));
  return values.length > 0 && values.every(value => value === undefined);
}

async function readAt(
  ports: PeerPorts,
  member: Member,
  planned: Member,
): Promise<Reservation | undefined> {
  const members = await ports.listAt(member);
  if (members.some(isVirtual)) return 'lost';
  const listed = reservationIn({ clusterId: ports.clusterId, members });
  // A member that replays its log may list that of an earlier attempt.
  if (listed !== undefined && listed.id >= planned.id)
    return listed.id === planned.id && isOwn(listed, planned.peerUrls) ? 'held' : 'lost';
  return (await ports.hasRemoved(member, planned.id)) ? 'removed' : undefined;
}
