import type { Member } from '../../base/model/changes.ts';
import type { PeerPorts } from '../peer/peer-ports.ts';
import type { PlannedCluster } from '../records/switchover-record.ts';

/*
 * If a failover has overtaken a switchover, the old source keeps that switchover's virtual members.
 * A failback continues with them. They are matched by URL, because an earlier failback may have
 * replaced some, and etcd 3.5 forgets their names when it restarts.
 */

/** Returns the `planned` members that the cluster has or may still get; none if it lists none. */
export async function findLeftovers(
  ports: PeerPorts,
  { members, real }: { readonly members: readonly Member[]; readonly real: readonly Member[] },
  planned: readonly Member[],
): Promise<readonly Member[]> {
  const listedAs = (virtual: Member): Member | undefined =>
    members.find(member => sharesUrl(member, virtual));
  if (!planned.some(listedAs)) return [];
  const resolve = async (virtual: Member): Promise<readonly Member[]> => {
    const listed = listedAs(virtual);
    if (listed !== undefined) return [{ ...virtual, id: listed.id }];
    // Its addition may be in the log, and take effect with the next leader. A member that does not
    // answer blocks the failback anyway.
    const answers = await Promise.allSettled(
      real.map(member => ports.hasRemoved(member, virtual.id)),
    );
    return answers.some(answer => answer.status === 'fulfilled' && answer.value) ? [] : [virtual];
  };
  return (await Promise.all(planned.map(resolve))).flat();
}

/** Puts the leftovers last, where the adoption begins. */
export function withLeftovers(
  fresh: PlannedCluster['virtual'],
  leftovers: readonly Member[],
): PlannedCluster['virtual'] {
  const missing = fresh.filter(member => !leftovers.some(other => sharesUrl(member, other)));
  const [first = fresh[0], ...others] = [...missing, ...leftovers].slice(-fresh.length);
  return [first, ...others];
}

export function sharesUrl(a: Member, b: Member): boolean {
  return a.peerUrls.some(url => b.peerUrls.includes(url));
}
