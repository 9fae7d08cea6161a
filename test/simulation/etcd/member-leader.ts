import { EMPTY_BYTES } from '../../../src/base/model/bytes.ts';
import { type Entry, EntryType, type Message, MessageType } from '../../../src/etcd/wire/types.ts';
import type { Lessor } from './lessor.ts';
import type { ModelMember } from './member.ts';

const EMPTY_ENTRY = { type: EntryType.Normal, data: EMPTY_BYTES };

/** tracker.Progress. */
interface Progress {
  match: number;
  next: number;
  isProbing: boolean;
  isPaused: boolean;
  isActive: boolean;
  isInSnapshot: boolean;
}

/** readIndexStatus in read_only.go. */
interface PendingRead {
  readonly request: Message;
  readonly context: Uint8Array;
  readonly index: number;
  readonly acks: Set<bigint>;
}

/** One term of a real member as leader: stepLeader in raft.go. */
export class MemberLeader {
  /** undefined until the member has applied the first entry of its term. */
  lessor: Lessor | undefined;
  readonly #member: ModelMember;
  readonly #progress = new Map<bigint, Progress>();
  #pendingConfIndex: number;
  readonly #reads: PendingRead[] = [];
  /** Reads that wait for the first commit of this term. */
  readonly #earlyReads: Message[] = [];

  /** raft.becomeLeader. The caller must then call `start`. */
  constructor(member: ModelMember) {
    this.#member = member;
    this.#pendingConfIndex = member.log.lastIndex;
  }

  start(): void {
    this.#trackMembers(false);
    this.propose([EMPTY_ENTRY]);
  }

  /** MsgProp. A membership change becomes an empty entry while another may be unapplied. */
  propose(entries: readonly Pick<Entry, 'type' | 'data'>[]): void {
    const { log, term, applied } = this.#member;
    for (const entry of entries) {
      const isChange = entry.type === EntryType.ConfChange;
      const isRefused = isChange && this.#pendingConfIndex > applied;
      log.append({ ...(isRefused ? EMPTY_ENTRY : entry), term });
      if (isChange && !isRefused) this.#pendingConfIndex = log.lastIndex;
    }
    this.#member.sync();
    this.#maybeCommit();
    this.#broadcastAppend();
  }

