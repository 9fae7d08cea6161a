import { SyncerError } from '../../base/errors/errors.ts';
import type { Member } from '../../base/model/changes.ts';
import { encodeUpdate } from '../../etcd/wire/conf-change.ts';
import { type Entry, EntryType } from '../../etcd/wire/types.ts';
import { requestId } from '../../learner/membership/request-id.ts';
import { downgradeRefused } from '../member-lists/versions.ts';
import { HeldRequests } from '../core/held-requests.ts';
import type { Leader } from '../core/leader.ts';
import { classifyProposal, publishedBy } from '../core/proposal.ts';
import type { LeaderReady } from '../core/types.ts';
import { WriteRejections } from '../core/write-rejections.ts';
import { READ_INDEX_TIMEOUT_MS, type SnapshotSupplyOptions } from '../seeding/snapshot-supply.ts';
import type { WriteHold } from './write-hold.ts';

/**
 * Maximum ReadIndex requests in flight to the source. Further reads wait and share the next
 * request.
 */
const MAX_READS_IN_FLIGHT = 8;

export interface ClientRequestsOptions
  extends Pick<SnapshotSupplyOptions, 'source' | 'logger' | 'signal'> {
  /**
   * The virtual member that acts as the leader. Virtual members are in the standby's member list,
   * but are played by etcd-syncer. The real members are etcd servers.
   */
  readonly id: bigint;
  /** Called with each ConfChange that a member proposes. */
  readonly changeMembers: (data: Uint8Array) => void;
  readonly isChangingMembers: () => boolean;
  /**
   * Proposes a client's write to the source, or returns false if that is not possible yet.
   * undefined if writes are rejected.
   */
  readonly forward: ((data: Uint8Array) => boolean) | undefined;
  readonly hold: Pick<WriteHold, 'isActive' | 'noteRejection'>;
  /** Reports a non-fatal error to the operator. */
  readonly report: (error: SyncerError) => void;
}

/** The node that drives the leader. */
interface Host {
  readonly handleReady: (ready: LeaderReady) => void;
  readonly areAllFollowing: () => boolean;
}

/**
 * Handles the proposals and linearizable reads that the members pass to their leader. A member
 * responds to a proposal's client when it applies an entry with the request's ID.
 */
export class ClientRequests {
  readonly #options: ClientRequestsOptions;
  readonly #leader: Leader;
  readonly #host: Host;
  /** Writes that wait for the source to elect a leader, or for the outcome of a promotion. */
  readonly #writes = new HeldRequests<Entry>();
  #isHolding = false;
  readonly #rejections = new WriteRejections();
  /**
   * Requests that publish a member's attributes, until they can be appended. They are queued because
   * the member would retry only after 7 s.
   */
  readonly #pendingPublishes = new Map<bigint, Uint8Array>();
  #pendingReads: { readonly member: bigint; readonly context: Uint8Array }[] = [];
  #readsInFlight = 0;
  /** Members that have been reported as over their quota. */
  readonly #overQuota = new Set<bigint>();

  constructor(options: ClientRequestsOptions, leader: Leader, host: Host) {
    this.#options = options;
    this.#leader = leader;
    this.#host = host;
  }

  /**
   * After the end of replication, writes always wait for the standby's own leader. An earlier one
   * could get a revision that the lost source has already issued.
   */
  get isHoldingWrites(): boolean {
    return this.#isHolding || this.#leader.hasEndedReplication;
  }

  wantsSpaceAlarm(member: bigint): boolean {
    return this.#overQuota.has(member);
  }

  disconnected(member: bigint): void {
    // It may return with a higher quota.
    this.#overQuota.delete(member);
  }

  holdWrites(): void {
    this.#isHolding = true;
  }

  releaseWrites(): void {
    this.#isHolding = false;
    this.#sendWrites(performance.now());
  }

  /** Removes and returns the held writes, for the standby's next leader. */
  takeWrites(): readonly Entry[] {
    return this.#writes.take();
  }

  tick(nowMs: number): void {
    this.#sendWrites(nowMs);
    this.#inject(this.#rejections.take(nowMs));
    this.#publish();
  }

  read(member: bigint, context: Uint8Array): void {
    this.#pendingReads.push({ member, context });
    void this.#answerReads();
  }

