import { EMPTY_BYTES } from '../../../src/base/model/bytes.ts';
import { message as raftMessage } from '../../../src/etcd/wire/raft-message.ts';
import { type Entry, EntryType, type Message, MessageType } from '../../../src/etcd/wire/types.ts';
import { Leader } from '../../../src/replica/core/leader.ts';
import {
  encodeRemoval,
  LeadershipTransfer,
} from '../../../src/replica/core/leadership-transfer.ts';
import { leadershipOf } from '../../../src/replica/core/terms.ts';
import type { Claim, LeaderEvent, LeaderReady } from '../../../src/replica/core/types.ts';
import { decodeWrite } from './applied-state.ts';
import type { Direction } from './directory.ts';
import { ModelLearner } from './learner.ts';
import { ELECTION_TIMEOUT_MS } from './member.ts';
import { Port, type PortHandlers } from './port.ts';
import type { ModelProcess } from './process.ts';
import { type Cluster, virtualUrl } from './world.ts';

const TICK_MS = 50;
const STRAGGLER_MS = 3_000;

export interface SessionOptions {
  /** The number of switchovers before this direction. */
  readonly count: number;
  readonly direction: Direction;
  /** The standby's virtual members. The first one leads. */
  readonly virtual: readonly bigint[];
  readonly handover?: { readonly claim: Claim; readonly port: Port };
}

/** Drives the real `Leader` and `LeadershipTransfer`, as `ReplicaSession` and `StandbyNode` do. */
export class ModelSession {
  readonly leader: Leader;
  readonly options: SessionOptions;
  readonly port: Port;
  readonly handlers: PortHandlers = {
    onMessage: message => this.#receive(message),
    onConnected: member => this.#handleReady(this.leader.connected(member)),
    onDisconnected: member => this.leader.disconnected(member),
    onRemoved: () => {
      if (this.leader.hasEndedReplication) this.#isRemoved = true;
      else if (this.options.handover && this.learner === undefined) this.isClaimRefused = true;
      else this.#process.crash('exit with STANDBY_REMOVED');
    },
  };
  learner: ModelLearner | undefined;
  isClaimRefused = false;
  readonly #process: ModelProcess;
  readonly #standby: Cluster;
  readonly #id: bigint;
  #transfer: LeadershipTransfer | undefined;
  #isHolding = false;
  /** Client writes that are held, or that wait for the source to have a leader. */
  readonly #writes: Entry[] = [];
  #isRemoved = false;
  #isRunning = true;

  constructor(process: ModelProcess, options: SessionOptions) {
    const { world } = process;
    const { count, direction, virtual, handover } = options;
    const [id = 0n] = virtual;
    this.options = options;
    this.#process = process;
    this.#id = id;
    this.#standby = world.cluster(count + 1);
    this.leader = new Leader({
      id,
      members: this.#standby.members.map(member => member.id),
      record: direction.record,
      claim: handover?.claim,
      random: () => world.dice.roll(2 ** 20) / 2 ** 20,
    });
    this.port =
      handover?.port ?? new Port(world, process, { cluster: this.#standby, id }, this.handlers);
    this.committed(direction.log.commit);
    const tick = (): void => this.#tick();
    world.network.every(TICK_MS, process, () => this.#isRunning, tick);
  }

  follow(learnerId: bigint): void {
    const { count, direction } = this.options;
    const source = this.#process.world.cluster(count);
    const onCommitted = (index: number): void => this.committed(index);
    this.learner = new ModelLearner(this.#process, source, learnerId, direction, onCommitted);
  }

  leaveSource(): void {
    this.learner?.port.close();
    this.learner = undefined;
  }

  stop(): void {
    this.#isRunning = false;
    this.leaveSource();
    this.port.close();
  }

  committed(index: number): void {
    this.#handleReady(this.leader.committed(index));
  }

  holdWrites(isHolding: boolean): void {
    this.#isHolding = isHolding;
    this.#forwardWrites();
  }

  /** `LeaderSteps.end` and `LeaderSteps.transferLeadership`, up to the last removal. */
  async promote(addition: () => Uint8Array): Promise<void> {
    const { leader } = this;
    const process = this.#process;
    if (!leader.hasEndedReplication) this.#handleReady(leader.endReplication());
    await process.until(() => leader.hasEndedReplication);
    let proposedIn: number | undefined;
    while (!this.#isTransferring) {
      await this.#waitUntilCaughtUp();
      if (!leader.isLeading) continue;
      if (proposedIn === leadershipOf(leader.term)) break;
      proposedIn = leadershipOf(leader.term);
      const others = this.options.virtual.slice(1);
      const removals = others.map(id => encodeRemoval(id, process.world.newId()));
      this.#handleReady(leader.removeVirtualMembers([addition(), ...removals]));
    }
    this.#startTransfer(leader.members.find(({ match }) => match === leader.lastIndex)?.id);
    await process.until(() => this.#isRemoved);
  }

  get #isTransferring(): boolean {
    return this.#transfer !== undefined || this.#isRemoved;
  }

  async #waitUntilCaughtUp(): Promise<void> {
    const { network } = this.#process.world;
    let sinceMs = network.now;
    await this.#process.until(() => {
      if (!this.leader.isMajorityCaughtUp) sinceMs = network.now;
      const hasWaited = network.now - sinceMs >= STRAGGLER_MS;
      return this.#isTransferring || this.leader.areAllCaughtUp || hasWaited;
    });
  }

  #startTransfer(successor: bigint | undefined): void {
    if (this.#isTransferring) return;
    const { world } = this.#process;
    this.#transfer = new LeadershipTransfer({
      id: this.#id,
      others: this.options.virtual.slice(1),
      end: this.leader.lastPosition,
      term: this.leader.isLeading ? this.leader.term : 0,
      successor,
      requestId: () => world.newId(),
    });
    this.#transfer.hold(this.#writes.splice(0));
    world.note('transferring leadership', this.#process);
    this.#tick();
  }

