import type { Position } from '../../../src/base/model/position.ts';
import { type Entry, EntryType, type Message, MessageType } from '../../../src/etcd/wire/types.ts';
import { CAMPAIGN_TRANSFER } from '../../../src/raft/vote.ts';
import { Host } from '../machine/host.ts';
import { runOn } from '../machine/scheduler.ts';
import type { AppliedState } from './applied-state.ts';
import { applyEntry } from './apply.ts';
import { Tokens } from './auth/tokens.ts';
import type { ModelCluster } from './cluster.ts';
import type { Observer } from './environment.ts';
import { Lessor } from './lessor.ts';
import { MemberLeader } from './member-leader.ts';
import type { MemberStorage } from './member-storage.ts';
import type { Membership } from './membership.ts';
import { type MessageFields, type ModelMessage, modelMessage } from './message.ts';
import { handlePeerRequest } from './peer-api.ts';
import { RaftLog } from './raft-log.ts';
import { MemberRequests } from './requests.ts';
import { CLIENT_PORT, serveClients } from './rpc/client-port.ts';
import type { WatchStream } from './rpc/watch-stream.ts';
import { serve } from './serve.ts';
import { KeyHashes } from './store/hash.ts';
import { MemberTransport } from './transport.ts';

const PEER_PORT = 2380;
const TICK_MS = 100;
const ELECTION_TICKS = 10;
const NONE = 0n;
const { App, AppResp, Heartbeat, HeartbeatResp, PreVote, PreVoteResp, Prop, Snap, Vote, VoteResp } =
  MessageType;

export function peerUrlOf(host: string): string {
  return `http://${host}:${PEER_PORT}`;
}

/**
 * An etcd member, with check-quorum on. Comments name the functions of etcd-io/raft 3.6 that are
 * modelled. Leadership transfers between real members are not.
 */
export class ModelMember extends Host {
  /** etcd may open its streams to the URLs in its snapshot, which later entries have changed. */
  dialsBeforeReplay = false;
  /** How long it takes to load a snapshot. Meanwhile it acknowledges entries, and shows its old data. */
  loadMs = 0;
  isLoading = false;
  /** If set, it applies only one write in this time, of those to keys with `slowPrefix`. */
  writeMs = 0;
  slowPrefix = '';
  /** True if a firewall drops the connections to its client port. */
  isFirewalled = false;
  /** True if its database has lost a page that only its snapshots include. */
  isDamaged = false;
  readonly cluster: ModelCluster;
  storage: MemberStorage;
  transport = new MemberTransport(this);
  requests = new MemberRequests(this);
  hashes = new KeyHashes();
  tokens = new Tokens(this);
  readonly watchStreams = new Set<WatchStream>();
  applied: number;
  state: AppliedState;
  leading: MemberLeader | undefined;
  readonly #observer: Observer;
  /** How many writes it is still to skip, among the entries after an index. */
  #drops = { count: 0, after: 0 };
  #lead = NONE;
  /** The type of the responses that a campaign counts; undefined if there is no campaign. */
  #awaited: number | undefined;
  readonly #votes = new Map<bigint, boolean>();
  #elapsed = 0;
  #timeout = ELECTION_TICKS;
  #isApplying = false;
  /** node.run accepts no proposals while there is no leader. */
  #blocked: Entry[] = [];

  constructor(cluster: ModelCluster, name: string, storage: MemberStorage) {
    super(cluster.environment.network, name);
    this.cluster = cluster;
    this.storage = storage;
    this.applied = storage.snapshot.index;
    this.state = storage.snapshot.state;
    this.#observer = cluster.environment.observer;
  }

  get id(): bigint {
    return this.storage.memberId;
  }

  get log(): RaftLog {
    return this.storage.log;
  }

  get term(): number {
    return this.storage.term;
  }

  get isLearner(): boolean {
    return this.membership.learners.includes(this.id);
  }

  get membership(): Membership {
    return this.state.membership;
  }

  get peerUrl(): string {
    return peerUrlOf(this.address);
  }

  get clientUrl(): string {
    return `http://${this.address}:${CLIENT_PORT}`;
  }

  get leader(): bigint {
    return this.#lead;
  }

  get hasLeader(): boolean {
    return this.#lead !== NONE;
  }

