import { type Message, MessageType } from '../../wire/types.ts';
import { nextLeadership } from './terms.ts';

/** Between two questions to a member. Less than its election timeout. */
const ASK_MS = 250;
/** Members that follow somebody ignore who asks for votes. After a former life of ours that lasts for their election timeout. */
const FOLLOWED_MS = 10_000;
/** Further than any log reaches. */
const BEYOND = 2 ** 47;

/** The end of a log; undefined = of one that is to take the place of what the members have. */
export type LogEnd = { readonly index: number; readonly logTerm: number } | undefined;

export type Question = Partial<Message> & Pick<Message, 'type'>;

/** How we come to lead: the real members are asked for their terms, and then for their votes in a term above these. */
export class Election {
  readonly #size: number;
  readonly #heard = new Map<bigint, number>();
  readonly #votes = new Map<bigint, boolean>();
  /** That we campaign in; undefined = in none. */
  #term: number | undefined;
  #askedMs = Number.NEGATIVE_INFINITY;
  /** When we had an answer last, or have said that there is none. */
  #answeredMs = 0;

  /** @param size number of real members */
  constructor(size: number) {
    this.#size = size;
  }

  get isRunning(): boolean {
    return this.#term !== undefined;
  }

  /** Enough members have told their term, so one of them knows the newest that was voted for. */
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

  /** Somebody leads, we or another. Who wants to campaign again has to ask for terms again. */
  end(): void {
    this.#term = undefined;
    this.#heard.clear();
    this.#askedMs = Number.NEGATIVE_INFINITY;
  }

  /** What a member is asked now; none between two questions. */
  questions(nowMs: number, members: readonly bigint[], log: LogEnd): [bigint, Question][] {
    if (nowMs - this.#askedMs < ASK_MS) return [];
    this.#askedMs = nowMs;
    const term = this.#term;
    const vote = {
      type: MessageType.Vote,
      ...(log ?? { index: BEYOND, logTerm: (term ?? 0) - 1 }),
    };
    return members.flatMap((id): [bigint, Question][] => [
      // Whatever its term is, a member answers this with it, and changes nothing.
      [id, { type: MessageType.PreVote, term: 1 }],
      ...(term === undefined || this.#votes.has(id) ? [] : [[id, vote] as [bigint, Question]]),
    ]);
  }

  /**
   * Takes a vote. `refused`: nobody else is voted for in our term, so a majority has what our log has not. It has not voted yet, and can
   * be asked again.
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

  /** `outdated`: members are past our term. `ignored`: they are there, and follow somebody else. */
  judge(nowMs: number): 'outdated' | 'ignored' | undefined {
    if (Math.max(...this.#heard.values()) > (this.#term ?? 0)) return 'outdated';
    if (this.#votes.size > 0 || !this.knowsTerms) this.#answeredMs = nowMs;
    if (nowMs - this.#answeredMs < FOLLOWED_MS) return undefined;
    this.#answeredMs = nowMs;
    return 'ignored';
  }
}
