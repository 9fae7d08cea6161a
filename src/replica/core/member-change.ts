import type { Member } from '../../base/model/changes.ts';
import {
  ConfChangeType,
  decodeConfChange,
  decodeConfChangeContext,
  encodeConfChange,
} from '../../etcd/wire/conf-change.ts';
import { WireError } from '../../etcd/wire/cursor.ts';
import type { ConfChange } from '../../etcd/wire/types.ts';
import { quorumOf } from './adoption.ts';
import type { LoggedChange } from './log-map.ts';
import { MAX_ATTRIBUTES_BYTES } from './proposal.ts';

/*
 * The rules for changing the standby's members. A change takes one or more steps, each of which is
 * committed before the next is chosen. After every step the virtual members are the majority, and a
 * quorum of the real ones is running. So a change that is interrupted needs no recovery.
 */

/** Extracts the member ID from a ConfChange's JSON context. JSON.parse would lose precision. */
const ID = /^\s*\{\s*"id"\s*:\s*(\d{1,20})\b/;

export interface MemberChange {
  readonly kind: 'add' | 'add-learner' | 'promote' | 'remove' | 'update';
  readonly memberId: bigint;
  /** Empty for `promote` and `remove`. */
  readonly peerUrls: readonly string[];
}

/** See `StandbyCluster`. */
export interface Membership {
  readonly real: readonly Member[];
  readonly nonVoters?: readonly Member[];
  readonly virtual: readonly Member[];
}

export type ChangeStep =
  /** Commit the requested change itself. */
  | { readonly kind: 'apply' }
  | { readonly kind: 'add-virtual' }
  /**
   * Erase the name of one of two members, so that it counts as unstarted. It exits once it is
   * removed, and the other one must not need its vote to learn of that removal.
   */
  | { readonly kind: 'erase-name'; readonly member: Member }
  /** `wait` becomes a refusal if it lasts. `conflict` is an addition that etcd would refuse too. */
  | { readonly kind: 'refuse' | 'wait' | 'conflict'; readonly reason: string };

/** Decodes a change that a member has proposed. Returns the reason if it is malformed. */
export function decodeMemberChange(data: Uint8Array): MemberChange | string {
  if (data.length > MAX_ATTRIBUTES_BYTES) return 'its URLs are too long';
  try {
    return changeOf(decodeConfChange(data));
  } catch (error) {
    if (error instanceof WireError) return `the request cannot be decoded: ${error.message}`;
    throw error;
  }
}

function changeOf({ id, type, nodeId: memberId, context }: ConfChange): MemberChange | string {
  if (id === 0n) return 'the request has no ID';
  if (type === ConfChangeType.RemoveNode) return { kind: 'remove', memberId, peerUrls: [] };
  // etcd panics if the member ID in the context differs from the node ID.
  const [, contextId] = ID.exec(new TextDecoder().decode(context)) ?? [];
  if (contextId === undefined || BigInt(contextId) !== memberId)
    return 'the member ID in the request is missing or inconsistent';
  const { isPromote, isLearner, peerUrls } = decodeConfChangeContext(context);
  if (peerUrls.length === 0 || !peerUrls.every(url => URL.canParse(url)))
    return 'the request has no valid peer URL';
  const kinds: Record<number, MemberChange['kind']> = isLearner
    ? { [ConfChangeType.AddLearnerNode]: 'add-learner' }
    : { [ConfChangeType.AddNode]: 'add', [ConfChangeType.UpdateNode]: 'update' };
  // A member asks for a promotion over HTTP, and never proposes one.
  const kind = isPromote ? undefined : kinds[type];
  return kind ? { kind, memberId, peerUrls } : 'the request does not match its type';
}

/**
 * @param membership must include every change in the standby's log
 * @param isInSync true for a member that has started and keeps up with the log
 */
export function nextChangeStep(
  change: MemberChange,
  membership: Membership,
  isInSync: (member: Member) => boolean,
): ChangeStep {
  const obstacle = findViolation(change, membership) ?? findDelay(change, membership, isInSync);
  if (obstacle !== undefined) return obstacle;
  const { kind, memberId } = change;
  const { real, nonVoters = [], virtual } = membership;
  if (kind === 'remove' || kind === 'update') {
    const member = real.find(({ id }) => id === memberId);
    const leavesOne = kind === 'remove' && member !== undefined && real.length === 2;
    return leavesOne ? { kind: 'erase-name', member } : { kind: 'apply' };
  }
  // A learner counts already, so that its promotion leaves its --initial-cluster valid.
  const servers = real.length + nonVoters.length + Number(kind !== 'promote');
  return { kind: virtual.length > servers ? 'apply' : 'add-virtual' };
}

/** For the removal of a virtual member, after which the others must still be the majority. */
export function nextRetirementStep({ real, nonVoters = [], virtual }: Membership): ChangeStep {
  return { kind: virtual.length - 1 > real.length + nonVoters.length ? 'apply' : 'add-virtual' };
}

/**
 * Also refuses what etcd would. A member may replay a change on a snapshot that has a later member
 * list, and would then accept it although all others have not.
 */
function findViolation(
  { kind, memberId, peerUrls }: MemberChange,
  { real, nonVoters = [], virtual }: Membership,
): ChangeStep | undefined {
  const refuse = (reason: string): ChangeStep => ({ kind: 'refuse', reason });
  const isTarget = ({ id }: Member): boolean => id === memberId;
  if (virtual.some(isTarget))
    return refuse(`${memberId.toString(16)} is a virtual member, which etcd-syncer manages itself`);
  if (kind === 'remove' && real.every(isTarget))
    return refuse('the only voting member that has started cannot be removed');
  const holder = [...real, ...nonVoters, ...virtual]
    .filter(member => !(kind === 'update' && isTarget(member)))
    .find(member => member.peerUrls.some(url => peerUrls.includes(url)));
  if (holder !== undefined) {
    const reason = `member ${holder.id.toString(16)} already has that peer URL`;
    return { kind: kind === 'update' ? 'refuse' : 'conflict', reason };
  }
  const learner = nonVoters.find(({ isLearner }) => isLearner);
  if (kind === 'add-learner' && learner !== undefined)
    return refuse(
      `a standby has one learner at most: promote or remove ${learner.id.toString(16)}`,
    );
  if (kind === 'promote' && learner?.id !== memberId) return refuse('the member is not a learner');
  // Some etcd releases would list it as a voter, although raft does not count it.
  if (kind === 'update' && learner?.id === memberId)
    return refuse("a learner's peer URL cannot be changed: remove it, and add it again");
  return undefined;
}

/** etcd's own check of the quorum counts the virtual members, and so passes too easily. */
function findDelay(
  { kind, memberId }: MemberChange,
  { real, nonVoters = [] }: Membership,
  isInSync: (member: Member) => boolean,
): ChangeStep | undefined {
  const wait = (reason: string): ChangeStep => ({ kind: 'wait', reason });
  const others = real.filter(({ id }) => id !== memberId);
  const addsVoter = kind === 'add' || kind === 'promote';
  if (!(addsVoter || (kind === 'remove' && others.length < real.length))) return undefined;
  const unstarted = nonVoters.find(({ isLearner }) => !isLearner);
  if (unstarted !== undefined)
    return wait(`member ${unstarted.id.toString(16)} has not started: start or remove it first`);
  if (kind === 'promote' && !nonVoters.every(isInSync))
    return wait('the learner has not caught up yet');
  // A second member counts only once it has started.
  const voters = kind === 'add' && real.length === 1 ? 1 : others.length + Number(addsVoter);
  const inSync = others.filter(isInSync).length + Number(kind === 'promote');
  if (inSync >= quorumOf(voters)) {
    const canCommit = real.filter(isInSync).length >= quorumOf(real.length);
    return canCommit
      ? undefined
      : wait('the current members have no quorum: start the others first');
  }
  return wait(
    `only ${inSync} of ${voters} voting members would be in sync, which is no quorum: start or remove the others first`,
  );
}

/**
 * Selects the virtual members to remove after a real one has left. A single spare one stays if the
 * standby began with it, so that replacing a member leaves the rest of the list as it was.
 *
 * @param removable those that no instance leads as, the most dispensable first
 * @param wasAdded true for a virtual member that the standby got when it grew
 */
export function surplusVirtualMembers(
  { real, nonVoters = [], virtual }: Membership,
  removable: readonly Member[],
  wasAdded: (member: Member) => boolean,
): readonly Member[] {
  const surplus = Math.max(0, virtual.length - (real.length + nonVoters.length + 1));
  return removable.filter(member => surplus > 1 || wasAdded(member)).slice(0, surplus);
}

/** Returns the list after a change that `nextChangeStep` has allowed. It may include it already. */
export function withChange(
  members: readonly Member[],
  { kind, memberId: id, peerUrls }: MemberChange,
): readonly Member[] {
  if (kind === 'remove') return members.filter(member => member.id !== id);
  if (kind === 'promote' || kind === 'update') {
    const changed = kind === 'promote' ? { isLearner: false } : { peerUrls };
    return members.map(member => (member.id === id ? { ...member, ...changed } : member));
  }
  if (members.some(member => member.id === id)) return members;
  const isLearner = kind === 'add-learner';
  return [...members, { id, name: '', peerUrls, clientUrls: [], isLearner }];
}

/** Returns the list after the log's changes up to `index`. It may include any of them already. */
export function withChangesUpTo(
  members: readonly Member[],
  changes: readonly LoggedChange[],
  index: number,
): readonly Member[] {
  return changes
    .filter(change => change.index <= index)
    .flatMap(decodeLogged)
    .reduce(withChange, members);
}

/** Unlike a member's proposal, an entry of the log may be a promotion. */
function decodeLogged({ data }: LoggedChange): readonly MemberChange[] {
  const entry = decodeConfChange(data);
  if (entry.type === ConfChangeType.AddNode && decodeConfChangeContext(entry.context).isPromote)
    return [{ kind: 'promote', memberId: entry.nodeId, peerUrls: [] }];
  const change = changeOf(entry);
  return typeof change === 'string' ? [] : [change];
}

/** True if the changes add the member, and do not remove it. */
export function isAddedBy(changes: readonly LoggedChange[], id: bigint): boolean {
  const kinds = changes
    .flatMap(decodeLogged)
    .flatMap(change => (change.memberId === id ? change.kind : []));
  return (kinds.includes('add') || kinds.includes('add-learner')) && !kinds.includes('remove');
}

export function encodeLearnerPromotion(nodeId: bigint, requestId: bigint): Uint8Array {
  const context = new TextEncoder().encode(`{"id":${nodeId},"isPromote":true}`);
  return encodeConfChange({ id: requestId, type: ConfChangeType.AddNode, nodeId, context });
}

/**
 * Builds a ConfChange that makes a rejected request fail immediately, as `WriteRejections` does for
 * writes. Returns undefined if no client can be waiting. The change promotes a voter, which always
 * fails with "can only promote a learner member". Tools would treat the alternatives, "member not
 * found" and "already exists", as success.
 */
export function encodeChangeRejection(data: Uint8Array, voter: bigint): Uint8Array | undefined {
  try {
    const { id } = decodeConfChange(data);
    return id === 0n ? undefined : encodeLearnerPromotion(voter, id);
  } catch (error) {
    if (error instanceof WireError) return undefined;
    throw error;
  }
}
