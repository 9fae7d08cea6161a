import type { Member } from '../../../src/base/model/changes.ts';
import type { Position } from '../../../src/base/model/position.ts';
import { type Entry, EntryType, type Message, MessageType } from '../../../src/etcd/wire/types.ts';
import { CAMPAIGN_TRANSFER } from '../../../src/raft/vote.ts';
import { Host } from '../machine/host.ts';
import { runOn } from '../machine/scheduler.ts';
import type { Cluster, World } from '../world.ts';
import { type AppliedState, applyEntry, type Membership } from './applied-state.ts';
import { handleClientRequest } from './client-api.ts';
import { MemberLeader } from './member-leader.ts';
import { type MessageFields, type ModelMessage, modelMessage } from './message.ts';
import { handlePeerRequest } from './peer-api.ts';
import { RaftLog } from './raft-log.ts';
import { MemberRequests } from './requests.ts';
import { serve } from './serve.ts';
import { MemberTransport } from './transport.ts';

export const PEER_PORT = 2380;
const CLIENT_PORT = 2379;
const TICK_MS = 100;
const ELECTION_TICKS = 10;
const NONE = 0n;
const { App, AppResp, Heartbeat, HeartbeatResp, PreVote, PreVoteResp, Prop, Snap, Vote, VoteResp } =
  MessageType;

/**
 * An etcd member, with check-quorum on. Comments name the functions of etcd-io/raft 3.6 that are
 * modelled. Leadership transfers between real members and log compaction are not.
 */
export class ModelMember extends Host {
  /** etcd may open its streams to the URLs in its snapshot, which later entries have changed. */
  dialsBeforeReplay = false;
  /** How long it takes to load a snapshot. Meanwhile it acknowledges entries, and shows its old data. */
  loadMs = 0;
  isLoading = false;
  /** If set, it applies only one client write in this time. */
  writeMs = 0;
  /** True if a firewall drops the connections to its client port. */
  isFirewalled = false;
  readonly id: bigint;
  readonly cluster: Cluster;
  transport = new MemberTransport(this);
  requests = new MemberRequests(this);
  log: RaftLog;
  term: number;
  applied: number;
  state: AppliedState;
  leading: MemberLeader | undefined;
  readonly #world: World;
  #snapshot: AppliedState;
  #syncedCommit: number;
  #vote = NONE;
  #lead = NONE;
  /** The type of the responses that a campaign counts; undefined if there is no campaign. */
  #awaited: number | undefined;
  readonly #votes = new Map<bigint, boolean>();
  #elapsed = 0;
  #timeout = ELECTION_TICKS;
  #isApplying = false;
  /** node.run accepts no proposals while there is no leader. */
  #blocked: Entry[] = [];

  constructor(
    world: World,
    cluster: Cluster,
    { id, name }: Member,
    base: Position,
    state: AppliedState,
  ) {
    super(world.network, name);
    this.#world = world;
    this.cluster = cluster;
    this.id = id;
    this.log = new RaftLog(base);
    this.term = Math.max(1, base.term);
    this.applied = base.index;
    this.#syncedCommit = base.index;
    this.#snapshot = state;
    this.state = state;
  }

  get membership(): Membership {
    return this.state.membership;
  }

