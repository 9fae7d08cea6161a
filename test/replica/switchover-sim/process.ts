import { encodeAddition } from '../../../src/etcd/wire/conf-change.ts';
import { EntryType } from '../../../src/etcd/wire/types.ts';
import { termLimitAfter } from '../../../src/replica/core/claim.ts';
import { Switchover, type SwitchoverProgress } from '../../../src/replica/core/switchover.ts';
import { learnerMember } from './adopter.ts';
import type { Directory, Plan } from './directory.ts';
import { Host } from './network.ts';
import { ModelSession } from './session.ts';
import { ModelSteps, StepFailure } from './steps.ts';
import type { World } from './world.ts';

const JOIN_RETRY_MS = 100;

/** One run of etcd-syncer. It stands for `SwitchoverCoordinator` and `Replication`. */
export class ModelProcess extends Host {
  readonly world: World;
  readonly directory: Directory;
  /** The replication in the stored direction. */
  session: ModelSession | undefined;
  switchover: Switchover | undefined;
  /** Decides whether the process dies at a point such as "before claiming". */
  crashesAt: (point: string) => boolean = () => false;
  #joins = 0;

  constructor(world: World, name: string, directory: Directory) {
    super(name, world.dice);
    this.world = world;
    this.directory = directory;
  }

  start(): void {
    const { count, pending, current, next } = this.directory;
    for (const direction of [current, next]) if (direction) direction.log = direction.log.copy();
    this.world.note(
      'start',
      this,
      `after ${count} switchovers, ${pending?.progress.step ?? 'idle'}`,
    );
    if (pending === undefined) this.replicate();
    else this.#run(pending.plan, pending.progress);
  }

  crash(event: string): void {
    if (!this.isUp) return;
    this.isUp = false;
    this.world.note(event, this);
  }

  until(isDone: () => boolean, timeoutMs?: number, signal?: AbortSignal): Promise<boolean> {
    return this.world.network.until(this, isDone, timeoutMs, signal);
  }

  /** Changes the data directory atomically. The process may die just before or after that. */
  write(what: string, change: () => void, onWritten: () => void): void {
    const { network, dice } = this.world;
    network.after(1 + dice.roll(8), this, () => {
      if (this.crashesAt(`before ${what}`)) return this.crash(`crash before ${what}`);
      change();
      this.world.note(`wrote ${what}`, this);
      if (this.crashesAt(`after ${what}`)) return this.crash(`crash after ${what}`);
      onWritten();
    });
  }

  /** Discovers the standby's virtual members, joins the source, and starts a new session. */
  replicate(): void {
    this.session?.stop();
    this.session = undefined;
    const join = ++this.#joins;
    const isJoining = (): boolean => this.#joins === join && this.session === undefined;
    this.world.network.every(JOIN_RETRY_MS, this, isJoining, () => this.#join());
  }

  /** Starts a switchover, unless `planSwitchover` would find a blocker. */
  begin(): void {
    const { world, session, directory } = this;
    const learner = session?.learner;
    if (this.switchover !== undefined || session === undefined || !learner?.confirmedLeader) return;
    const source = world.cluster(directory.count).members;
    const standby = world.cluster(directory.count + 1).members;
    const { virtual: standbyVirtual } = session.options;
    const isReady =
      world.members.every(member => world.network.canReach(this, member)) &&
      source.every(({ membership }) => membership.voters.length === source.length) &&
      standby.every(({ id }) => session.leader.isFollowing(id));
    if (!isReady) return;
    this.#run({
      sourceVirtual: Array.from({ length: source.length + 1 }, () => world.newId()),
      standbyVirtual,
      sourceLearner: learner.id,
      standbyLearner: world.newId(),
      termLimit: termLimitAfter(learner.term),
    });
  }

  #run(plan: Plan, interrupted?: SwitchoverProgress): void {
    const switchover = new Switchover(new ModelSteps(this, plan), interrupted);
    const fail = (error: unknown): void =>
      this.world.network.after(1, undefined, () => {
        throw error;
      });
    this.switchover = switchover;
    this.world.network.yieldToPromises();
    switchover.run().then(() => {
      this.switchover = undefined;
      const { failure } = switchover;
      if (failure !== undefined && !(failure instanceof StepFailure)) fail(failure);
    }, fail);
  }

  #join(): void {
    const { world } = this;
    const { count, current: direction } = this.directory;
    const source = world.dice.pick(world.cluster(count).members);
    const { members } = world.cluster(count + 1);
    const standby = world.dice.pick(members);
    if (![source, standby].every(member => world.network.canReach(this, member))) return;
    const virtual = standby.membership.voters.slice(members.length).sort((a, b) => Number(a - b));
    if (virtual.length <= members.length) return;
    const [learner] = source.membership.learners;
    if (learner !== undefined) {
      this.session = new ModelSession(this, { count, direction, virtual });
      this.session.follow(learner);
    } else if (source.leading !== undefined) {
      const data = encodeAddition(learnerMember(world.newId()), world.newId());
      source.propose([{ type: EntryType.ConfChange, term: 0, index: 0, data }]);
    }
  }
}
