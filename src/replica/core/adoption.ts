import type { Member } from '../../base/model/changes.ts';
import { ConfChangeType, decodeConfChange, encodeConfChange } from '../../etcd/wire/conf-change.ts';
import { message as raftMessage } from '../../etcd/wire/raft-message.ts';
import { type Entry, EntryType, type Message, MessageType } from '../../etcd/wire/types.ts';
import { isSyncerTerm } from './terms.ts';

/*
 * To adopt a running cluster of n members is to add n + 1 virtual members to it, after which it
 * cannot commit or elect without etcd-syncer. To release it is to remove them again.
 *
 * The cluster keeps its own leader meanwhile, because every second virtual member is "neutral": it
 * grants every vote and acknowledges every append, and stores nothing. The others never respond.
 * Virtual members are added in a fixed order and removed in the reverse order. In each of the
 * resulting configurations, a quorum is all its neutral members plus a majority of the real ones.
 * So the real members decide exactly as they did alone, whichever processes play the neutral ones.
 */

/** What one real member has applied of an adoption or release. */
export interface AdoptionView {
  /** True if the last virtual member has been removed. Read this before `listed`. */
  readonly isReleasing: boolean;
  /** How many of the virtual members it lists. */
  readonly listed: number;
}

export interface MembershipStep {
  readonly action: 'add' | 'remove';
  /** The virtual member's position in the order of addition. */
  readonly position: number;
}

/** Selects the neutral ones among all n + 1 virtual members, given in the order of addition. */
export function neutralMembers<M>(virtual: readonly M[]): readonly M[] {
  return virtual.filter((_, position) => (virtual.length - position) % 2 === 0);
}

/**
 * Returns a neutral member's response to a message, if it needs one.
 *
 * @param termLimit etcd-syncer leads the adopted cluster only in higher terms. A candidate with an
 *   entry of such a leader gets no vote, and the real members refuse one without it. Once that entry
 *   is committed, not even a process with an outdated data directory can undo the fence. A failed
 *   claim raises the members' terms too, so the entries of a real leader must not count.
 */
export function neutralResponse(received: Message, termLimit: number): Message | undefined {
  const { type, from: to, to: from, term, index, entries, context, logTerm } = received;
  const reply = { from, to, term };
  switch (type) {
    case MessageType.App:
      return raftMessage({ ...reply, type: MessageType.AppResp, index: index + entries.length });
    case MessageType.Heartbeat:
      // Copy the context, which is a view into the stream's read buffer.
      return raftMessage({
        ...reply,
        type: MessageType.HeartbeatResp,
        context: Uint8Array.from(context),
      });
    case MessageType.PreVote:
    case MessageType.Vote: {
      if (logTerm >= termLimit && isSyncerTerm(logTerm)) return undefined;
      const isPreVote = type === MessageType.PreVote;
      return raftMessage({
        ...reply,
        type: isPreVote ? MessageType.PreVoteResp : MessageType.VoteResp,
      });
    }
    default:
      return undefined;
  }
}

/**
 * Returns the membership change to propose next, or undefined if there is none. It is derived only
 * from facts that stay true, so a proposal is safe however late or often it arrives.
 *
 * A release first completes the adoption. An addition that is still in flight could otherwise take
 * effect after the release, whereas etcd never adds an ID that it has removed.
 *
 * @param total the number of virtual members
 * @param views from the real members that responded
 */
export function nextMembershipStep(
  goal: 'adopt' | 'release',
  total: number,
  views: readonly AdoptionView[],
): MembershipStep | undefined {
  if (views.length === 0) return undefined;
  const releasing = views.filter(({ isReleasing }) => isReleasing);
  if (releasing.length > 0) {
    const remaining = Math.min(...releasing.map(({ listed }) => listed));
    const isDue = goal === 'release' && remaining > 0;
    return isDue ? { action: 'remove', position: remaining - 1 } : undefined;
  }
  const added = Math.max(...views.map(({ listed }) => listed));
  if (added < total) return { action: 'add', position: added };
  return goal === 'release' ? { action: 'remove', position: total - 1 } : undefined;
}

/** True if every real member lists all virtual members. There are `total - 1` real members. */
export function isAdopted(total: number, views: readonly AdoptionView[]): boolean {
  const complete = views.filter(({ isReleasing, listed }) => !isReleasing && listed === total);
  return complete.length === total - 1;
}

/**
 * True if a majority of the real members responded, and all of those have removed every virtual
 * member. One that still listed some would need their votes in an election.
 */
export function isReleased(total: number, views: readonly AdoptionView[]): boolean {
  const isMajority = views.length > (total - 1) / 2;
  return isMajority && views.every(({ isReleasing, listed }) => isReleasing && listed === 0);
}

/**
 * True for any membership change but the adoption's own. The members may not have applied it yet,
 * and a claim that committed the removal of its own leader would leave them without one.
 */
export function isForeignChange({ type, data }: Entry, virtual: readonly bigint[]): boolean {
  if (type === EntryType.Normal) return false;
  if (type !== EntryType.ConfChange) return true;
  const change = decodeConfChange(data);
  return change.type !== ConfChangeType.AddNode || !virtual.includes(change.nodeId);
}

/** Encodes the ConfChange that adds a voter or a learner. `requestId` must not be zero. */
export function encodeAddition(member: Member, requestId: bigint): Uint8Array {
  const { id, name, peerUrls, isLearner } = member;
  // The ID is spliced in, because JSON.stringify cannot encode 64-bit integers.
  const rest = JSON.stringify({
    peerURLs: peerUrls,
    ...(isLearner && { isLearner }),
    ...(name !== '' && { name }),
  });
  return encodeConfChange({
    id: requestId,
    type: isLearner ? ConfChangeType.AddLearnerNode : ConfChangeType.AddNode,
    nodeId: id,
    context: new TextEncoder().encode(`{"id":${id},${rest.slice(1)}`),
  });
}