  get peerUrl(): string {
    return `http://${this.address}:${PEER_PORT}`;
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
    this.log.commit = this.#syncedCommit;
    this.#loadSnapshot();
    this.#becomeFollower(this.term, NONE);
    if (this.dialsBeforeReplay) runOn(this, () => this.transport.redial());
    this.#apply();
    this.transport.start();
    this.every(TICK_MS, () => this.#tick());
    this.after(0, () => {
      serve(PEER_PORT, exchange => handlePeerRequest(this, exchange));
      serve(CLIENT_PORT, exchange => {
        if (exchange.request.url === '/v2/keys/') this.#world.note('before listing v2 keys', this);
        return handleClientRequest(this, exchange);
      });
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
  }

  /** MustSync in rawnode.go: the commit index is synced only with entries, a term or a vote. */
  sync(): void {
    this.#syncedCommit = this.log.commit;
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
    const { index, term: logTerm } = this.appliedPosition;
    const message = modelMessage(this.id, this.term, { type: Snap, to, index, logTerm });
    this.#world.note('sends snapshot', this, `at ${index}`);
    this.#world.invariants.snapshotNeeded(this);
    return this.transport.sendSnapshot(message, this.state);
  }

  commitAsLeader(index: number): void {
    this.log.commitTo(index);
    this.#world.invariants.committedBy(this);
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
    this.transport.redial();
  }

  /** raft.becomeFollower and raft.reset. */
  #becomeFollower(term: number, lead: bigint): void {
    if (term !== this.term) {
      this.term = term;
      this.#vote = NONE;
      this.sync();
    }
    this.#lead = lead;
    this.leading = undefined;
    this.#awaited = undefined;
    this.#elapsed = 0;
    this.#timeout = ELECTION_TICKS + this.#world.dice.roll(ELECTION_TICKS);
  }

  /** raft.campaign. */
  #campaign(isPreVote: boolean, isForced: boolean): void {
    const term = this.term + 1;
    if (!isPreVote) {
      this.#becomeFollower(term, NONE);
      this.#vote = this.id;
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
      this.#world.note('member elected', this, `in term ${this.term}`);
      this.#world.invariants.elected(this);
      this.leading.start();
      this.#unblock();
    }
  }

  #handleVoteRequest(request: Message): void {
    const { type, from, term } = request;
    const canVote =
      this.#vote === from ||
      (this.#vote === NONE && this.#lead === NONE) ||
      (type === PreVote && term > this.term);
    const isGranted = canVote && this.log.isUpToDate(request);
    if (isGranted && type === Vote) {
      this.#elapsed = 0;
      this.#vote = from;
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
    this.#world.note('installs snapshot', this, `at ${index}`);
    this.#world.invariants.snapshotNeeded(this);
    this.log = new RaftLog({ index, term });
    this.#snapshot = state;
    this.sync();
    this.isLoading = true;
    const load = (): void => {
      if (this.#snapshot !== state) return;
      this.#loadSnapshot();
      this.#scheduleApply();
    };
    if (this.loadMs === 0) load();
    else this.after(this.loadMs, load);
  }

  #loadSnapshot(): void {
    this.isLoading = false;
    this.applied = this.log.base.index;
    this.state = this.#snapshot;
    this.transport.updatePeers();
  }

  #unblock(): void {
    if (this.#blocked.length > 0) this.propose(this.#blocked.splice(0));
    this.requests.changed.notify();
  }

  #scheduleApply(): void {
    if (this.#isApplying || this.applied >= this.log.commit) return;
    this.#isApplying = true;
    const { network, dice } = this.#world;
    const delayMs = dice.roll(dice.chance(network.faultRate) ? 1_500 : 6);
    this.after(delayMs + this.writeMs, () => this.#apply());
  }

  #apply(): void {
    this.#isApplying = false;
    if (this.isLoading) return;
    for (const entry of this.log.slice(this.applied, this.log.commit)) {
      const before = this.state;
      const outcome = applyEntry(before, entry);
      this.applied = entry.index;
      this.state = outcome.state;
      this.#world.invariants.applied(this, entry, before);
      this.requests.applied(outcome.requestId, outcome);
      if (this.writeMs > 0 && this.state.lastWrite !== before.lastWrite) break;
      if (entry.type !== EntryType.ConfChange) continue;
      this.transport.updatePeers();
      this.leading?.switchToConfig();
      if (entry.index > this.#syncedCommit) this.#world.note('unsynced membership change', this);
    }
    this.#scheduleApply();
    this.requests.changed.notify();
  }
}
