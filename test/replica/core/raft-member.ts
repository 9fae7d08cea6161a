import { message } from '../../../src/etcd/wire/raft-message.ts';
import { type Entry, type Message, MessageType } from '../../../src/etcd/wire/types.ts';

const ELECTION_MS = 1_000;
const NONE = 0n;
const CAMPAIGN_TRANSFER = 'CampaignTransfer';

export interface ModelEntry {
  readonly term: number;
  /** `own`, `setup`, or the index of an entry of the source. */
  readonly what: 'own' | 'setup' | number;
}

/** An injected entry is empty or starts with this byte. A source entry holds its own index. */
export const INJECTED_MARK = 0xff;

export function sourceData(index: number): Uint8Array {
  return Buffer.from(String(index));
}

/**
 * Models a real member of the standby: its raft logic (Step, handleAppendEntries, handleHeartbeat
 * and restore in raft.go of 3.5 and 3.6), and a state machine that accepts source entries only in
 * order. Throws where etcd would panic or the member would diverge from the source.
 */
export class RaftMember {
  readonly id: bigint;
  /** The source entries without effect, which the member need not receive. */
  readonly padding = new Set<number>();
  readonly #voters: number;
  readonly #preVotes: boolean;
  term = 1;
  #vote = NONE;
  #lead = NONE;
  #lastContactMs = 0;
  #timeoutMs = ELECTION_MS;
  /** The position of the snapshot that precedes the log. */
  #base = { index: 0, term: 0 };
  #entries: ModelEntry[] = [];
  #committed = 0;
  #applied = 0;
  /** The index of the last source entry applied. */
  source = 0;
  #outbox: Message[] = [];

  /** @param voters the number of members of the standby, including virtual ones */
  constructor(id: bigint, voters: number, preVotes: boolean) {
    this.id = id;
    this.#voters = voters;
    this.#preVotes = preVotes;
    this.#bootstrap();
  }

  get last(): number {
    return this.#base.index + this.#entries.length;
  }

  get committed(): number {
    return this.#committed;
  }

  /** Simulates a lost disk: the member bootstraps again. */
  wipe(): void {
    this.term = 1;
    this.source = 0;
    this.#bootstrap();
  }

  restart(nowMs: number): void {
    this.#lead = NONE;
    this.#lastContactMs = nowMs;
  }

  tick(nowMs: number, random: number): Message[] {
    if (nowMs - this.#lastContactMs >= this.#timeoutMs) {
      this.#lastContactMs = nowMs;
      this.#timeoutMs = ELECTION_MS * (1 + random);
      this.#lead = NONE;
      if (this.#preVotes) this.#requestVote(MessageType.PreVote, this.term + 1);
      else {
        this.term += 1;
        this.#vote = this.id;
        this.#requestVote(MessageType.Vote, this.term);
      }
    }
    return this.#drainOutbox();
  }

  step(received: Message, nowMs: number): Message[] {
    if (this.#admit(received, nowMs)) this.#dispatch(received, nowMs);
    return this.#drainOutbox();
  }

  #bootstrap(): void {
    this.#vote = NONE;
    this.#lead = NONE;
    this.#base = { index: 0, term: 0 };
    this.#entries = Array.from({ length: this.#voters }, () => ({ term: 1, what: 'setup' }));
    this.#committed = this.#voters;
    this.#applied = this.#voters;
  }

  #admit({ type, term, from, context }: Message, nowMs: number): boolean {
    const isVote = type === MessageType.Vote || type === MessageType.PreVote;
    if (term > this.term) {
      const isForced = Buffer.from(context).toString() === CAMPAIGN_TRANSFER;
      const hasLeader = this.#lead !== NONE && nowMs - this.#lastContactMs < ELECTION_MS;
      if (isVote && !isForced && hasLeader) return false;
      if (type === MessageType.PreVote) return true;
      this.term = term;
      this.#vote = NONE;
      this.#lead = isVote ? NONE : from;
      this.#lastContactMs = nowMs;
      return true;
    }
    if (term === this.term) return true;
    const isFromLeader = type === MessageType.Heartbeat || type === MessageType.App;
    if (isFromLeader) this.#respond(from, { type: MessageType.AppResp });
    else if (type === MessageType.PreVote) {
      this.#respond(from, { type: MessageType.PreVoteResp, reject: true });
    }
    return false;
  }

