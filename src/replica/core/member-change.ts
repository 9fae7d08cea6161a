import {
  ConfChangeType,
  decodeConfChange,
  decodeConfChangeContext,
  encodeConfChange,
} from '../../etcd/wire/conf-change.ts';
import { WireError } from '../../etcd/wire/cursor.ts';
import type { ConfChange } from '../../etcd/wire/types.ts';

/** IDs of the standby's members. */
export interface StandbyMembers {
  readonly real: readonly bigint[];
  readonly own: readonly bigint[];
}

/** The ID in the JSON of a change, which is too large for JSON.parse. */
const ID = /^\s*\{\s*"id"\s*:\s*(\d{1,20})\b/;

/**
 * Returns why a change of members that was asked for at the standby can't be made; undefined = it can. Our members have
 * to stay the majority, or real members could elect a leader beside us. So a member that is to be replaced has to be
 * removed first.
 */
export function flawOfChange(data: Uint8Array, members: StandbyMembers): string | undefined {
  try {
    return flawOf(decodeConfChange(data), members);
  } catch (error) {
    if (error instanceof WireError) return `it is not understood: ${error.message}`;
    throw error;
  }
}

/**
 * Returns a change that answers the client of a refused one at once, as `Refusals` does for writes; undefined = no client can
 * be waiting. It promotes a voter, which always fails with "can only promote a learner member". Tools would take
 * "member not found" or "already exists" for success.
 */
export function refusalOfChange(data: Uint8Array, voter: bigint): Uint8Array | undefined {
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

function flawOf(change: ConfChange, { real, own }: StandbyMembers): string | undefined {
  const { id, type, nodeId, context } = change;
  if (id === 0n) return 'it has no number';
  if (own.includes(nodeId)) {
    return `${nodeId.toString(16)} is a member of etcd-syncer, without which nobody leads`;
  }
  const others = real.filter(member => member !== nodeId);
  if (type === ConfChangeType.RemoveNode) {
    return others.length === 0 ? 'it is the only real member' : undefined;
  }
  if (type === ConfChangeType.AddLearnerNode) return 'a learner would get nothing here';
  // A change whose context names another member than its node ID crashes members.
  const [, named] = ID.exec(new TextDecoder().decode(context)) ?? [];
  if (named === undefined || BigInt(named) !== nodeId) return 'it names no member';
  const { isPromote, isLearner, peerUrls } = decodeConfChangeContext(context);
  if (isPromote || isLearner || peerUrls.length === 0) return 'it names no voting member';
  if (type === ConfChangeType.UpdateNode || own.length > others.length + 1) return undefined;
  return 'remove the member that the new one is to replace before, for those of etcd-syncer have to stay the majority';
}