  #receive(message: Message): void {
    if (this.#transfer === undefined) this.#handleReady(this.leader.step(message));
    else this.#send(this.#transfer.step(message, this.#process.world.network.now));
    if (!this.leader.isLeading && this.#transfer === undefined) this.#tick();
  }

  #tick(): void {
    const { now } = this.#process.world.network;
    if (this.#transfer !== undefined) {
      this.#send(this.#transfer.tick(now));
      return;
    }
    const { leader, learner } = this;
    const source = leader.needsSourceCommit ? learner?.confirmedLeader : undefined;
    if (source !== undefined) leader.setSourceCommit(source.log.commit);
    const isSourceLost = (learner?.silentMs ?? 0) > 5 * ELECTION_TIMEOUT_MS;
    this.#handleReady(leader.tick(now, isSourceLost));
    this.#forwardWrites();
    if (leader.isLeading && !leader.hasEndedReplication) this.#supplySnapshots();
  }

  #send(messages: readonly Message[]): void {
    for (const message of messages) this.port.send(message);
  }

  #handleReady({ record, messages, events }: LeaderReady): void {
    if (!(this.#isRunning && this.#process.isUp)) return;
    if (record !== undefined) {
      const write = (): void => {
        if (this.#isRunning) this.options.direction.record = record;
      };
      this.#process.write("the leader's record", write, () => {
        if (!this.leader.isLeading) this.#process.world.note('campaigning', this.#process);
        this.#handleReady(this.leader.recorded());
        if (!this.leader.isLeading) this.#tick();
      });
    }
    this.#send(messages);
    for (const event of events) this.#handleEvent(event);
    if (this.leader.isLeading) for (const { id } of this.#standby.members) this.#sendEntries(id);
  }

  #handleEvent(event: LeaderEvent): void {
    if (event.kind === 'proposal') {
      // `validateMemberChange` refuses to add a learner, and to add or remove a virtual member.
      this.#writes.push(...event.entries.filter(({ type }) => type === EntryType.Normal));
      this.#forwardWrites();
      return;
    }
    const detail = `at ${this.#standby.name} in term ${this.leader.term}`;
    this.#process.world.note(event.kind, this.#process, detail);
    if (event.kind === 'claim-refused') this.isClaimRefused = true;
    if (
      event.kind === 'given-away' ||
      (event.kind === 'led-elsewhere' && this.leader.hasEndedReplication)
    )
      this.#startTransfer(undefined);
  }

  #forwardWrites(): void {
    if (this.#isHolding) return;
    for (const entry of this.#writes.splice(0))
      if (!this.learner?.propose(entry)) this.#writes.push(entry);
  }

  #sendEntries(id: bigint): void {
    const { log } = this.options.direction;
    for (let batch = this.leader.next(id); batch !== undefined; batch = this.leader.next(id)) {
      const { run, first } = batch;
      if (run.kind === 'source' && run.from <= log.base.index) {
        this.leader.markBehind(id);
        return;
      }
      const data =
        run.kind === 'own'
          ? run.data
          : log
              .slice(run.from - 1, run.from - 1 + run.count)
              .map(entry => (decodeWrite(entry.data) === undefined ? EMPTY_BYTES : entry.data));
      if (data.length === 0) throw new Error('the local log lacks a committed entry');
      const head = this.leader.prepareAppend(id, batch, data.length, data.length);
      const type = run.kind === 'own' ? run.type : EntryType.Normal;
      const entries = data.map((each, i) => ({
        type,
        term: run.term,
        index: first + i,
        data: each,
      }));
      if (head !== undefined) this.port.send({ ...head, entries });
    }
  }

  /** Stands for `SnapshotSupply`, which also needs a ReadIndex from the source. */
  #supplySnapshots(): void {
    const { leader } = this;
    const behind = leader.members.filter(({ state }) => state === 'behind');
    if (behind.length === 0 && !leader.needsBaseSnapshot) return;
    this.#process.world.invariants.snapshotNeeded(this.#process.name);
    const source = this.learner?.confirmedLeader;
    if (source === undefined || source.applied < source.log.commit) return;
    this.#handleReady(leader.startLog(source.applied));
    const { virtual } = this.options;
    const membership = {
      voters: [...this.#standby.members.map(({ id }) => id), ...virtual],
      learners: [],
      removed: [],
      urls: new Map(virtual.map((id, i) => [id, virtualUrl(i)])),
    };
    for (const { id: to } of behind) {
      const position = leader.beginInstall(to, source.applied);
      if (position === undefined) continue;
      this.#process.world.note('snapshot', this.#process, `to ${this.#standby.name}${to}`);
      const head = { type: MessageType.Snap, from: this.#id, to, term: leader.term };
      const message = raftMessage({ ...head, index: position.index, logTerm: position.term });
      this.port.send({ ...message, state: { membership, writes: source.writes } });
      this.#handleReady(leader.finishInstall(to));
    }
  }
}
