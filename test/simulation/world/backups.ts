import { type AppliedState, liveValues } from '../etcd/applied-state.ts';
import type { ClusterImage, ModelCluster } from '../etcd/cluster.ts';
import type { Disk } from '../machine/disk.ts';
import type { Service } from './service.ts';
import type { World } from './world.ts';

const INTERVAL_MS = 4_000;

export interface Backup {
  /** As from `etcdctl snapshot save`. */
  readonly state: AppliedState;
  readonly image: ClusterImage;
}

/** The backups that accidents go back to. The judge does not count them as copies of a write. */
export class Backups {
  readonly #world: World;
  readonly #backups = new Map<ModelCluster, Backup[]>();
  readonly #disks = new Map<Service, Disk[]>();

  constructor(world: World) {
    this.#world = world;
    world.console.every(INTERVAL_MS, () => this.#take());
    // An operator would not restore a cluster to a time at which it had the other role.
    world.listeners.add(event => {
      if (event === 'clients moved') this.#backups.delete(world.primary);
      if (event === 'failback: 0' || event === 'switchover: 0') this.#backups.clear();
    });
  }

  backupOf(cluster: ModelCluster): Backup {
    const world = this.#world;
    // The clients are about to move to a standby that has been promoted.
    const isPromoted = cluster === world.standby && namesPrimary(world.stateOf(cluster), cluster);
    const backups = this.#backups
      .get(cluster)
      ?.filter(
        ({ image, state }) =>
          image.id === cluster.id && (!isPromoted || namesPrimary(state, cluster)),
      );
    const earlier = this.#pick(backups);
    if (earlier === undefined) world.healCorruptMembers();
    return earlier ?? this.#backUp(cluster);
  }

  oldestBackupOf(cluster: ModelCluster): Backup {
    return this.#backups.get(cluster)?.[0] ?? this.#backUp(cluster);
  }

  diskOf(service: Service): Disk {
    return (this.#pick(this.#disks.get(service)) ?? service.disk).copy();
  }

  /** Prefers recent ones, which differ from the present in the least obvious ways. */
  #pick<T>(oldestFirst: readonly T[] = []): T | undefined {
    const { dice } = this.#world;
    return oldestFirst.at(-1 - dice.roll(Math.min(oldestFirst.length, dice.pick([2, 5, 100]))));
  }

  #take(): void {
    const { clusters, services, corrupt, beingReplaced, primary } = this.#world;
    // A standby that is still being set up is not backed up.
    const isInUse = (cluster: ModelCluster): boolean =>
      cluster === primary || this.#world.dataOf(this.#world.stateOf(cluster)).size > 0;
    // An image from the middle of a replacement lacks a machine, which no operator could start again.
    const isIntact = corrupt.size === 0 && beingReplaced.size === 0;
    for (const cluster of isIntact ? clusters.filter(isInUse) : [])
      this.#backups.set(cluster, [...(this.#backups.get(cluster) ?? []), this.#backUp(cluster)]);
    for (const service of services)
      this.#disks.set(service, [...(this.#disks.get(service) ?? []), service.disk.copy()]);
  }

  #backUp(cluster: ModelCluster): Backup {
    return { state: this.#world.stateOf(cluster), image: cluster.image() };
  }
}

/** True if the primary record says that the cluster is the primary. */
function namesPrimary(state: AppliedState, { id }: ModelCluster): boolean {
  return liveValues(state)
    .values()
    .some(value => value.includes(`"primary":"${id.toString(16)}"`));
}