  #dispatch(received: Message, nowMs: number): void {
    const { type, from, term, index, logTerm, commit, context } = received;
    if (type === MessageType.Vote || type === MessageType.PreVote) {
      const isFree = this.#vote === NONE && this.#lead === NONE;
      const isPre = type === MessageType.PreVote;
      const mayVote = this.#vote === from || isFree || (isPre && term > this.term);
      const lastTerm = this.#termAt(this.last);
      const isUpToDate = logTerm > lastTerm || (logTerm === lastTerm && index >= this.last);
      const answer = isPre ? MessageType.PreVoteResp : MessageType.VoteResp;
      const granted = mayVote && isUpToDate;
      this.#respond(from, { type: answer, reject: !granted, term: granted ? term : this.term });
      if (granted && !isPre) {
        this.#vote = from;
        this.#lastContactMs = nowMs;
      }
      return;
    }
    this.#lead = from;
    this.#lastContactMs = nowMs;
    if (type === MessageType.App) this.#append(received);
    else if (type === MessageType.Heartbeat) {
      this.#commitTo(commit);
      this.#respond(from, { type: MessageType.HeartbeatResp, context });
    } else if (type === MessageType.Snap) this.#restore(received);
  }

  #append({ from, index, logTerm, entries, commit }: Message): void {
    if (index < this.#committed) {
      this.#respond(from, { type: MessageType.AppResp, index: this.#committed });
      return;
    }
    if (this.#termAt(index) !== logTerm) {
      let hint = Math.min(index, this.last);
      while (this.#preVotes && hint > this.#base.index && this.#termAt(hint) > logTerm) hint -= 1;
      const answer = { reject: true, rejectHint: hint, index };
      const hintTerm = this.#preVotes ? this.#termAt(hint) : 0;
      this.#respond(from, { type: MessageType.AppResp, ...answer, logTerm: hintTerm });
      return;
    }
    for (const entry of entries) {
      if (this.#termAt(entry.index) === entry.term && entry.index <= this.last) continue;
      if (entry.index <= this.#committed)
        throw new Error(`conflict at committed index ${entry.index}`);
      if (entry.index > this.last + 1) throw new Error(`gap before ${entry.index}`);
      this.#entries.length = entry.index - this.#base.index - 1;
      this.#entries.push({ term: entry.term, what: classifyEntry(entry) });
    }
    const last = index + entries.length;
    this.#commitTo(Math.min(commit, last));
    this.#respond(from, { type: MessageType.AppResp, index: last });
  }

  #restore({ from, snapshot, context }: Message): void {
    if (snapshot === undefined) throw new Error('MsgSnap has no snapshot');
    const { index, term } = snapshot;
    if (index > this.#committed) {
      if (this.#termAt(index) === term) this.#commitTo(index);
      else {
        this.#base = { index, term };
        this.#entries = [];
        this.#committed = index;
        this.#applied = index;
        const source = Number(Buffer.from(context).toString());
        if (source < this.source)
          throw new Error(`snapshot rolls back from source index ${this.source} to ${source}`);
        this.source = source;
      }
    }
    this.#respond(from, { type: MessageType.AppResp, index: this.#committed });
  }

  #commitTo(index: number): void {
    if (index <= this.#committed) return;
    if (index > this.last)
      throw new Error(`commit index ${index} is beyond last index ${this.last}`);
    this.#committed = index;
    for (; this.#applied < index; this.#applied += 1) {
      const { what } = this.#entries[this.#applied - this.#base.index] as ModelEntry;
      if (typeof what !== 'number') continue;
      while (what > this.source + 1 && this.padding.has(this.source + 1)) this.source += 1;
      if (what !== this.source + 1)
        throw new Error(`source entry ${what} is applied after ${this.source}`);
      this.source = what;
    }
  }

  /** Returns -1, which matches no term, for an index outside the log. */
  #termAt(index: number): number {
    if (index === this.#base.index) return this.#base.term;
    return this.#entries[index - this.#base.index - 1]?.term ?? -1;
  }

  #requestVote(type: number, term: number): void {
    const log = { index: this.last, logTerm: this.#termAt(this.last) };
    this.#outbox.push(message({ type, from: this.id, term, ...log }));
  }

  #respond(to: bigint, fields: Partial<Message> & Pick<Message, 'type'>): void {
    this.#outbox.push(message({ from: this.id, to, term: this.term, ...fields }));
  }

  #drainOutbox(): Message[] {
    const out = this.#outbox;
    this.#outbox = [];
    return out;
  }
}

function classifyEntry({ data }: Entry): 'own' | number {
  return data.length === 0 || data[0] === INJECTED_MARK
    ? 'own'
    : Number(Buffer.from(data).toString());
}
