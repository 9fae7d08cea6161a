import type { Entry } from '../../../src/etcd/wire/types.ts';
import type { ModelMember } from './member.ts';
import type { Cluster, World } from './world.ts';

/** The safety properties. Each method throws if one is violated. `RaftLog` checks etcd's panics. */
export class Invariants {
  /** The order of the client writes, which is the same at every member of both clusters. */
  readonly history: number[] = [];
  /** True once a copy of the data directory has run, since it may not know the members' log. */
  allowsSnapshots = false;
  readonly #world: World;
  readonly #written = new Set<number>();
  readonly #entries = [new Map<number, Entry>(), new Map<number, Entry>()] as const;
  /** The terms in which a real member has led each cluster. */
  readonly #realTerms = [new Set<number>(), new Set<number>()] as const;

  constructor(world: World) {
    this.#world = world;
  }

  /** A leader renews leases without asking its followers, so one that is cut off counts too. */
  elected({ name, cluster, term }: ModelMember): void {
    const rival = this.#otherThan(cluster).members.find(({ leading }) => leading !== undefined);
    if (rival !== undefined)
      throw new Error(`both clusters have a real leader: ${name} and ${rival.name}`);
    const terms = this.#realTerms[cluster.side];
    if (terms.has(term)) throw new Error(`${name} is the second leader in term ${term}`);
    terms.add(term);
  }

  /** A real leader may commit only while the other cluster's log ends with etcd-syncer's entries. */
  committedBy({ name, cluster }: ModelMember): void {
    const { members, side } = this.#otherThan(cluster);
    const led = members.filter(({ log }) => !this.#realTerms[side].has(log.last.term));
    if (led.length <= members.length / 2)
      throw new Error(`two writable clusters: ${name} commits, and the other is not fenced`);
  }

  appliedEntry({ name, cluster }: ModelMember, entry: Entry): void {
    const entries = this.#entries[cluster.side];
    const known = entries.get(entry.index) ?? entry;
    if (known.term !== entry.term || Buffer.compare(known.data, entry.data) !== 0)
      throw new Error(`a committed entry was replaced: ${name} applied another at ${entry.index}`);
    entries.set(entry.index, entry);
  }

  /** A member acknowledges a write when it applies it, so any applied write may be acknowledged. */
  appliedWrite({ name }: ModelMember, position: number, write: number): void {
    const known = this.history[position];
    if (known === write) return;
    if (known !== undefined)
      throw new Error(`a write was lost: ${name} applied ${write} instead of ${known}`);
    if (this.#written.has(write)) throw new Error(`${name} applied write ${write} twice`);
    this.#written.add(write);
    this.history.push(write);
  }

  isWritten(write: number): boolean {
    return this.#written.has(write);
  }

  snapshotNeeded(sender: string): void {
    if (!this.allowsSnapshots) throw new Error(`${sender} has to send a snapshot`);
  }

  #otherThan({ side }: Cluster): Cluster {
    return this.#world.cluster(side + 1);
  }
}
