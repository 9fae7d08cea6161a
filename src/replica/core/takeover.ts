import { message as raftMessage } from '../../etcd/wire/raft-message.ts';
import { type Message, MessageType } from '../../etcd/wire/types.ts';
import { MAX_INDEX } from './election.ts';
import { nextLeadership } from './terms.ts';

const INTERVAL_MS = 100;
/**
 * etcd's default election timeout. A member ignores other candidates for this long after a
 * heartbeat. It also limits how long a pre-vote counts, and how long a vote may take.
 */
const LEASE_MS = 1_000;

export interface TakeoverOptions {
  /** This instance's virtual member. */
  readonly id: bigint;
  /** The real members. */
  readonly members: readonly bigint[];
  /** Returns a random number between 0 and 1. */
  readonly random: () => number;
}

/**
 * Elects the active instance under --ha. The standby's real members vote, so no lock is needed. It
 * is a pure state machine.
 *
 * An instance cannot complete its log before it has the source's learner, and must not take the
 * learner from an instance that is still active. So it first wins a term in which it claims the
 * longest possible log. That is safe because it sends only heartbeats without a commit index in
 * that term, which change no log. The heartbeats keep other instances out while it replaces the
 * learner. `Leader` then wins a second election with its real log, under raft's usual rules.
 *
 * A pre-vote comes first, so that a member that alone has lost the leader keeps its term.
 */
export class Takeover {
  readonly #options: TakeoverOptions;
  #state: 'polling' | 'voting' | 'elected' | 'superseded' = 'polling';
  /** The term of the campaign; 0 until a majority has reported its terms. */
  #term = 0;
  readonly #memberTerms = new Map<bigint, number>();
  /** When each member last supported this instance in the current state. */
  readonly #support = new Map<bigint, number>();
  #sentMs = Number.NEGATIVE_INFINITY;
  #votingSinceMs = 0;

  constructor(options: TakeoverOptions) {
    this.#options = options;
  }

  get term(): number {
    return this.#term;
  }

  /** True once a member has entered a higher term than the one that was won. This is final. */
  get isSuperseded(): boolean {
    return this.#state === 'superseded';
  }

  /** True while a majority follows this instance, and so ignores other candidates. */
  isHeld(nowMs: number): boolean {
    return this.#state === 'elected' && this.#hasMajority(nowMs);
  }

  tick(nowMs: number): readonly Message[] {
    if (this.#state === 'voting' && nowMs - this.#votingSinceMs >= LEASE_MS) this.#enter('polling');
    if (this.isSuperseded || nowMs - this.#sentMs < INTERVAL_MS) return [];
    // Votes are requested once. If another instance has won, a repeated request could reach a
    // member just when that instance's second election has left it without a leader.
    this.#sentMs = this.#state === 'voting' ? Number.POSITIVE_INFINITY : nowMs;
    const { id: from, members } = this.#options;
    const requests = this.#requests(nowMs);
    return members.flatMap(to => requests.map(request => raftMessage({ from, to, ...request })));
  }

  step(received: Message, nowMs: number): readonly Message[] {
    const { id, members } = this.#options;
    const { type, from, to, term, reject } = received;
    // A PreVote carries a term that the member has not entered.
    if (to !== id || !members.includes(from) || type === MessageType.PreVote) return [];
    if (type === MessageType.PreVoteResp && !reject && term > 1) {
      if (this.#state === 'polling' && term === this.#term) this.#count(from, nowMs, 'voting');
    } else if (this.#state === 'polling') this.#learnTerm(from, term);
    else if (term > this.#term) this.#enter(this.#state === 'voting' ? 'polling' : 'superseded');
    else if (term === this.#term && !reject) this.#handleResponse(received, nowMs);
    return this.tick(nowMs);
  }

  #handleResponse({ type, from, context }: Message, nowMs: number): void {
    if (this.#state === 'voting' && type === MessageType.VoteResp)
      this.#count(from, nowMs, 'elected');
    else if (this.#state === 'elected' && type === MessageType.HeartbeatResp) {
      // The member's lease began after the heartbeat was sent, however late the response is read.
      if (context.length === 8) this.#support.set(from, Buffer.from(context).readDoubleBE());
    }
  }

  #requests(nowMs: number): (Partial<Message> & Pick<Message, 'type'>)[] {
    const term = this.#term;
    if (this.#state === 'elected') {
      const context = Buffer.alloc(8);
      context.writeDoubleBE(nowMs);
      return [{ type: MessageType.Heartbeat, term, context }];
    }
    const candidacy = { term, index: MAX_INDEX, logTerm: term - 1 };
    if (this.#state === 'voting') return [{ type: MessageType.Vote, ...candidacy }];
    // A member responds to a PreVote for term 1 with its current term, even if it has a leader.
    const query = { type: MessageType.PreVote, term: 1 };
    return term === 0 ? [query] : [query, { type: MessageType.PreVote, ...candidacy }];
  }

  #learnTerm(from: bigint, term: number): void {
    if (term === 0) return;
    this.#memberTerms.set(from, term);
    const highest = Math.max(...this.#memberTerms.values());
    if (highest < this.#term || !this.#isMajority(this.#memberTerms.size)) return;
    this.#term = nextLeadership(highest, this.#options.random());
    this.#enter('polling');
  }

  #count(from: bigint, nowMs: number, next: 'voting' | 'elected'): void {
    this.#support.set(from, nowMs);
    if (!this.#hasMajority(nowMs)) return;
    this.#votingSinceMs = nowMs;
    this.#enter(next);
  }

  #enter(state: 'polling' | 'voting' | 'elected' | 'superseded'): void {
    this.#state = state;
    this.#support.clear();
    this.#sentMs = Number.NEGATIVE_INFINITY;
  }

  #hasMajority(nowMs: number): boolean {
    const recent = [...this.#support.values()].filter(atMs => nowMs - atMs < LEASE_MS);
    return this.#isMajority(recent.length);
  }

  #isMajority(count: number): boolean {
    return count > this.#options.members.length / 2;
  }
}
