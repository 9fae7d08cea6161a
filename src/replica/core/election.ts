import { type Message, MessageType } from '../../etcd/wire/types.ts';
import { nextLeadership } from './terms.ts';

/** Pause between two questions to a member. Less than its election timeout. */
const ASK_MS = 250;
/**
 * Time without a vote after which members count as following another leader. Members with a leader ignore vote
 * requests; after a former process of ours that lasts only for their election timeout.
 */
const FOLLOWED_MS = 10_000;
/** An index beyond the end of any log. */
const BEYOND = 2 ** 47;

/** The end of our log; undefined = a new log is to replace what the members have. */
export type LogEnd = { readonly index: number; readonly logTerm: number } | undefined;

export type Question = Partial<Message> & Pick<Message, 'type'>;

/** Our election as leader: the real members are asked for their terms, and then for their votes in a term above these. */
export class Election {
  readonly #size: number;
  readonly #heard = new Map<bigint, number>();
  readonly #votes = new Map<bigint, boolean>();
  /** The term that we campaign in; undefined = we don't campaign. */
  #term: number | undefined;
  #askedMs = Number.NEGATIVE_INFINITY;
  /** Time of the last answer, or of our last report that none comes. */
  #answeredMs = 0;

  /** @param size number of real members */
  constructor(size: number) {
    this.#size = size;
  }

  get isRunning(): boolean {
    return this.#term !== undefined;
  }

  /** True when a majority has told its terms, so one of them knows the newest term that was voted in. */
  get knowsTerms(): boolean {
    return this.isMajority(this.#heard.size);
  }

  isMajority(count: number): boolean {
    return count > this.#size / 2;
  }

  heard(from: bigint, term: number): void {
    this.#heard.set(from, Math.max(term, this.#heard.get(from) ?? 0));
  }

  left(member: bigint): void {
    this.#heard.delete(member);
  }

  /** The next term to campaign in, above what was heard and `highest`, our own last one. */
  nextTerm(highest: number, chance: number): number {
    return nextLeadership(Math.max(highest, ...this.#heard.values()), chance);
  }

  begin(term: number, nowMs: number): void {
    this.#term = term;
    this.#votes.clear();
    this.#askedMs = Number.NEGATIVE_INFINITY;
    this.#answeredMs = nowMs;
  }

  /** Ends the campaign, as we or another lead. A new campaign has to ask for the terms again. */
  end(): void {
    this.#term = undefined;
    this.#heard.clear();
    this.#askedMs = Number.NEGATIVE_INFINITY;
  }

  /** Returns the questions to send to members now; none until ASK_MS after the last ones. */
  questions(nowMs: number, members: readonly bigint[], log: LogEnd): [bigint, Question][] {
    if (nowMs - this.#askedMs < ASK_MS) return [];
    this.#askedMs = nowMs;
    const term = this.#term;
    const vote = {
      type: MessageType.Vote,
      ...(log ?? { index: BEYOND, logTerm: (term ?? 0) - 1 }),
    };
    return members.flatMap((id): [bigint, Question][] => [
      // A member answers this PreVote with its own term, whatever that is, and changes nothing.
      [id, { type: MessageType.PreVote, term: 1 }],
      ...(term === undefined || this.#votes.has(id) ? [] : [[id, vote] as [bigint, Question]]),
    ]);
  }

  /**
   * Takes a vote. `refused`: nobody else is voted for in our term, so a majority has entries that our log lacks. Those
   * members have not voted yet, and can be asked again.
   */
  voted({ from, term, reject }: Message): 'won' | 'refused' | undefined {
    if (term !== this.#term) return undefined;
    this.#votes.set(from, !reject);
    const votes = [...this.#votes.values()];
    if (this.isMajority(votes.filter(Boolean).length)) return 'won';
    if (!this.isMajority(votes.filter(isGranted => !isGranted).length)) return undefined;
    this.#votes.clear();
    return 'refused';
  }

  /** `outdated`: members are past our term. `ignored`: they are connected, and follow somebody else. */
  judge(nowMs: number): 'outdated' | 'ignored' | undefined {
    if (Math.max(...this.#heard.values()) > (this.#term ?? 0)) return 'outdated';
    if (this.#votes.size > 0 || !this.knowsTerms) this.#answeredMs = nowMs;
    if (nowMs - this.#answeredMs < FOLLOWED_MS) return undefined;
    this.#answeredMs = nowMs;
    return 'ignored';
  }
}
