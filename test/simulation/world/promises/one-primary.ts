import type { ModelCluster } from '../../etcd/cluster.ts';
import type { MemberStorage } from '../../etcd/member-storage.ts';
import type { World } from '../world.ts';

const POLL_MS = 200;
/** A step that a running service has decided on may take this long. */
const STEP_MS = 20_000;
/** These ask for a second writable cluster. A switchover only moves the first. */
const OPENING = ['promote', 'rehearse', 'release', 'switchover --force', 'leave --release-standby'];

/**
 * etcd-syncer never makes a second cluster writable by itself (invariant 20). This concerns replica
 * mode, since etcd accepts writes at a mirror's standby anyway.
 */
export class OnePrimary {
  readonly #world: World;
  /** The directories of each cluster in which virtual members have had the majority. */
  readonly #held = new Map<ModelCluster, readonly MemberStorage[]>();
  /** Since when every instance could have seen that the primary accepts writes. */
  #evidentSinceMs: number | undefined;
  #isRequested = false;

  constructor(world: World) {
    this.#world = world;
    const poll = (): void => {
      world.console.after(POLL_MS, poll);
      this.#verify();
    };
    if (world.setup.mode === 'replica') world.console.after(POLL_MS, poll);
  }

  /** The service may finish the command much later, so a request stands until `recovered`. */
  commanded([command = '', ...flags]: readonly string[]): void {
    this.#isRequested ||=
      OPENING.includes(command) || flags.some(flag => OPENING.includes(`${command} ${flag}`));
  }

  recovered(): void {
    this.#isRequested = false;
  }

  #verify(): void {
    const world = this.#world;
    const { primary, standby } = world;
    const isEvident = this.#isWritable(primary) && this.#isReachable(primary);
    this.#evidentSinceMs = isEvident ? (this.#evidentSinceMs ?? world.now) : undefined;
    for (const cluster of world.clusters) {
      const storages = cluster.members.map(({ storage }) => storage);
      if (this.#isHeld(cluster)) this.#held.set(cluster, storages);
      if (!this.#isWritable(cluster)) continue;
      const held = this.#held.get(cluster);
      this.#held.delete(cluster);
      // A cluster whose directories were replaced has become writable by accident.
      const isOpened = storages.some(storage => held?.includes(storage));
      const isUnasked = isOpened && cluster === standby && !this.#isRequested;
      if (isUnasked && this.#hasCopy() && this.#couldHaveKnown())
        throw new Error(`${standby.name} accepts writes beside ${primary.name}, without a command`);
    }
  }

  /** A first adoption that is rolled back returns a cluster without any of the primary's data. */
  #hasCopy(): boolean {
    const world = this.#world;
    const original = world.dataOf(world.stateOf(world.primary));
    const data = world.dataOf(world.stateOf(world.standby));
    return [...data].some(([key, value]) => original.get(key) === value);
  }

  #couldHaveKnown(): boolean {
    const { now, services } = this.#world;
    const sinceMs = this.#evidentSinceMs;
    if (sinceMs === undefined) return false;
    const running = services.flatMap(({ running }) => (running?.isUp ? [running] : []));
    const areNew = running.length > 0 && running.every(({ startedMs }) => startedMs >= sinceMs);
    return areNew || now - sinceMs > STEP_MS;
  }

  #isHeld(cluster: ModelCluster): boolean {
    const { voters } = this.#world.stateOf(cluster).membership;
    const real = voters.filter(id => cluster.members.some(member => member.id === id));
    return real.length > 0 && 2 * real.length <= voters.length;
  }

  #isWritable(cluster: ModelCluster): boolean {
    const { leader } = cluster;
    return leader?.state.alarms.length === 0 && !this.#isHeld(cluster);
  }

  #isReachable({ members }: ModelCluster): boolean {
    const { network, services } = this.#world;
    return (
      network.faultRate === 0 &&
      members.every(
        member =>
          member.isUp &&
          services.every(each => network.cutMs(each, member) + network.cutMs(member, each) === 0),
      )
    );
  }
}
