import type { AppliedState } from '../etcd/applied-state.ts';
import type { ModelCluster } from '../etcd/cluster.ts';
import type { ModelMember } from '../etcd/member.ts';
import type { World } from '../world/world.ts';

/** What a cluster has had, and told its clients, for a span of true time. */
export interface Version {
  readonly cluster: ModelCluster;
  readonly clusterId: string;
  /** See `ModelCluster.era`. */
  readonly era: number;
  readonly state: AppliedState;
  readonly fromMs: number;
  untilMs: number;
  /** The last entry that has left the state as it is. */
  index: number;
}

export const revisionOf = ({ state }: Version): number => state.store.revision;

/** Every state that either cluster has been in. The auditor compares each restore with it. */
export class Chronicle {
  /** Oldest first. */
  readonly versions: Version[] = [];
  readonly #latest = new Map<ModelCluster, Version>();

  constructor(world: World) {
    const { observer } = world;
    const { applied } = observer;
    observer.applied = (member, entry, before) => {
      applied?.(member, entry, before);
      if (!world.corrupt.has(member)) this.#record(member, before, world.trueMs);
    };
  }

  /** Returns the versions that a cluster has had at some time between these. */
  during(clusterId: string, fromMs: number, untilMs: number): Version[] {
    return this.versions.filter(
      each => each.clusterId === clusterId && each.untilMs >= fromMs && each.fromMs <= untilMs,
    );
  }

  /** Returns the revision that the history of `last` had at a time, or else its first one after that. */
  revisionAt(last: Version, timeMs: number): number {
    const { cluster, era } = last;
    const isThen = (each: Version): boolean =>
      each.cluster === cluster && each.era === era && each.untilMs > timeMs;
    return revisionOf(this.versions.find(isThen) ?? last);
  }

  /** Returns the versions after `first`, up to `last`, in the order in which one led to the next. */
  between(first: Version, last: Version): Version[] {
    return this.versions
      .slice(this.versions.indexOf(first) + 1, this.versions.indexOf(last) + 1)
      .filter(({ cluster }) => cluster === last.cluster);
  }

  #record({ cluster, state, applied }: ModelMember, before: AppliedState, nowMs: number): void {
    const latest = this.#latest.get(cluster);
    if (latest?.era === cluster.era) {
      // Another member has been here first, or this one is applying its log again.
      if (applied <= latest.index) return;
      const isNext = applied === latest.index + 1;
      latest.index = applied;
      if (state === before && isNext) return;
    }
    if (latest !== undefined) latest.untilMs = nowMs;
    const version = {
      cluster,
      clusterId: cluster.id.toString(16),
      era: cluster.era,
      state,
      fromMs: nowMs,
      untilMs: Infinity,
      index: applied,
    };
    this.versions.push(version);
    this.#latest.set(cluster, version);
  }
}
