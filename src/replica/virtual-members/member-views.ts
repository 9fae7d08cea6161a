import { type SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import type { Member } from '../../base/model/changes.ts';
import {
  type AdoptionPlan,
  type AdoptionView,
  mergeViews,
  quorumOf,
  virtualVoters,
} from '../core/adoption.ts';
import type { PeerPorts } from '../peer/peer-ports.ts';

/** The member list of each real member of a cluster, including members that join it meanwhile. */
export class MemberViews {
  readonly #ports: PeerPorts;
  readonly #plan: AdoptionPlan;
  /** Every real member that has been listed, with its latest URLs. */
  readonly #members: Map<bigint, Member>;
  /** A member is in one of these two, according to its last read. */
  readonly #views = new Map<bigint, AdoptionView>();
  readonly #failures = new Map<bigint, SyncerError>();

  constructor(ports: PeerPorts, plan: AdoptionPlan, real: readonly Member[]) {
    this.#ports = ports;
    this.#plan = plan;
    this.#members = new Map(real.map(member => [member.id, member]));
  }

  /** The real members, without those that any member has removed. */
  get members(): readonly Member[] {
    const { removed } = mergeViews([...this.#views.values()]);
    return [...this.#members.values()].filter(({ id }) => !removed.includes(id));
  }

  get responding(): readonly Member[] {
    return this.members.filter(({ id }) => this.#views.has(id));
  }

  get all(): readonly AdoptionView[] {
    return this.members.flatMap(({ id }) => this.#views.get(id) ?? []);
  }

  get merged(): AdoptionView {
    return mergeViews(this.all);
  }

  /** True if another cluster, such as a restored backup, has the addresses of most members. */
  get isReplaced(): boolean {
    const { members } = this;
    const replaced = members.filter(
      ({ id }) => this.#failures.get(id)?.code === 'PEER_CLUSTER_MISMATCH',
    );
    return replaced.length >= quorumOf(members.length);
  }

  /** Describes how far each real member is, for an operator. */
  get summary(): string {
    const describe = ({ id, name }: Member): string => {
      const view = this.#views.get(id);
      if (view === undefined) return `${name} has not responded`;
      const { length: listed } = virtualVoters(this.#plan, view);
      return `${name} lists ${listed} of ${this.#plan.virtual.length} virtual members`;
    };
    return this.members.map(describe).join(', ');
  }

  /** Reads a member's view again. If that fails, the member has no view until the next read. */
  async read(member: Member): Promise<AdoptionView> {
    try {
      const view = await this.#fetch(member);
      this.#views.set(member.id, view);
      this.#failures.delete(member.id);
      return view;
    } catch (error) {
      this.#views.delete(member.id);
      this.#failures.set(member.id, toSyncerError(error));
      throw error;
    }
  }

  /** Asks only about IDs that the member did not list last time, because it logs each question. */
  async #fetch(member: Member): Promise<AdoptionView> {
    const last = this.#views.get(member.id) ?? { removed: [], voters: await this.#voters(member) };
    const unknown = [...this.#plan.virtual, ...this.#members.keys()].filter(
      id => !(last.voters.includes(id) || last.removed.includes(id)),
    );
    const answers = await Promise.all(unknown.map(id => this.#ports.hasRemoved(member, id)));
    const removed = [...last.removed, ...unknown.filter((_, i) => answers[i])];
    return { removed, voters: await this.#voters(member) };
  }

  async #voters(member: Member): Promise<readonly bigint[]> {
    const voters = (await this.#ports.listAt(member)).filter(({ isLearner }) => !isLearner);
    for (const voter of voters)
      if (!this.#plan.virtual.includes(voter.id)) this.#members.set(voter.id, voter);
    return voters.map(({ id }) => id);
  }
}
