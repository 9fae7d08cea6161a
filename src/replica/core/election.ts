import { type Message, MessageType } from '../../etcd/wire/types.ts';
import { CAMPAIGN_TRANSFER } from '../../raft/vote.ts';
import { nextLeadership } from './terms.ts';

/** Interval between requests to a member. Must be shorter than the member's election timeout. */
const REQUEST_INTERVAL_MS = 250;
/**
 * After this long without a vote response, the members are assumed to follow another leader. A
 * member that has a leader ignores vote requests. If that leader was a previous etcd-syncer
 * process, this lasts only one election timeout.
 */
const VOTE_TIMEOUT_MS = 10_000;
/**
 * How long the other votes may take, once those of a majority have decided nothing. Must be shorter
 * than the election timeout, after which a member without pre-vote leaves the term.
 */
const LATE_VOTES_MS = 500;
/**
 * An index beyond the end of any log. A candidate that will replace the members' logs claims it as
 * its last index, so that no member refuses its vote for being ahead.
 */
export const MAX_INDEX = 2 ** 47;

/**
 * The candidate's last entry; undefined if it campaigns to replace the members' logs with a new
 * one.
 */
export type LogEnd = { readonly index: number; readonly logTerm: number } | undefined;

export type CampaignRequest = Partial<Message> & Pick<Message, 'type'>;

/**
 * Runs etcd-syncer's campaign to lead the standby in replica mode. Only the real members, which are
 * the standby's actual etcd servers, vote. The campaign first learns their terms, then requests
 * their votes in a higher term (see terms.ts).
 */
export class Election {
  #size: number;
  readonly #memberTerms = new Map<bigint, number>();
  readonly #votes = new Map<bigint, boolean>();
  /** The term of the current campaign; undefined if none is running. */
  #term: number | undefined;
  #requestedMs = Number.NEGATIVE_INFINITY;
  /** When the timeout for a vote response was last restarted. */
  #waitingSinceMs = 0;
  #splitSinceMs: number | undefined;

  /** @param size the number of real members */
  constructor(size: number) {
    this.#size = size;
  }

  get term(): number | undefined {
    return this.#term;
  }

  get isRunning(): boolean {
    return this.#term !== undefined;
  }

  /**
   * True once a majority has reported its terms. At least one of those members knows the latest
   * term in which a leader was elected.
   */
  get knowsTerms(): boolean {
    return this.isMajority(this.#memberTerms.size);
  }

  isMajority(count: number): boolean {
    return count > this.#size / 2;
  }

  /** Ends any campaign, whose votes may be from former members. */
  resize(size: number): void {
    this.#size = size;
    this.end();
  }

  recordTerm(from: bigint, term: number): void {
    this.#memberTerms.set(from, Math.max(term, this.#memberTerms.get(from) ?? 0));
  }

  /** Makes the next requests due at once, for a member that has just connected. */
  hurry(): void {
    this.#requestedMs = Number.NEGATIVE_INFINITY;
  }

  forgetMember(member: bigint): void {
    this.#memberTerms.delete(member);
  }

  /**
   * Picks a term above all reported terms and above `highest`, the last term that etcd-syncer used.
   */
  nextTerm(highest: number, random: number): number {
    return nextLeadership(Math.max(highest, ...this.#memberTerms.values()), random);
  }

  begin(term: number, nowMs: number): void {
    this.#term = term;
    this.#clearVotes();
    this.#requestedMs = Number.NEGATIVE_INFINITY;
    this.#waitingSinceMs = nowMs;
  }

  /** Ends the campaign, whether won or lost. The next campaign has to learn the terms again. */
  end(): void {
    this.#term = undefined;
    this.#memberTerms.clear();
    this.#requestedMs = Number.NEGATIVE_INFINITY;
  }

  /**
   * Returns the requests that are due, at most once per REQUEST_INTERVAL_MS.
   *
   * @param isForced true to ask the members to vote even if they have a leader
   */
  dueRequests(
    nowMs: number,
    members: readonly bigint[],
    log: LogEnd,
    isForced: boolean,
  ): [bigint, CampaignRequest][] {
    if (members.length === 0 || nowMs - this.#requestedMs < REQUEST_INTERVAL_MS) return [];
    this.#requestedMs = nowMs;
    const term = this.#term;
    const vote = {
      type: MessageType.Vote,
      term: term ?? 0,
      ...(log ?? { index: MAX_INDEX, logTerm: (term ?? 0) - 1 }),
      ...(isForced && { context: CAMPAIGN_TRANSFER }),
    };
    return members.flatMap((id): [bigint, CampaignRequest][] => [
      // A member responds to a PreVote for term 1 with its current term, without changing its
      // state.
      [id, { type: MessageType.PreVote, term: 1 }],
      ...(term === undefined || this.#votes.has(id)
        ? []
        : [[id, vote] as [bigint, CampaignRequest]]),
    ]);
  }

  /**
   * Counts a vote. No other candidate uses this term, so `refused` means that a majority has
   * responded, and that too many members have entries that the candidate lacks for it to win. Those
   * members have not cast their vote, and can be asked again.
   */
  recordVote({ from, term, reject }: Message): 'won' | 'refused' | undefined {
    if (term !== this.#term) return undefined;
    this.#votes.set(from, !reject);
    const votes = [...this.#votes.values()];
    if (this.isMajority(votes.filter(Boolean).length)) return 'won';
    const canWin = this.isMajority(this.#size - votes.filter(isGranted => !isGranted).length);
    if (canWin || !this.isMajority(votes.length)) return undefined;
    this.#clearVotes();
    return 'refused';
  }

  /**
   * Returns `outdated` if a member has a higher term than the campaign, and `ignored` if a majority
   * is connected but follows another leader. `split` is like `refused`, except that members that do
   * not respond could still elect the candidate.
   */
  checkProgress(nowMs: number): 'outdated' | 'ignored' | 'split' | undefined {
    if (Math.max(...this.#memberTerms.values()) > (this.#term ?? 0)) return 'outdated';
    if (this.isMajority(this.#votes.size)) this.#splitSinceMs ??= nowMs;
    if (nowMs - (this.#splitSinceMs ?? nowMs) >= LATE_VOTES_MS) {
      this.#clearVotes();
      return 'split';
    }
    if (this.#votes.size > 0 || !this.knowsTerms) this.#waitingSinceMs = nowMs;
    if (nowMs - this.#waitingSinceMs < VOTE_TIMEOUT_MS) return undefined;
    this.#waitingSinceMs = nowMs;
    return 'ignored';
  }

  #clearVotes(): void {
    this.#votes.clear();
    this.#splitSinceMs = undefined;
  }
}
