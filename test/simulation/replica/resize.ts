import type { Member } from '../../../src/base/model/changes.ts';
import { encodeAddition } from '../../../src/etcd/wire/conf-change.ts';
import { EntryType } from '../../../src/etcd/wire/types.ts';
import { newMemberId } from '../../../src/learner/membership/source-members.ts';
import { encodeRemoval } from '../../../src/replica/core/leadership-transfer.ts';
import { encodeLearnerPromotion } from '../../../src/replica/core/member-change.ts';
import { request } from '../edge/http.ts';
import { EMPTY_STATE } from '../etcd/applied-state.ts';
import { ModelMember, peerUrlOf } from '../etcd/member.ts';
import { MemberStorage } from '../etcd/member-storage.ts';
import { Host } from '../machine/host.ts';
import type { Cluster, World } from './world.ts';

const MAX_SIZE = 5;
const RETRY_MS = 1_000;
const TIMEOUT_MS = 90_000;

/** Changes a cluster's members as an operator does, who repeats each command until it has worked. */
export class Resizer {
  readonly #world: World;
  readonly #cluster: Cluster;

  constructor(world: World, cluster: Cluster) {
    this.#world = world;
    this.#cluster = cluster;
    world.invariants.allowsSnapshots = true;
    world.isResized = true;
  }

  async resize(size = 1 + this.#world.dice.roll(MAX_SIZE)): Promise<void> {
    const { members } = this.#cluster;
    while (members.length !== size) await (members.length < size ? this.grow() : this.shrink());
  }

