import type { Position } from '../../../src/base/model/position.ts';
import { encodeAddition } from '../../../src/etcd/wire/conf-change.ts';
import { isForeignChange } from '../../../src/replica/core/adoption.ts';
import { claimOf, claimRecord } from '../../../src/replica/core/claim.ts';
import type {
  Cut,
  SwitchoverOutcome,
  SwitchoverProgress,
  SwitchoverSteps,
} from '../../../src/replica/core/switchover.ts';
import { learnerMember, ModelAdopter, virtualMembers } from './adopter.ts';
import type { Plan } from './directory.ts';
import { ModelFencer } from './fencer.ts';
import { ELECTION_TIMEOUT_MS } from './member.ts';
import type { ModelProcess } from './process.ts';
import { RaftLog } from './raft-log.ts';
import { ModelSession } from './session.ts';
import type { Cluster } from './world.ts';

const ADOPT_TIMEOUT_MS = 15_000;
const FENCE_TIMEOUT_MS = 2_000;
const DRAIN_TIMEOUT_MS = 3_000;

/** The expected failure of a step. Any other error fails the schedule. */
export class StepFailure extends Error {}

/** Mirrors `ClusterSteps` in src/replica/switchover/steps.ts. Keep the two in step. */
export class ModelSteps implements SwitchoverSteps {
  readonly #process: ModelProcess;
  readonly #plan: Plan;
  readonly #source: Cluster;
  readonly #fencer: ModelFencer;
  #adopter: ModelAdopter;
  #incoming: ModelSession | undefined;
  #checkedIndex = 0;

  constructor(process: ModelProcess, plan: Plan) {
    this.#process = process;
    this.#plan = plan;
    this.#source = process.world.cluster(process.directory.count);
    this.#adopter = new ModelAdopter(process, this.#source, plan);
    this.#fencer = new ModelFencer(process, this.#source, plan.sourceVirtual[0] ?? 0n);
  }

