import type { Position } from '../../../src/base/model/position.ts';
import { EntryType, MessageType } from '../../../src/etcd/wire/types.ts';
import { Dice } from '../../oracle/dice.ts';
import { encodeWrite } from './applied-state.ts';
import { Invariants } from './invariants.ts';
import { ModelMember } from './member.ts';
import type { ModelMessage } from './message.ts';
import { type Host, Network } from './network.ts';
import type { Port } from './port.ts';

export interface Cluster {
  readonly name: string;
  /** 0 for the first source, and 1 for the first standby. */
  readonly side: 0 | 1;
  readonly hasPreVote: boolean;
  /** The real members. */
  readonly members: ModelMember[];
}

/** The two clusters, their clients and the network. */
export class World {
  readonly dice: Dice;
  readonly network: Network;
  readonly invariants = new Invariants(this);
  /** How often each event has occurred. */
  readonly counts = new Map<string, number>();
  /** The real members of both clusters. */
  readonly members: ModelMember[] = [];
  readonly trace: string[] = [];
  /** Called after each event, so that a schedule can aim its faults at them. */
  onEvent: (event: string, host: Host) => void = () => undefined;
  readonly #clusters: readonly [Cluster, Cluster];
  #lastId = 100n;
  #lastWrite = 0;

  constructor(seed: number) {
    this.dice = new Dice(seed);
    this.network = new Network(this.dice);
    const hasPreVote = (): boolean => this.dice.chance(0.6);
    this.#clusters = [
      { name: 'A', side: 0, hasPreVote: hasPreVote(), members: [] },
      { name: 'B', side: 1, hasPreVote: hasPreVote(), members: [] },
    ];
  }

  /** Returns the cluster that is the source after `count` switchovers. */
  cluster(count: number): Cluster {
    return this.#clusters[count % 2 === 0 ? 0 : 1];
  }

  /** Starts a cluster's real members from a snapshot at `base`. */
  populate(cluster: Cluster, size: number, base: Position, virtual: bigint[], learners: bigint[]) {
    const real = Array.from({ length: size }, (_, i) => BigInt(i + 1));
    const urls = new Map(virtual.map((id, i) => [id, virtualUrl(i)]));
    const membership = { voters: [...real, ...virtual], learners, removed: [], urls };
    for (const id of real)
      cluster.members.push(new ModelMember(this, cluster, id, base, { membership, writes: 0 }));
    this.members.push(...cluster.members);
    for (const member of cluster.members) member.start();
  }

  newId(): bigint {
    this.#lastId += 1n;
    return this.#lastId;
  }

  /** Submits a client's write, and returns its ID. */
  write(member: ModelMember): number {
    this.#lastWrite += 1;
    const data = encodeWrite(this.#lastWrite);
    if (member.isUp) member.propose([{ type: EntryType.Normal, term: 0, index: 0, data }]);
    return this.#lastWrite;
  }

  send(from: Host, to: ModelMember | Port, message: ModelMessage): void {
    // etcd itself would apply a duplicated write twice. Its transport never repeats one.
    const isWrite =
      message.type === MessageType.Prop &&
      message.entries.some(({ type }) => type === EntryType.Normal);
    this.network.transmit(from, 'host' in to ? to.host : to, !isWrite, () => to.receive(message));
  }

  elected(member: ModelMember): void {
    this.note('member elected', member, `in term ${member.term}`);
    this.invariants.elected(member);
  }

  count(event: string): void {
    this.counts.set(event, (this.counts.get(event) ?? 0) + 1);
  }

  note(event: string, host: Host, detail = ''): void {
    this.count(event);
    this.trace.push(`${this.network.now} ms ${host.name}: ${event} ${detail}`);
    this.onEvent(event, host);
  }
}

/** Every plan gives its virtual members the same URLs, as the configuration file does. */
export function virtualUrl(position: number): string {
  return `http://virtual-${position}`;
}
