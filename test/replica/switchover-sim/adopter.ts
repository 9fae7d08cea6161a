import { EMPTY_BYTES } from '../../../src/base/model/bytes.ts';
import type { Member } from '../../../src/base/model/changes.ts';
import { encodeAddition } from '../../../src/etcd/wire/conf-change.ts';
import { message as raftMessage } from '../../../src/etcd/wire/raft-message.ts';
import { type Entry, EntryType, type Message, MessageType } from '../../../src/etcd/wire/types.ts';
import {
  type AdoptionPlan,
  type AdoptionView,
  isAdoptable,
  isAdopted,
  isReleased,
  type MembershipStep,
  mergeViews,
  neutralMembers,
  neutralResponse,
  nextMembershipStep,
  quorumOf,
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
  readonly #plan: AdoptionPlan;
  #proposals = 0;

  constructor(process: ModelProcess, cluster: Cluster, plan: Plan) {
    this.#process = process;
    this.#cluster = cluster;
    this.#virtual = virtualMembers(plan).toReversed();
    this.#termLimit = plan.termLimit;
    this.#plan = {
      real: cluster.members.map(({ id }) => id),
      virtual: plan.sourceVirtual.toReversed(),
    };
  }

  /** Returns false if the goal was not reached. */
  async reach(goal: 'adopt' | 'release', timeoutMs?: number, signal?: AbortSignal) {
    const { network } = this.#process.world;
    const plan = this.#plan;
    const adopted = { removed: [], voters: [...plan.real, ...plan.virtual] };
    this.#ports ??= neutralMembers(plan, adopted).map(id => this.#playNeutral(id));
    const views = new Map<ModelMember, AdoptionView>();
    const hasReached = (all = [...views.values()]): boolean =>
      goal === 'adopt'
        ? isAdopted(plan, all)
        : all.length >= quorumOf(plan.real.length) && all.every(view => isReleased(plan, view));
    const hasFailed = (): boolean =>
      goal === 'adopt' && ![...views.values()].every(view => isAdoptable(plan, view));
    let proposed = { step: '', atMs: 0 };
    let isPolling = true;
    const poll = (): void => {
      for (const member of this.#cluster.members) this.#readView(member, views);
      const step = nextMembershipStep(goal, plan, mergeViews([...views.values()]));
      const next = { step: `${step?.action} ${step?.id}`, atMs: network.now };
      const isDue = next.step !== proposed.step || next.atMs - proposed.atMs >= REPROPOSE_MS;
      if (step === undefined || !isDue) return;
      proposed = next;
      this.#proposeStep(step, [...views.keys()]);
    };
    network.every(POLL_MS, this.#process, () => isPolling, poll);
    try {
      const isOver = (): boolean => hasReached() || hasFailed();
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

  #proposeStep(step: MembershipStep, responding: readonly ModelMember[]): void {
    const via = responding[this.#proposals++ % responding.length];
    const member = this.#virtual.find(({ id }) => id === step.id);
    if (via === undefined || member === undefined) return;
    const id = this.#process.world.newId();
    const data = step.action === 'add' ? encodeAddition(member, id) : encodeRemoval(member.id, id);
    this.propose(via, [{ type: EntryType.ConfChange, term: 0, index: 0, data }]);
  }

  /** The two parts of a view are separate requests, and the member may move on in between. */
  #readView(member: ModelMember, views: Map<ModelMember, AdoptionView>): void {
    const { network } = this.#process.world;
    if (!network.canReach(this.#process, member)) {
      views.delete(member);
      return;
    }
    const { removed } = member.membership;
    network.after(2 * member.latencyMs, member, () => {
      views.set(member, { removed, voters: member.membership.voters });
    });
  }
}