  /** MsgReadIndex. */
  read(request: Message): void {
    const { id, log, term } = this.#member;
    if (log.termAt(log.commit) !== term) {
      this.#earlyReads.push(request);
      return;
    }
    const context = request.entries[0]?.data ?? EMPTY_BYTES;
    if (this.#findRead(context) === -1)
      this.#reads.push({ request, context, index: log.commit, acks: new Set() });
    this.#acknowledgeRead(id, context);
    if (this.#reads.length > 0) this.heartbeat();
  }

  /** raft.bcastHeartbeat. */
  heartbeat(): void {
    const context = this.#reads.at(-1)?.context ?? EMPTY_BYTES;
    for (const [to, { match }] of this.#progress) {
      const commit = Math.min(match, this.#member.log.commit);
      this.#member.send({ type: MessageType.Heartbeat, to, commit, context });
    }
  }

  /** MsgCheckQuorum. Returns false if the leader must step down. */
  checkQuorum(): boolean {
    const { id, membership } = this.#member;
    const active = membership.voters.filter(v => v === id || this.#progress.get(v)?.isActive);
    for (const progress of this.#progress.values()) progress.isActive = false;
    return active.length > membership.voters.length / 2;
  }

  /** raft.switchToConfig. confchange.initProgress counts a new member as recently active. */
  switchToConfig(): void {
    this.#trackMembers(true);
    this.#maybeCommit();
    this.#broadcastAppend();
  }

  /** MsgAppResp and MsgHeartbeatResp. */
  handleResponse({ type, from, index, reject, rejectHint, logTerm, context }: Message): void {
    const { log } = this.#member;
    const progress = this.#progress.get(from);
    if (progress === undefined) return;
    progress.isActive = true;
    // The response to an append of an earlier term. etcd would start again at index 1, which most
    // of the model's logs do not have.
    if (type === MessageType.AppResp && index === 0) return;
    if (type === MessageType.HeartbeatResp) {
      progress.isPaused = false;
      if (progress.match < log.lastIndex || progress.isProbing) this.#sendAppend(from, progress);
      this.#acknowledgeRead(from, context);
    } else if (reject) {
      // Progress.MaybeDecrTo
      if (progress.isProbing ? index !== progress.next - 1 : index <= progress.match) return;
      const hint = logTerm > 0 ? log.findConflictByTerm(rejectHint, logTerm) : rejectHint;
      const next = progress.isProbing ? Math.min(index, hint + 1) : 0;
      progress.next = Math.max(next, progress.match + 1);
      progress.isProbing = true;
      progress.isPaused = false;
      this.#sendAppend(from, progress);
    } else if (index > progress.match || (index === progress.match && progress.isProbing)) {
      progress.match = index;
      progress.next = progress.isProbing ? index + 1 : Math.max(progress.next, index + 1);
      progress.isProbing = false;
      progress.isInSnapshot = false;
      progress.isPaused = false;
      if (this.#maybeCommit()) this.#broadcastAppend();
      else if (progress.next <= log.lastIndex) this.#sendAppend(from, progress);
    }
  }

  #findRead(context: Uint8Array): number {
    return this.#reads.findIndex(read => Buffer.compare(read.context, context) === 0);
  }

  /** readOnly.recvAck and readOnly.advance. */
  #acknowledgeRead(from: bigint, context: Uint8Array): void {
    const member = this.#member;
    const { voters } = member.membership;
    const position = this.#findRead(context);
    if (position === -1) return;
    const acks = this.#reads[position]?.acks.add(from);
    if (voters.filter(id => acks?.has(id)).length <= voters.length / 2) return;
    for (const { request, index } of this.#reads.splice(0, position + 1)) {
      const { from: to, entries } = request;
      if (to === member.id) member.requests.confirmRead({ index, entries });
      else member.send({ type: MessageType.ReadIndexResp, to, index, entries });
    }
  }

  #trackMembers(isActive: boolean): void {
    const { id: self, membership, log } = this.#member;
    const ids = [...membership.voters, ...membership.learners].filter(id => id !== self);
    for (const id of this.#progress.keys()) if (!ids.includes(id)) this.#progress.delete(id);
    const initial = { match: 0, next: log.lastIndex + 1, isProbing: true, isPaused: false };
    for (const id of ids)
      if (!this.#progress.has(id))
        this.#progress.set(id, { ...initial, isActive, isInSnapshot: false });
  }

  /** raft.maybeCommit. */
  #maybeCommit(): boolean {
    const { id: self, membership, log, term } = this.#member;
    const matches = membership.voters
      .map(id => (id === self ? log.lastIndex : (this.#progress.get(id)?.match ?? 0)))
      .sort((a, b) => b - a);
    const index = matches[Math.floor(matches.length / 2)] ?? 0;
    if (index <= log.commit || log.termAt(index) !== term) return false;
    this.#member.commitAsLeader(index);
    for (const request of this.#earlyReads.splice(0)) this.read(request);
    return true;
  }

  #broadcastAppend(): void {
    for (const [id, progress] of this.#progress) this.#sendAppend(id, progress);
  }

  /** If the snapshot does not arrive, the next probe is rejected. */
  async #sendSnapshot(to: bigint, progress: Progress): Promise<void> {
    const next = this.#member.applied + 1;
    Object.assign(progress, { next, isProbing: true, isPaused: true, isInSnapshot: true });
    await this.#member.sendSnapshot(to);
    progress.isInSnapshot = false;
  }

  /** raft.maybeSendAppend. */
  #sendAppend(to: bigint, progress: Progress): void {
    if (progress.isPaused || progress.isInSnapshot) return;
    const { log } = this.#member;
    const index = progress.next - 1;
    const logTerm = log.termAt(index);
    if (logTerm === undefined) {
      if (progress.isActive) void this.#sendSnapshot(to, progress);
      return;
    }
    const entries = log.slice(index);
    this.#member.send({ type: MessageType.App, to, index, logTerm, entries, commit: log.commit });
    if (progress.isProbing) progress.isPaused = true;
    else progress.next = log.lastIndex + 1;
  }
}
