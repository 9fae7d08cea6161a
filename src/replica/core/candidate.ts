import { EMPTY_BYTES } from '../../base/model/bytes.ts';
import { backoffMs } from '../../base/util/backoff.ts';
import { EntryType, type Message } from '../../etcd/wire/types.ts';
import { type CampaignRequest, Election, type LogEnd } from './election.ts';
import type { Claim, InjectedEntry } from './types.ts';

/** A raft leader starts with an empty entry: committing it commits all earlier entries. */
const EMPTY_ENTRY: InjectedEntry = { type: EntryType.Normal, data: EMPTY_BYTES };
const CLAIM_BACKOFF = { firstMs: 100, maxMs: 2_000 };

/**
 * The part of `Leader` that decides when it may campaign, and with which log. `Election` exchanges
 * the messages.
 */
export class Candidate {
  readonly election: Election;
  /**
   * True if there is no log, or the members rejected it in an election. The campaign is then to
   * replace their logs.
   */
  mustReplaceLog: boolean;
  /** True while the local log cannot grow until it is trimmed, which permits an early campaign. */
  isLogStuck = false;
  /**
   * The last source entry at the start of an early campaign: one that begins before the local log has
   * caught up with the source, because it has no room to. Raft's rules make it safe.
   */
  #earlyIndex: number | undefined;
  #surpassedIndex = 0;
  /**
   * The source's commit index at the last query; undefined if it must be queried before the next
   * campaign.
   */
  #sourceCommit: number | undefined;
  #claim: Claim | undefined;
  #claimCampaigns = 0;
  #claimDueMs: number | undefined;
  #hasWithdrawn = false;

  /** @param size the number of real members */
  constructor(size: number, hasLog: boolean, claim: Claim | undefined) {
    this.election = new Election(size);
    this.mustReplaceLog = !hasLog;
    this.#claim = claim;
    this.#sourceCommit = claim?.sourceIndex;
  }

  get isClaiming(): boolean {
    return this.#claim !== undefined;
  }

  get hasWithdrawn(): boolean {
    return this.#hasWithdrawn;
  }

  /** The last source entry of the log that lost an early campaign; 0 if none was lost. */
  get surpassedIndex(): number {
    return this.#surpassedIndex;
  }

  get needsSourceCommit(): boolean {
    return this.#sourceCommit === undefined;
  }

  /** The entries that start a leadership which continues the members' log. */
  get firstEntries(): readonly InjectedEntry[] {
    return this.#claim?.entries ?? [EMPTY_ENTRY];
  }

  setSourceCommit(index: number): void {
    this.#sourceCommit ??= index;
  }

  /** Call this when a leadership has ended, since its successor may send later entries. */
  forgetSourceCommit(): void {
    this.#sourceCommit = this.#claim?.sourceIndex;
  }

  endClaim(): void {
    this.#claim = undefined;
  }

  /** Ends all campaigning. */
  withdraw(): void {
    this.#hasWithdrawn = true;
    this.election.end();
  }

  /**
   * True if the local log has every source entry that a previous leader may have sent, or as
   * many as it can hold.
   *
   * @param sourceIndex the last source entry that is committed and stored locally
   * @param required the last source entry that the log map refers to
   */
  hasSourceEntries(sourceIndex: number, required: number): boolean {
    if (this.#sourceCommit === undefined || sourceIndex < required) return false;
    const mayBeginEarly = this.isLogStuck && !this.isClaiming && sourceIndex > this.#surpassedIndex;
    return sourceIndex >= this.#sourceCommit || mayBeginEarly;
  }

  /**
   * True while a claim waits before its next campaign. A claim overrides the members' leader lease, so
   * two instances could otherwise depose each other forever.
   */
  isBackingOff(nowMs: number, random: () => number): boolean {
    if (!this.isClaiming || this.#claimCampaigns === 0) return false;
    this.#claimDueMs ??= nowMs + random() * backoffMs(this.#claimCampaigns, CLAIM_BACKOFF);
    return nowMs < this.#claimDueMs;
  }

  /** @param sourceIndex as for `hasSourceEntries`; undefined if replication has ended */
  begin(term: number, nowMs: number, sourceIndex: number | undefined): void {
    const isEarly = sourceIndex !== undefined && sourceIndex < (this.#sourceCommit ?? 0);
    this.#earlyIndex = isEarly ? sourceIndex : undefined;
    if (this.isClaiming) this.#claimCampaigns += 1;
    this.#claimDueMs = undefined;
    this.election.begin(term, nowMs);
  }

  /** @param isForced true to ask the members to vote even if they have a leader */
  dueRequests(
    nowMs: number,
    members: readonly bigint[],
    log: LogEnd,
    isForced: boolean,
  ): [bigint, CampaignRequest][] {
    const offered = this.mustReplaceLog ? undefined : log;
    return this.election.dueRequests(nowMs, members, offered, isForced || this.isClaiming);
  }

  /**
   * One refusal defeats a claim, because the fence left all members with the same log. A refusal
   * after the election does not: the claim may be committed by then, and could not be rolled back.
   */
  recordVote(vote: Message): 'won' | 'refused' | undefined {
    const defeatsClaim = vote.reject && this.isClaiming && vote.term === this.election.term;
    return defeatsClaim ? 'refused' : this.election.recordVote(vote);
  }

  /**
   * Call this when the members have refused the log. Ends an early campaign and returns true: they
   * may just have later source entries, which is no reason to replace their logs.
   */
  concedeIfEarly(): boolean {
    if (this.#earlyIndex === undefined) return false;
    this.#surpassedIndex = this.#earlyIndex;
    this.election.end();
    return true;
  }
}