  propose(from: bigint, entries: readonly Entry[]): void {
    const nowMs = performance.now();
    for (const entry of entries) {
      if (entry.type !== EntryType.ConfChange) this.#route(from, entry, nowMs);
      else if (this.#leader.hasRoom) this.#options.changeMembers(Uint8Array.from(entry.data));
    }
    this.#sendWrites(nowMs);
  }

  /**
   * Gives virtual members other URLs. The voters stay the same, so several can move at once. Returns
   * false if that is not possible now.
   */
  moveVirtualMembers(moved: readonly Member[]): boolean {
    if (!(this.#canChangeMembers && this.#leader.hasRoom)) return false;
    const updates = moved.map(member => encodeUpdate(member, requestId(this.#options.id)));
    this.#host.handleReady(this.#leader.add(updates, EntryType.ConfChange));
    return true;
  }

  get #canChangeMembers(): boolean {
    return (
      this.#host.areAllFollowing() &&
      !this.#options.isChangingMembers() &&
      !this.#leader.hasEndedReplication
    );
  }

  #route(from: bigint, entry: Entry, nowMs: number): void {
    const kind = classifyProposal(entry, from);
    if (kind === 'own') {
      // Copy the data, which is a view into the stream's read buffer.
      const data = Uint8Array.from(entry.data);
      if (publishedBy(data) === undefined) this.#inject([data]);
      else this.#pendingPublishes.set(from, data);
      this.#publish();
    } else if (kind === 'write') this.#writes.add(entry, nowMs);
    else if (kind === 'no-space') this.#reportOverQuota(from);
    else if (kind === 'alarm' || kind === 'oversized') this.#rejections.add(entry.data);
    else if (kind === 'downgrade') {
      this.#rejections.add(entry.data);
      this.#options.report(downgradeRefused());
    } else {
      const member = from.toString(16);
      this.#options.logger.debug({ member }, 'dropped an invalid proposal from a standby member');
    }
  }

  /** A second member counts towards the quorum once it has a name, so it gets its snapshot first. */
  #publish(): void {
    const leader = this.#leader;
    for (const [from, data] of this.#pendingPublishes) {
      const member = leader.members.find(({ id }) => id === from);
      const isDue = member?.isVoter || (leader.isFollowing(from) && !this.isHoldingWrites);
      if (member === undefined || (isDue && this.#inject([data])))
        this.#pendingPublishes.delete(from);
    }
  }

  /** Returns false if nothing was injected. The clients of such requests time out. */
  #inject(requests: readonly Uint8Array[]): boolean {
    if (requests.length === 0 || !this.#leader.hasRoom) return false;
    this.#host.handleReady(this.#leader.add(requests));
    return true;
  }

  #sendWrites(nowMs: number): void {
    if (this.isHoldingWrites) return;
    const { forward, hold } = this.#options;
    this.#writes.dropExpired(nowMs);
    if (forward !== undefined && !hold.isActive) {
      this.#writes.drain(({ data }) => forward(data));
      return;
    }
    for (const { data } of this.#writes.take()) {
      this.#rejections.add(data);
      hold.noteRejection();
    }
  }

  /**
   * Reports, once, that a member is over its quota. It keeps applying source entries, and proposes
   * the alarm again with each.
   */
  #reportOverQuota(member: bigint): void {
    if (this.#overQuota.has(member)) return;
    this.#overQuota.add(member);
    const text = `standby member ${member.toString(16)} has exceeded its --quota-backend-bytes`;
    this.#options.report(new SyncerError('STANDBY_SPACE', text));
  }

  /**
   * Answers the members' ReadIndex requests with the source's commit index. A request that arrives
   * during a query needs a new one, because the source may have acknowledged more writes in
   * between.
   */
  async #answerReads(): Promise<void> {
    if (this.#readsInFlight >= MAX_READS_IN_FLIGHT) return;
    this.#readsInFlight += 1;
    const { source, signal } = this.#options;
    while (this.#pendingReads.length > 0 && !signal.aborted) {
      const reads = this.#pendingReads;
      this.#pendingReads = [];
      // Cancelling a failover's watches may need a login, which starts with a linearizable read.
      // The source is gone by then, and the virtual members still rule out another leader.
      const { skip, endedAt } = this.#leader;
      const isFinal = skip.isResetDue && skip.owed === 0;
      const index = isFinal ? endedAt : await source.readIndex(READ_INDEX_TIMEOUT_MS, signal);
      if (index === undefined) continue;
      for (const { member, context } of reads) {
        this.#host.handleReady(this.#leader.answerRead(member, context, index));
      }
    }
    this.#readsInFlight -= 1;
  }
}
