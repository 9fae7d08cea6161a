import { EMPTY_BYTES } from '../../../src/base/model/bytes.ts';
import type { Member } from '../../../src/base/model/changes.ts';
import { message as raftMessage } from '../../../src/etcd/wire/raft-message.ts';
import { type Entry, EntryType, type Message, MessageType } from '../../../src/etcd/wire/types.ts';
import {
  type AdoptionView,
  encodeAddition,
  isAdopted,
  isReleased,
  type MembershipStep,
  neutralMembers,
  neutralResponse,
  nextMembershipStep,
} from '../../../src/replica/core/adoption.ts';
import { encodeRemoval } from '../../../src/replica/core/leadership-transfer.ts';
import type { Plan } from './directory.ts';
import type { ModelMember } from './member.ts';
import { Port } from './port.ts';
import type { ModelProcess } from './process.ts';
import { type Cluster, virtualUrl } from './world.ts';

const POLL_MS = 25;
const REPROPOSE_MS = 100;

export function virtualMembers({ sourceVirtual }: Plan): readonly Member[] {
  return sourceVirtual.map((id, i) => memberOf(id, virtualUrl(i), false));
}

export function learnerMember(id: bigint): Member {
  return memberOf(id, 'http://learner', true);
}

function memberOf(id: bigint, url: string, isLearner: boolean): Member {
  return { id, name: '', peerUrls: [url], clientUrls: [], isLearner };
}

/** Drives the real adoption.ts, as `Adopter` does. */
export class ModelAdopter {
  isSilent = false;
  readonly #process: ModelProcess;
  readonly #cluster: Cluster;
  /** In the order of addition. */
  readonly #virtual: readonly Member[];
  readonly #termLimit: number;
  #ports: Port[] | undefined;
  #hasOtherMembers = false;
  #proposals = 0;

  constructor(process: ModelProcess, cluster: Cluster, plan: Plan) {
    this.#process = process;
    this.#cluster = cluster;
    this.#virtual = virtualMembers(plan).toReversed();
    this.#termLimit = plan.termLimit;
  }

  /** Returns false if the goal was not reached. */
  async reach(goal: 'adopt' | 'release', timeoutMs?: number, signal?: AbortSignal) {
    const { network } = this.#process.world;
    this.#ports ??= neutralMembers(this.#virtual).map(({ id }) => this.#playNeutral(id));
    const views = new Map<ModelMember, AdoptionView>();
    const total = this.#virtual.length;
    const hasReached = (): boolean =>
      (goal === 'adopt' ? isAdopted : isReleased)(total, [...views.values()]);
    let proposed = { step: '', atMs: 0 };
    let isPolling = true;
    const poll = (): void => {
      for (const member of this.#cluster.members) this.#readView(member, views);
      const step = nextMembershipStep(goal, total, [...views.values()]);
      const next = { step: `${step?.action} ${step?.position}`, atMs: network.now };
      const isDue = next.step !== proposed.step || next.atMs - proposed.atMs >= REPROPOSE_MS;
      if (step === undefined || !isDue) return;
      proposed = next;
      this.#proposeStep(step, [...views.keys()]);
    };
    network.every(POLL_MS, this.#process, () => isPolling, poll);
    try {
      const isOver = (): boolean => hasReached() || (goal === 'adopt' && this.#hasOtherMembers);
      await this.#process.until(isOver, timeoutMs, signal);
      return hasReached();
    } finally {
      isPolling = false;
    }
  }

  propose(member: ModelMember, entries: readonly Entry[]): void {
    const { id } = member;
    const proposal = raftMessage({ type: MessageType.Prop, from: id, to: id, entries });
    this.#process.world.send(this.#process, member, proposal);
  }

  proposeNoOp(): void {
    const entry = { type: EntryType.Normal, term: 0, index: 0, data: EMPTY_BYTES };
    for (const member of this.#cluster.members) this.propose(member, [entry]);
  }

  stop(): void {
    for (const port of this.#ports ?? []) port.close();
  }

  #playNeutral(id: bigint): Port {
    const onMessage = (message: Message): void => {
      const response = this.isSilent ? undefined : neutralResponse(message, this.#termLimit);
      if (response !== undefined) port.send(response);
    };
    const address = { cluster: this.#cluster, id, isDialing: true };
    const port = new Port(this.#process.world, this.#process, address, { onMessage });
    return port;
  }

  #proposeStep({ action, position }: MembershipStep, responding: readonly ModelMember[]): void {
    const via = responding[this.#proposals++ % responding.length];
    const member = this.#virtual[position];
    if (via === undefined || member === undefined) return;
    const id = this.#process.world.newId();
    const data = action === 'add' ? encodeAddition(member, id) : encodeRemoval(member.id, id);
    this.propose(via, [{ type: EntryType.ConfChange, term: 0, index: 0, data }]);
  }

  /** The two parts of a view are separate requests, and the member may move on in between. */
  #readView(member: ModelMember, views: Map<ModelMember, AdoptionView>): void {
    const { network } = this.#process.world;
    if (!network.canReach(this.#process, member)) {
      views.delete(member);
      return;
    }
    const isReleasing = member.membership.removed.includes(this.#virtual.at(-1)?.id ?? 0n);
    network.after(2 * member.latencyMs, member, () => {
      const { voters } = member.membership;
      const listed = this.#virtual.filter(({ id }) => voters.includes(id)).length;
      if (voters.length !== this.#cluster.members.length + listed) this.#hasOtherMembers = true;
      views.set(member, { isReleasing, listed });
    });
  }
}
