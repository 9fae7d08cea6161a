import { compareBytes } from '../base/model/bytes.ts';
import type { LogTerms } from '../base/model/log-terms.ts';
import { message as raftMessage } from '../etcd/wire/raft-message.ts';
import type { Message } from '../etcd/wire/types.ts';
import { MessageType } from '../etcd/wire/types.ts';

const NO_NODE = 0n;
/**
 * raft's campaignTransfer: the context of a vote request caused by a leadership transfer (raft.go).
 */
export const CAMPAIGN_TRANSFER = new TextEncoder().encode('CampaignTransfer');

/** The state that a vote depends on, apart from the log. 0n means no node. */
interface Voter {
  readonly vote: bigint;
  readonly leader: bigint;
  readonly term: number;
}

/**
 * True if this node already voted for the sender, or has neither a vote nor a leader, or the
 * request is a pre-vote for a future term (raft.go Step, canVote).
 */
export function canVote(voter: Voter, { type, from, term }: Message): boolean {
  if (voter.vote === from) return true;
  if (voter.vote === NO_NODE && voter.leader === NO_NODE) return true;
  return type === MessageType.PreVote && term > voter.term;
}

/** True if the candidate's log is at least as up to date as the local log (raft log.isUpToDate). */
export function isUpToDate(
  { lastTerm, lastIndex }: LogTerms,
  { index, logTerm }: Message,
): boolean {
  // The term of the last local entry is unknown, so the logs cannot be compared.
  if (lastTerm === 0 && lastIndex > 0) return false;
  return logTerm > lastTerm || (logTerm === lastTerm && index >= lastIndex);
}

/**
 * True for a vote request from a leadership transfer, which is considered even while the leader is
 * alive.
 */
export function isLeadershipTransfer(received: Message): boolean {
  return compareBytes(received.context, CAMPAIGN_TRANSFER) === 0;
}

export function voteResponse(id: bigint, { from, term }: Message, granted: boolean): Message {
  return raftMessage({ type: MessageType.VoteResp, to: from, from: id, term, reject: !granted });
}

/** A grant carries the candidate's future term, and a rejection the local term. */
export function preVoteResponse(
  id: bigint,
  { from, term }: Message,
  granted: boolean,
  ownTerm: number,
): Message {
  const fields = { type: MessageType.PreVoteResp, to: from, from: id, reject: !granted };
  return raftMessage({ ...fields, term: granted ? term : ownTerm });
}
