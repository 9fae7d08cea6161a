import { WRITE_FENCE_ID } from '../../../src/etcd/client/write-fence.ts';
import type { ModelCluster } from '../etcd/cluster.ts';
import { AlarmAction } from '../etcd/wire/admin.ts';
import type { World } from './world.ts';

export function hasWriteFence(world: World, cluster: ModelCluster): boolean {
  return world.stateOf(cluster).alarms.some(({ memberId }) => memberId === WRITE_FENCE_ID);
}

/** Like `etcdctl alarm disarm`. */
export async function liftByHand(world: World, cluster: ModelCluster): Promise<void> {
  const { leader } = cluster;
  world.note('alarms disarmed');
  for (const raised of world.stateOf(cluster).alarms) {
    const alarm = { ...raised, action: AlarmAction.Deactivate };
    leader?.after(0, () => void leader.requests.submitRequest({ alarm }));
  }
  await world.sleep(1_000);
}
