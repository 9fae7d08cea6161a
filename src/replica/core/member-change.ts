import {
  ConfChangeType,
  decodeConfChange,
  decodeConfChangeContext,
  encodeConfChange,
} from '../../etcd/wire/conf-change.ts';
import { WireError } from '../../etcd/wire/cursor.ts';
import type { ConfChange } from '../../etcd/wire/types.ts';

/** The IDs of the standby's members. */
export interface StandbyMembers {
  readonly real: readonly bigint[];
  readonly virtual: readonly bigint[];
}

/**
 * Extracts the member ID from the JSON context of a ConfChange. JSON.parse would lose precision.
 */
const ID = /^\s*\{\s*"id"\s*:\s*(\d{1,20})\b/;

/**
 * Validates a membership change that was requested at the standby. Returns the reason to reject it,
 * or undefined if it is allowed. The virtual members must remain the majority, or the real members
 * could elect a second leader. To replace a member, the old one must therefore be removed first.
 */
export function validateMemberChange(
  data: Uint8Array,
  members: StandbyMembers,
): string | undefined {
  try {
    return rejectionReason(decodeConfChange(data), members);
  } catch (error) {
    if (error instanceof WireError) return `the request cannot be decoded: ${error.message}`;
    throw error;
  }
}

/**
 * Builds a ConfChange that makes a rejected request fail immediately, as `WriteRejections` does for
 * writes. Returns undefined if no client can be waiting. The change promotes a voter, which always
 * fails with "can only promote a learner member". Tools would treat the alternatives, "member not
 * found" and "already exists", as success.
 */
export function encodeChangeRejection(data: Uint8Array, voter: bigint): Uint8Array | undefined {
  let id: bigint;
  try {
    ({ id } = decodeConfChange(data));
  } catch (error) {
    if (error instanceof WireError) return undefined;
    throw error;
  }
  if (id === 0n) return undefined;
  const context = new TextEncoder().encode(`{"id":${voter},"isPromote":true}`);
  return encodeConfChange({ id, type: ConfChangeType.AddNode, nodeId: voter, context });
}

function rejectionReason(
  change: ConfChange,
  { real, virtual }: StandbyMembers,
): string | undefined {
  const { id, type, nodeId, context } = change;
  if (id === 0n) return 'the request has no ID';
  if (virtual.includes(nodeId)) {
    return `${nodeId.toString(16)} is a virtual member, which etcd-syncer needs to lead the standby`;
  }
  const others = real.filter(member => member !== nodeId);
  if (type === ConfChangeType.RemoveNode) {
    return others.length === 0 ? 'the only real member cannot be removed' : undefined;
  }
  if (type === ConfChangeType.AddLearnerNode) return 'replica mode does not replicate to learners';
  // etcd panics if the member ID in the context differs from the node ID.
  const [, contextId] = ID.exec(new TextDecoder().decode(context)) ?? [];
  if (contextId === undefined || BigInt(contextId) !== nodeId)
    return 'the member ID in the request is missing or inconsistent';
  const { isPromote, isLearner, peerUrls } = decodeConfChangeContext(context);
  if (isPromote || isLearner || peerUrls.length === 0)
    return 'the request does not describe a voting member';
  if (type === ConfChangeType.UpdateNode || virtual.length > others.length + 1) return undefined;
  return 'the virtual members must remain the majority, so remove the old member before adding its replacement';
}