  async record(progress: SwitchoverProgress): Promise<void> {
    await this.#write(progress.step, () => {
      this.#process.directory.pending = { plan: this.#plan, progress };
    });
  }

  async adopt(signal: AbortSignal): Promise<void> {
    this.#checkedIndex = this.#outgoing.options.direction.log.commit;
    if (!(await this.#adopter.reach('adopt', ADOPT_TIMEOUT_MS, signal)))
      throw new StepFailure('the adoption failed');
    const { connected } = this.#fencer.port;
    await this.#require(() => connected.size === this.#source.members.length, signal);
    let index: number | undefined;
    await this.#require(() => {
      index = this.#outgoing.learner?.confirmedLeader?.log.commit;
      return index !== undefined;
    }, signal);
    const last = Math.max(index ?? Infinity, this.#outgoing.options.direction.log.lastIndex);
    this.#adopter.proposeNoOp();
    await this.#require(() => this.#hasCaughtUp(last + 1), signal);
  }

  async fence(signal: AbortSignal): Promise<Position> {
    const { learner, options } = this.#outgoing;
    this.#outgoing.holdWrites(true);
    const { world } = this.#process;
    const { log } = options.direction;
    const deadlineMs = world.network.now + FENCE_TIMEOUT_MS;
    const remainingMs = (): number => Math.max(0, deadlineMs - world.network.now);
    for (;;) {
      this.#adopter.isSilent = true;
      const { leader = 0n, term = 0 } = learner ?? {};
      const view = { leader, term, last: () => log.last };
      const end = await this.#fencer.fence(view, remainingMs(), signal);
      if (end === undefined) throw new StepFailure('the fence failed');
      if (end !== 'too-early') return end;
      world.note('fence repeated', this.#process);
      this.#adopter.isSilent = false;
      this.#fencer.lift();
      await this.#require(() => (log.termAt(log.commit) ?? 0) > term, signal, remainingMs());
    }
  }

  async drain({ index }: Position, signal: AbortSignal): Promise<Position> {
    this.#process.world.note('draining', this.#process, `to ${index}`);
    const entries = this.#outgoing.options.direction.log.slice(this.#checkedIndex, index);
    if (entries.some(entry => isForeignChange(entry, this.#plan.sourceVirtual)))
      throw new StepFailure("the source's members have changed");
    this.#outgoing.committed(index);
    await this.#require(() => this.#hasCaughtUp(index), signal, DRAIN_TIMEOUT_MS);
    const position = this.#outgoing.leader.positionOf(index);
    if (position === undefined) throw new StepFailure('the cut is not in the log map');
    return position;
  }

  async claim(cut: Cut): Promise<boolean> {
    const process = this.#process;
    this.#adopter.stop();
    process.session?.leaveSource();
    const session = await this.#startIncoming(cut);
    const { leader } = session;
    await process.until(() => leader.isMajorityCaughtUp || session.isClaimRefused);
    const isFollowedByAll = (): boolean =>
      leader.members.every(({ state }) => state === 'following');
    await process.until(() => isFollowedByAll() || session.isClaimRefused, 2 * ELECTION_TIMEOUT_MS);
    return !session.isClaimRefused;
  }

  async promote(cut: Cut): Promise<void> {
    const process = this.#process;
    const { count, current: direction } = process.directory;
    const { standbyVirtual: virtual, standbyLearner } = this.#plan;
    if (this.#incoming !== undefined) {
      this.#incoming.leader.endClaim();
      this.#fencer.releaseProposals();
      this.#incoming.follow(standbyLearner);
    }
    process.session ??= new ModelSession(process, { count, direction, virtual });
    process.session.holdWrites(true);
    process.session.committed(cut.source.index);
    const learner = learnerMember(standbyLearner);
    await process.session.promote(() => encodeAddition(learner, process.world.newId()));
  }

  async release(): Promise<void> {
    const process = this.#process;
    if (this.#incoming !== undefined) {
      this.#incoming.stop();
      this.#adopter = new ModelAdopter(process, this.#source, this.#plan);
    }
    if (this.#incoming !== undefined || process.session === undefined) process.replicate();
    this.#adopter.isSilent = false;
    this.#fencer.lift();
    this.#fencer.releaseProposals(({ from, entries }) => {
      const member = this.#source.members.find(({ id }) => id === from);
      if (member !== undefined) this.#adopter.propose(member, entries);
    });
    process.session?.holdWrites(false);
    await this.#adopter.reach('release');
    this.#adopter.stop();
  }

  async finish(outcome: SwitchoverOutcome): Promise<void> {
    const process = this.#process;
    const { directory } = process;
    if (outcome === 'rolled-back') this.#fencer.stop();
    else process.session?.stop();
    await this.#write(outcome, () => {
      if (outcome === 'completed') {
        if (directory.next === undefined) throw new Error('the new direction has no files');
        directory.count += 1;
        directory.current = directory.next;
      }
      directory.pending = undefined;
      directory.next = undefined;
    });
    if (outcome === 'rolled-back') return;
    if (this.#incoming === undefined) process.replicate();
    else process.session = this.#incoming;
  }

  get #outgoing(): ModelSession {
    if (this.#process.session === undefined) throw new StepFailure('replication has stopped');
    return this.#process.session;
  }

  #hasCaughtUp(index: number): boolean {
    const { leader } = this.#outgoing;
    return leader.confirmed >= index && leader.confirmedByAll >= index;
  }

  async #require(isDone: () => boolean, signal: AbortSignal, timeoutMs = ADOPT_TIMEOUT_MS) {
    if (!(await this.#process.until(isDone, timeoutMs, signal))) throw new StepFailure('timed out');
  }

  async #write(what: string, change: () => void): Promise<void> {
    let isWritten = false;
    this.#process.write(what, change, () => {
      isWritten = true;
    });
    await this.#process.until(() => isWritten);
  }

  async #startIncoming(cut: Cut): Promise<ModelSession> {
    const { directory, world } = this.#process;
    const plan = this.#plan;
    const direction = directory.next ?? {
      record: claimRecord(cut, plan.termLimit),
      log: new RaftLog(cut.standby),
    };
    if (directory.next === undefined) {
      await this.#write('the new direction', () => {
        directory.next = direction;
      });
    }
    const claim = claimOf(cut, virtualMembers(plan), plan.sourceLearner, () => world.newId());
    this.#incoming = new ModelSession(this.#process, {
      count: directory.count + 1,
      direction,
      virtual: plan.sourceVirtual,
      handover: { claim, port: this.#fencer.port },
    });
    this.#fencer.attach(this.#incoming.handlers);
    return this.#incoming;
  }
}
