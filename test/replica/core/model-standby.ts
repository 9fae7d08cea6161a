import { YES } from '../../../src/clusters/overwrite/answer.ts';
import { requirePermit } from '../../../src/clusters/overwrite/gate.ts';
import { message } from '../../../src/etcd/wire/raft-message.ts';
import { EntryType, type Message, MessageType } from '../../../src/etcd/wire/types.ts';
import { Leader } from '../../../src/replica/core/leader.ts';
import { Takeover } from '../../../src/replica/core/takeover.ts';
import type { LeaderReady, LeaderRecord } from '../../../src/replica/core/types.ts';
import type { Dice } from '../../oracle/dice.ts';
import { INJECTED_MARK, RaftMember, sourceData } from './raft-member.ts';

/** The ID of the virtual member that acts as leader without --ha. */
const SELF = 100n;

/** A data directory: its current record, and all earlier ones. */
export interface Directory {
  record: LeaderRecord | undefined;
  readonly former: (LeaderRecord | undefined)[];
}

interface Link {
  readonly member: RaftMember;
  toMember: Message[];
  toLeader: Message[];
  isUp: boolean;
}

/** One run of the etcd-syncer process, with its copy of the source's log. */
export class ModelInstance {
  readonly id: bigint;
  leader: Leader;
  /** Under --ha, until the leader is elected. */
  takeover: Takeover | undefined;
  /** Under --ha, false until the takeover is won. The leader does not run before that. */
  isActive: boolean;
  readonly links: ReadonlyMap<bigint, Link>;
  readonly directory: Directory;
  readonly events: string[] = [];
  /** Source entries up to this index have been trimmed from the local log. */
  trimmed: number;
  held = 0;
  #record: LeaderRecord | undefined;
  #nowMs = 0;
  readonly #random: () => number;