  get #isJoining(): boolean {
    return this.applied === 0 && this.membership.members.get(this.id)?.name === '';
  }

  get appliedPosition(): Position {
    return { index: this.applied, term: this.log.termAt(this.applied) ?? 0 };
  }

  /** Replays the log up to the commit index that was last synced. */
  override start(): void {
    super.start();
    this.log.compact(this.storage.snapshot.index);
    this.log.commit = this.storage.syncedCommit;
    this.#loadSnapshot();
    this.#becomeFollower(this.term, NONE);
    if (this.dialsBeforeReplay) runOn(this, () => this.transport.redial());
    this.#apply();
    // etcd skips the entries that its database already has, so it hashes no compaction and issues no token again.
    this.hashes = new KeyHashes();
    this.tokens = new Tokens(this);
    this.transport.start();
    this.every(TICK_MS, () => this.#tick());
    this.after(0, () => {
      serve(PEER_PORT, exchange => handlePeerRequest(this, exchange));
      serveClients(this);
      void this.requests.publish();
    });
  }

  override crash(): void {
    super.crash();
    this.leading = undefined;
    this.#isApplying = false;
    this.#blocked = [];
    this.transport = new MemberTransport(this);
    this.requests = new MemberRequests(this);
    this.watchStreams.clear();
  }

  /** Call this only while the member is down. */
  replaceStorage(storage: MemberStorage): void {
    this.storage = storage;
    this.#drops = { count: 0, after: 0 };
  }

  /** Silently skips the next entries that would write, as etcd 3.5.0 could after a crash. */
  dropWrites(count: number): void {
    this.#drops = { count, after: this.applied };
  }

  note(event: string, detail?: string): void {
    this.cluster.environment.note(event, this, detail);
  }

  /** MustSync in rawnode.go: the commit index is synced only with entries, a term or a vote. */
  sync(): void {
    this.storage.syncedCommit = this.log.commit;
  }

  /** MsgProp in stepFollower and stepLeader. */
  propose(entries: readonly Entry[]): void {
    if (this.leading !== undefined) this.leading.propose(entries);
    else if (this.#lead === NONE) this.#blocked.push(...entries);
    else this.send({ type: Prop, to: this.#lead, term: 0, entries });
  }

  send(fields: MessageFields): void {
    this.transport.send(modelMessage(this.id, this.term, fields));
  }

  sendSnapshot(to: bigint): Promise<void> {
    const supplier = this.#supplierFor(to);
    const { index, term: logTerm } = supplier.appliedPosition;
    const message = modelMessage(this.id, this.term, { type: Snap, to, index, logTerm });
    this.note('sends snapshot', `at ${index}`);
    this.#observer.snapshotNeeded?.(this);
    return this.transport.sendSnapshot(message, supplier.state, this.isDamaged);
  }

  /** Dropped writes spread only to etcd-syncer. If a majority lacked them, nothing could tell. */
  #supplierFor(to: bigint): ModelMember {
    const { members } = this.cluster;
    if (this.storage.dropped.size === 0 || !members.some(({ id }) => id === to)) return this;
    return members.find(each => each !== this && each.id !== to) ?? this;
  }

  commitAsLeader(index: number): void {
    this.log.commitTo(index);
    this.#observer.committed?.(this);
    this.#scheduleApply();
  }

  /** EtcdServer.Process and raft.Step. */
  receive(received: ModelMessage): void {
    const { type, from, term } = received;
    if (this.membership.removed.has(from)) return;
    if (type === MessageType.ReadIndex) {
      if (this.leading !== undefined) this.leading.read(received);
      else if (this.hasLeader) this.send({ ...received, to: this.#lead });
      return;
    }
    if (type === Prop) {
      this.propose(received.entries);
      return;
    }
    const isFromLeader = type === App || type === Heartbeat || type === Snap;
    if (term > this.term) {
      const isInLease = this.#lead !== NONE && this.#elapsed < ELECTION_TICKS;
      const isForced = received.context.length === CAMPAIGN_TRANSFER.length;
      if ((type === Vote || type === PreVote) && isInLease && !isForced) return;
      const keepsTerm = type === PreVote || (type === PreVoteResp && !received.reject);
      if (!keepsTerm) this.#becomeFollower(term, isFromLeader ? from : NONE);
    } else if (term < this.term) {
      if (type === App || type === Heartbeat) this.send({ type: AppResp, to: from });
      else if (type === PreVote) this.send({ type: PreVoteResp, to: from, reject: true });
      return;
    }
    if (type === Vote || type === PreVote) this.#handleVoteRequest(received);
    else if (this.leading !== undefined) {
      if (type === AppResp || type === HeartbeatResp) this.leading.handleResponse(received);
    } else if (isFromLeader) this.#follow(received);
    else if (type === MessageType.ReadIndexResp) this.requests.confirmRead(received);
    else if (type === this.#awaited) this.#poll(from, !received.reject);
    else if (type === MessageType.TimeoutNow && this.#awaited === undefined) this.hup(true);
  }

  /** raft.hup, with raft.hasUnappliedConfChanges. */
  hup(isForced: boolean): void {
    // raft.promotable. A member that has just joined has no configuration yet.
    if (!this.membership.voters.includes(this.id) || this.#isJoining || this.isLoading) return;
    const unapplied = this.log.slice(this.applied, this.log.commit);
    if (unapplied.some(({ type }) => type === EntryType.ConfChange)) return;
    this.#campaign(this.cluster.hasPreVote && !isForced, isForced);
  }

  /** raft.tickElection and raft.tickHeartbeat. */
  #tick(): void {
    this.#elapsed += 1;
    if (this.#elapsed >= (this.leading === undefined ? this.#timeout : ELECTION_TICKS)) {
      this.#elapsed = 0;
      if (this.leading === undefined) this.hup(false);
      else if (!this.leading.checkQuorum()) this.#becomeFollower(this.term, NONE);
    }
    this.leading?.heartbeat();
    this.leading?.lessor?.revokeExpired();
    this.transport.redial();
  }

  /** raft.becomeFollower and raft.reset. */
  #becomeFollower(term: number, lead: bigint): void {
    if (term !== this.term) {
      this.storage.term = term;
      this.storage.vote = NONE;
      this.sync();
    }
    this.#lead = lead;
    this.leading = undefined;
    this.#awaited = undefined;
    this.#elapsed = 0;
    this.#timeout = ELECTION_TICKS + this.network.dice.roll(ELECTION_TICKS);
  }

  /** raft.campaign. */
  #campaign(isPreVote: boolean, isForced: boolean): void {
    const term = this.term + 1;
    if (!isPreVote) {
      this.#becomeFollower(term, NONE);
      this.storage.vote = this.id;
    }
    this.#lead = NONE;
    this.#awaited = isPreVote ? PreVoteResp : VoteResp;
    this.#votes.clear();
    const { index, term: logTerm } = this.log.last;
    const request = { term, index, logTerm, ...(isForced && { context: CAMPAIGN_TRANSFER }) };
    for (const to of this.membership.voters)
      if (to !== this.id) this.send({ type: isPreVote ? PreVote : Vote, to, ...request });
    this.#poll(this.id, true);
  }

  /** raft.poll, and its caller stepCandidate. */
  #poll(from: bigint, isGranted: boolean): void {
    if (!this.#votes.has(from)) this.#votes.set(from, isGranted);
    const { voters } = this.membership;
    const count = (vote: boolean) => voters.filter(id => this.#votes.get(id) === vote).length;
    if (count(false) >= voters.length / 2) this.#becomeFollower(this.term, NONE);
    else if (count(true) <= voters.length / 2) return;
    else if (this.#awaited === PreVoteResp) this.#campaign(false, false);
    else {
      this.#becomeFollower(this.term, this.id);
      this.leading = new MemberLeader(this);
      this.note('member elected', `in term ${this.term}`);
      this.#observer.elected?.(this);
      this.leading.start();
      this.#unblock();
    }
  }

  #handleVoteRequest(request: Message): void {
    const { type, from, term } = request;
    const canVote =
      this.storage.vote === from ||
      (this.storage.vote === NONE && this.#lead === NONE) ||
      (type === PreVote && term > this.term);
    const isGranted = canVote && this.log.isUpToDate(request);
    if (isGranted && type === Vote) {
      this.#elapsed = 0;
      this.storage.vote = from;
      this.sync();
    }
    const response = { to: from, term: isGranted ? term : this.term, reject: !isGranted };
    this.send({ type: type === Vote ? VoteResp : PreVoteResp, ...response });
  }

  /** MsgApp, MsgHeartbeat and MsgSnap in stepFollower and stepCandidate. */
  #follow(received: ModelMessage): void {
    const { type, from: to, context, entries } = received;
    if (this.#awaited !== undefined) this.#becomeFollower(this.term, to);
    this.#lead = to;
    this.#elapsed = 0;
    if (type === Heartbeat) {
      this.log.commitTo(received.commit);
      this.send({ type: HeartbeatResp, to, context });
    } else if (type === App) {
      const response = this.log.handleAppend(received);
      if (entries.length > 0 && !response.reject) this.sync();
      this.send(response);
    } else {
      this.#restore(received);
      this.send({ type: AppResp, to, index: this.log.commit });
    }
    this.#scheduleApply();
    this.#unblock();
  }

  /** raft.restore. */
  #restore({ index, logTerm: term, state }: ModelMessage): void {
    if (state === undefined || index <= this.log.commit) return;
    if (this.log.termAt(index) === term) {
      this.log.commitTo(index);
      return;
    }
    this.note('installs snapshot', `at ${index}`);
    this.#observer.snapshotNeeded?.(this);
    this.storage.log = new RaftLog({ index, term });
    this.storage.snapshot = { index, state };
    this.sync();
    this.isLoading = true;
    const load = (): void => {
      if (this.storage.snapshot.state !== state) return;
      this.#loadSnapshot();
      this.#scheduleApply();
    };
    if (this.loadMs === 0) load();
    else this.after(this.loadMs, load);
  }

  #loadSnapshot(): void {
    this.isLoading = false;
    this.applied = this.storage.snapshot.index;
    this.state = this.storage.snapshot.state;
    this.transport.updatePeers();
    for (const stream of this.watchStreams) stream.restored();
  }

  #unblock(): void {
    if (this.#blocked.length > 0) this.propose(this.#blocked.splice(0));
    this.requests.changed.notify();
  }

  #scheduleApply(): void {
    if (this.#isApplying || this.applied >= this.log.commit) return;
    this.#isApplying = true;
    const { dice, faultRate } = this.network;
    const delayMs = dice.roll(dice.chance(faultRate) ? 1_500 : 6);
    this.after(delayMs + this.writeMs, () => this.#apply());
  }

  #apply(): void {
    this.#isApplying = false;
    if (this.isLoading) return;
    for (const entry of this.log.slice(this.applied, this.log.commit)) {
      const { revision } = this.state.store;
      this.#applyEntry(entry);
      if (this.writeMs === 0) continue;
      const rows = this.state.store.rowsAfter(revision);
      if (rows.some(({ kv }) => kv.key.startsWith(this.slowPrefix))) break;
    }
    this.#snapshotIfDue();
    this.#scheduleApply();
    this.requests.changed.notify();
  }

  #applyEntry(entry: Entry): void {
    const before = this.state;
    const outcome = applyEntry(before, entry);
    const isWrite = outcome.state.store.revision > before.store.revision;
    this.applied = entry.index;
    if (!(isWrite && this.#dropsWriteAt(entry.index))) this.state = outcome.state;
    this.#observer.applied?.(this, entry, before);
    if (outcome.request) this.tokens.applied(outcome.request, entry.index);
    this.requests.applied(outcome);
    const { store, leases } = this.state;
    if (isWrite) for (const stream of this.watchStreams) stream.notify();
    if (store.compacted > before.store.compacted)
      this.hashes.compacted(before.store, store.compacted);
    if (leases !== before.leases) this.leading?.lessor?.update();
    if (this.leading && entry.data.length === 0) this.leading.lessor = new Lessor(this);
    if (entry.type !== EntryType.ConfChange) return;
    this.transport.updatePeers();
    this.leading?.switchToConfig();
    if (entry.index > this.storage.syncedCommit) this.note('unsynced membership change');
  }

  #dropsWriteAt(index: number): boolean {
    const { storage } = this;
    if (this.#drops.count > 0 && index > this.#drops.after) {
      this.#drops = { count: this.#drops.count - 1, after: index };
      storage.dropped = new Set(storage.dropped).add(index);
      this.note('drops a write', `at ${index}`);
    }
    return storage.dropped.has(index);
  }

  /** EtcdServer.snapshotIfNeededAndCompactRaftLog. */
  #snapshotIfDue(): void {
    const { applied, state, storage, cluster } = this;
    if (applied - storage.snapshot.index <= cluster.snapshotCount) return;
    storage.snapshot = { index: applied, state };
    this.sync();
    this.log.compact(applied - cluster.catchUpEntries);
  }
}