  /** Adds or removes one member. */
  step(): Promise<void> {
    const { length } = this.#cluster.members;
    const grows = length === 1 || (length < MAX_SIZE && this.#world.dice.chance(0.5));
    return grows ? this.grow() : this.shrink();
  }

  /** The source has no room for a learner. */
  async grow(asLearner = this.#isStandby && this.#world.dice.chance(0.5)): Promise<void> {
    const world = this.#world;
    const name = this.#newName();
    const added = unstartedMember(name, asLearner);
    const { id } = added;
    const machine = new Host(world.network, name);
    const via = await this.#add(added);
    await world.sleep(world.dice.roll(world.dice.pick([10, 2_000])));
    // Most of the model's logs lack the first members' additions, so a real leader could not send them.
    const [base, state] = this.#isStandby
      ? [
          { index: 0, term: 0 },
          { ...EMPTY_STATE, membership: via.membership },
        ]
      : [via.position, via.state];
    removeFrom(world.network.hosts, machine);
    const member = new ModelMember(this.#cluster, name, new MemberStorage(id, base, state));
    for (const list of [this.#cluster.members, world.members]) list.push(member);
    member.start();
    // A promotion removes a second member that has not finished starting.
    await this.#repeat(`start ${name}`, () => member.requests.hasPublished || this.#isRemoved(id));
    if (this.#isRemoved(id)) return this.#retire(member);
    const isVoter = (): boolean => member.membership.voters.includes(id);
    await this.#repeat(`promote ${name}`, isVoter, at => promoteLearner(at, id));
    world.note(asLearner ? 'learner promoted' : 'member added', member);
  }

  async shrink(chosen?: ModelMember): Promise<void> {
    const world = this.#world;
    const { members } = this.#cluster;
    const member = chosen ?? world.dice.pick(members.filter(({ leading }) => !leading));
    await this.remove(member.id);
    // etcd itself loses its quorum if the last member forgets the other one's removal.
    const knows = (each: ModelMember): boolean =>
      each === member || !each.membership.members.has(member.id);
    if (!this.#isStandby) {
      await this.#repeat('spread a removal', () => members.every(knows));
      for (const each of members) each.sync();
    }
    this.#retire(member);
  }

  /** Adds a member that never starts, and returns its ID. */
  async mistype(): Promise<bigint> {
    const { name } = new Host(this.#world.network, this.#newName());
    const added = unstartedMember(name, false);
    await this.#add(added);
    this.#world.note('member mistyped');
    return added.id;
  }

  async remove(id: bigint): Promise<void> {
    const send = (at: ModelMember): void => propose(at, requestId => encodeRemoval(id, requestId));
    await this.#repeat('remove a member', () => this.#isRemoved(id), send);
  }

  get #isStandby(): boolean {
    return this.#cluster !== this.#world.invariants.primary;
  }

  #newName(): string {
    return `${this.#cluster.name}${MAX_SIZE + this.#world.network.hosts.length}`;
  }

  #isRemoved(id: bigint): boolean {
    return this.#cluster.members.some(({ membership }) => membership.removed.has(id));
  }

  /** Returns what the first member that lists it has applied. */
  async #add(added: Member) {
    const { members } = this.#cluster;
    const knows = ({ membership }: ModelMember): boolean =>
      membership.members.has(added.id) || membership.removed.has(added.id);
    const send = (at: ModelMember): void => {
      // After a switchover, etcd-syncer occupies this cluster's learner slot.
      const isLearner = added.isLearner && this.#isStandby;
      propose(at, id => encodeAddition({ ...added, isLearner }, id));
    };
    await this.#repeat(`add ${added.peerUrls}`, () => members.some(knows), send);
    const { state, membership, appliedPosition } = this.#world.dice.pick(members.filter(knows));
    return { state, membership, position: appliedPosition };
  }

  #retire(member: ModelMember): void {
    this.#cluster.retire(member);
    removeFrom(this.#world.members, member);
    this.#world.note('member removed', member);
  }

  async #repeat(
    what: string,
    isDone: () => boolean,
    send?: (at: ModelMember) => void,
  ): Promise<void> {
    const world = this.#world;
    for (const deadlineMs = world.now + TIMEOUT_MS; !isDone();) {
      if (world.now >= deadlineMs) throw new Error(`could not ${what}`);
      const at = world.dice.pick(this.#cluster.members);
      if (send !== undefined && at.requests.hasPublished) {
        world.note('change requested', at, what);
        at.after(0, () => send(at));
      }
      await world.until(isDone, RETRY_MS, 10);
    }
  }
}

/** Gives both clusters a random size, at the same time. */
export async function resizeBoth(world: World): Promise<void> {
  await Promise.all(world.clusters.map(cluster => new Resizer(world, cluster).resize()));
}

/** Begins a promotion while the standby is changing, or lists a member that never starts. */
export async function promoteWhileResizing(
  world: World,
  promote: () => Promise<void>,
): Promise<void> {
  const { dice, invariants } = world;
  const standby = world.otherThan(invariants.primary);
  const resizer = new Resizer(world, standby);
  if (standby.members.length < MAX_SIZE && dice.chance(0.3)) {
    const id = await resizer.mistype();
    await promote();
    await world.until(() => invariants.primary === standby, 10_000);
    return await resizer.remove(id);
  }
  const delay = (): Promise<void> => world.sleep(dice.roll(dice.pick([1, 60, 500])));
  await Promise.all([delay().then(() => resizer.step()), delay().then(promote)]);
}

function unstartedMember(host: string, isLearner: boolean): Member {
  const peerUrls = [peerUrlOf(host)];
  return { id: newMemberId(), name: '', peerUrls, clientUrls: [], isLearner };
}

function propose({ requests }: ModelMember, encode: (id: bigint) => Uint8Array): void {
  void requests.submit(EntryType.ConfChange, encode);
}

/** EtcdServer.PromoteMember. The caller sees the outcome in the member list. */
function promoteLearner(at: ModelMember, id: bigint): void {
  const leader = at.membership.members.get(at.leader);
  if (at.leading) propose(at, requestId => encodeLearnerPromotion(id, requestId));
  else if (leader?.clientUrls.length === 0)
    request(`${leader.peerUrls}/members/promote/${id}`, { method: 'POST', headers: {} })
      .on('error', () => undefined)
      .end();
}

function removeFrom<T>(list: T[], item: T): void {
  list.splice(list.indexOf(item), 1);
}