  /** @param haId the instance's own virtual member under --ha */
  constructor(
    directory: Directory,
    members: readonly RaftMember[],
    dice: Dice,
    trimmed: number,
    haId?: bigint,
  ) {
    this.id = haId ?? SELF;
    this.directory = directory;
    this.trimmed = trimmed;
    this.links = new Map(
      members.map(member => [member.id, { member, toMember: [], toLeader: [], isUp: false }]),
    );
    this.#random = () => dice.roll(1_000) / 1_000;
    this.isActive = haId === undefined;
    if (!this.isActive) this.takeover = new Takeover(this.#coreOptions);
    this.leader = this.#createLeader();
  }

  tick(nowMs: number, withholdHeartbeats: boolean): void {
    this.#nowMs = nowMs;
    if (this.takeover !== undefined) this.#send(this.takeover.tick(nowMs));
    if (!this.isActive && this.takeover?.isHeld(nowMs)) {
      // The session reads the record that the instance has copied meanwhile.
      this.isActive = true;
      this.leader = this.#createLeader();
      for (const [id, { isUp }] of this.links) if (isUp) this.take(this.leader.connected(id));
      this.hold(this.held);
    }
    if (this.isActive) this.take(this.leader.tick(nowMs, withholdHeartbeats));
  }

  receive(received: Message): void {
    if (this.takeover !== undefined) this.#send(this.takeover.step(received, this.#nowMs));
    if (this.isActive) this.take(this.leader.step(received));
    if (this.leader.isLeading) this.takeover = undefined;
  }

  get isRecording(): boolean {
    return this.#record !== undefined;
  }

  take({ record, messages, events }: LeaderReady): void {
    if (record !== undefined) this.#record = record;
    this.#send(messages);
    for (const event of events) {
      this.events.push(event.kind);
      if (event.kind === 'read-index') {
        this.take(this.leader.answerRead(event.member, event.context, this.held));
      }
    }
  }

  /**
   * Persists the pending record. Unless `isAlive`, the process dies before it learns of the write.
   */
  write(isAlive = true): void {
    if (this.#record === undefined) return;
    this.directory.former.push(this.directory.record);
    // As on a real disk, the stored record shares no objects with the process.
    this.directory.record = structuredClone(this.#record);
    this.#record = undefined;
    if (isAlive) this.take(this.leader.recorded());
  }

  hold(index: number): void {
    this.held = Math.max(this.held, index);
    this.take(this.leader.committed(this.held));
  }

  /** Trims the local log to its last few entries. */
  trim(): void {
    if (this.leader.hasEndedReplication) return;
    this.trimmed = Math.max(this.trimmed, this.held - 3);
  }

  connect(id: bigint): void {
    const link = this.#link(id);
    // Messages that the member sent earlier may still arrive.
    Object.assign(link, { isUp: true, toMember: [] });
    this.take(this.leader.connected(id));
  }

  cut(id: bigint): void {
    Object.assign(this.#link(id), { isUp: false, toMember: [] });
    this.leader.disconnected(id);
  }

  /** Sends a member the entries it lacks, as far as flow control allows. */
  pump(id: bigint, maxEntries: number): void {
    const link = this.#link(id);
    const batch = this.leader.next(id);
    if (!link.isUp || batch === undefined) return;
    const { run, first } = batch;
    if (run.kind === 'source' && run.from <= this.trimmed) {
      this.leader.markBehind(id);
      return;
    }
    const data =
      run.kind === 'own'
        ? run.data
        : Array.from(
            { length: Math.min(run.count, maxEntries, this.held - run.from + 1) },
            (_, i) => sourceData(run.from + i),
          );
    if (data.length === 0) return;
    const head = this.leader.prepareAppend(id, batch, data.length, 100 * data.length);
    if (head === undefined) return;
    const entries = data.map((bytes, i) => ({
      type: EntryType.Normal,
      term: run.term,
      index: first + i,
      data: bytes,
    }));
    link.toMember.push({ ...head, entries });
  }

  /**
   * Uses a snapshot at source index `source` to start a new log, or to catch up members that need
   * one.
   */
  install(source: number, isLost: boolean): void {
    const history = { continuity: { kind: 'unbroken-membership' } } as const;
    const permit = requirePermit({ kind: 'seeding', history, majority: YES }, 'INTERNAL');
    this.take(this.leader.startLog(permit, source));
    for (const { id, state } of this.leader.members) {
      const position = state === 'behind' ? this.leader.beginInstall(id, source) : undefined;
      if (position === undefined) continue;
      const link = this.#link(id);
      const context = Buffer.from(String(source));
      const confState = {
        voters: [],
        learners: [],
        votersOutgoing: [],
        learnersNext: [],
        autoLeave: false,
      };
      const snapshot = { ...position, confState, data: new Uint8Array(0) };
      const { term } = this.leader;
      if (!isLost) {
        link.toMember.push(
          message({ type: MessageType.Snap, from: this.id, to: id, term, snapshot, context }),
        );
      }
      this.take(this.leader.finishInstall(id));
    }
  }

  add(): void {
    this.take(this.leader.add([Uint8Array.of(INJECTED_MARK)]));
  }

  /** Ends replication once all members have caught up, as a promotion does. */
  close(): void {
    if (this.leader.areAllCaughtUp) this.take(this.leader.endReplication());
  }

  get #coreOptions() {
    return { id: this.id, members: [...this.links.keys()], random: this.#random };
  }

  #createLeader(): Leader {
    const holdsTakeover = (): boolean => this.takeover?.isHeld(this.#nowMs) === true;
    return new Leader({ ...this.#coreOptions, record: this.directory.record, holdsTakeover });
  }

  #send(messages: readonly Message[]): void {
    for (const each of messages) {
      const link = this.links.get(each.to);
      if (link?.isUp) link.toMember.push(each);
    }
  }

  #link(id: bigint): Link {
    const link = this.links.get(id);
    if (link === undefined) throw new Error(`no member ${id}`);
    return link;
  }
}

/**
 * Models a source, the standby's real members, and etcd-syncer processes that may be unaware of
 * each other.
 */
export class ModelStandby {
  readonly members: readonly RaftMember[];
  readonly directories: Directory[] = [{ record: undefined, former: [] }];
  readonly #dice: Dice;
  readonly #down = new Set<bigint>();
  readonly #all: ModelInstance[] = [];
  instances: ModelInstance[] = [];
  now = 0;
  source = 20;
  /** The processes that have lost the source, and so withhold their heartbeats. */
  readonly cutOff = new Set<ModelInstance>();

  constructor(size: number, dice: Dice, preVotes: boolean) {
    this.#dice = dice;
    const ids = Array.from({ length: size }, (_, i) => BigInt(i + 1));
    this.members = ids.map(id => new RaftMember(id, 2 * size + 1, preVotes));
  }

  /** The events of all processes, in the order in which the processes started. */
  get events(): readonly string[] {
    return this.#all.flatMap(({ events }) => events);
  }

  /** The source commits some entries. */
  write(entries: number): void {
    this.source += entries;
  }

  /** The source commits padding, which one process omits, and then a write. */
  pad(instance: ModelInstance, count: number): void {
    const range = { first: this.source + 1, last: this.source + count };
    for (let index = range.first; index <= range.last; index += 1)
      for (const { padding } of this.members) padding.add(index);
    this.write(count + 1);
    instance.held = range.last;
    instance.take(instance.leader.omit(range));
  }

  start(directory: Directory, trimmed = 0, haId?: bigint): ModelInstance {
    const kept = directory.record?.ended === undefined ? trimmed : 0;
    const instance = new ModelInstance(directory, this.members, this.#dice, kept, haId);
    this.instances.push(instance);
    this.#all.push(instance);
    return instance;
  }

  kill(instance: ModelInstance): void {
    // A write that was in flight may have reached the disk.
    if (this.#dice.chance(0.5)) instance.write(false);
    this.instances = this.instances.filter(each => each !== instance);
  }

  /**
   * A member connects to whichever process listens at the address. Messages from other processes
   * stay in flight.
   */
  connect(instance: ModelInstance, id: bigint): void {
    if (this.#down.has(id)) return;
    instance.connect(id);
  }

  stopMember(member: RaftMember): void {
    this.#down.add(member.id);
    for (const instance of this.instances) instance.cut(member.id);
  }

  loseDisk(member: RaftMember): void {
    this.stopMember(member);
    member.wipe();
  }

  startMember(member: RaftMember): void {
    this.#down.delete(member.id);
    member.restart(this.now);
  }

  /** Advances the clock for all members and processes. */
  advance(ms: number): void {
    this.now += ms;
    for (const member of this.members) {
      if (this.#down.has(member.id)) continue;
      const requests = member.tick(this.now, this.#dice.roll(100) / 100);
      for (const instance of this.instances) {
        const link = instance.links.get(member.id);
        if (link?.isUp) link.toLeader.push(...requests.map(each => ({ ...each, to: instance.id })));
      }
    }
    for (const instance of this.instances) {
      instance.tick(this.now, this.cutOff.has(instance));
      if (instance.leader.needsSourceCommit) instance.leader.setSourceCommit(this.source);
    }
  }

  /** Delivers the oldest message of a link, in a random direction. */
  deliver(instance: ModelInstance, id: bigint): void {
    const link = instance.links.get(id);
    if (link === undefined || !link.isUp) return;
    const isToMember = this.#dice.chance(0.5);
    const message = isToMember ? link.toMember.shift() : link.toLeader.shift();
    if (message === undefined) return;
    if (isToMember) link.toLeader.push(...link.member.step(message, this.now));
    else instance.receive(message);
  }

  member(id: bigint): RaftMember {
    const found = this.members.find(member => member.id === id);
    if (found === undefined) throw new Error(`no member ${id}`);
    return found;
  }

  /** Runs rounds in which every message is delivered and every running member reconnects. */
  runRounds(
    instance: ModelInstance,
    rounds: number,
    { losesDatabases: dropsSnapshots = false } = {},
  ): void {
    for (let round = 0; round < rounds; round += 1) {
      this.advance(50);
      instance.hold(this.source);
      instance.write();
      instance.install(this.source, dropsSnapshots);
      for (const { id } of this.members) {
        if (instance.links.get(id)?.isUp !== true) this.connect(instance, id);
        instance.pump(id, 50);
        for (let i = 0; i < 40; i += 1) this.deliver(instance, id);
      }
    }
  }

  /**
   * Heals all faults and keeps only this process. Returns whether the members converge on the
   * source.
   */
  settles(instance: ModelInstance): boolean {
    return this.#runUntil(instance, () =>
      this.members.every(({ source }) => source === this.source),
    );
  }

  /**
   * Whether a majority reaches source index `ended` and no member passes it. The next leader
   * catches up the others.
   */
  endsAt(instance: ModelInstance, ended: number): boolean {
    const hasReachedEnd = (): boolean =>
      this.members.filter(({ source }) => source === ended).length > this.members.length / 2;
    return (
      this.#runUntil(instance, hasReachedEnd) && this.members.every(({ source }) => source <= ended)
    );
  }

  #runUntil(instance: ModelInstance, condition: () => boolean): boolean {
    for (const other of this.instances) if (other !== instance) this.kill(other);
    for (const { id } of this.members) if (this.#down.has(id)) this.startMember(this.member(id));
    for (let round = 0; round < 400; round += 1) {
      this.runRounds(instance, 1);
      if (condition()) return true;
    }
    return false;
  }
}
