import { EMPTY_BYTES } from '../../base/model/bytes.ts';
import type { Member } from '../../base/model/changes.ts';
import { Reader, WireError, Writer } from './cursor.ts';
import type { ConfChange } from './types.ts';

/*
 * raftpb.ConfChange: 1 id, 2 type (0 AddNode, 1 RemoveNode, 2 UpdateNode, 3 AddLearnerNode),
 * 3 nodeID, 4 context = JSON of the member (etcd membership.ConfigChangeContext), none for RemoveNode.
 */

export const ConfChangeType = {
  AddNode: 0,
  RemoveNode: 1,
  UpdateNode: 2,
  AddLearnerNode: 3,
} as const;

/** Decodes the data of a conf change entry. Throws WireError. */
export function decodeConfChange(data: Uint8Array): ConfChange {
  const reader = new Reader(data);
  let id = 0n;
  let type = 0;
  let nodeId = 0n;
  let context = EMPTY_BYTES;
  while (!reader.done) {
    const tag = reader.tag();
    if (tag === 0x08) id = reader.uint64();
    else if (tag === 0x10) type = reader.int32();
    else if (tag === 0x18) nodeId = reader.uint64();
    else if (tag === 0x22) context = reader.slice();
    else if (tag >>> 3 <= 4)
      throw new WireError('conf change field has the wrong wire type', reader.pos);
    else reader.skip(tag);
  }
  return { id, type, nodeId, context };
}

export function encodeConfChange(change: ConfChange): Uint8Array {
  const writer = new Writer(64 + change.context.length);
  writer.int64Field(1, change.id).int64Field(2, BigInt(change.type)).int64Field(3, change.nodeId);
  if (change.context.length > 0) writer.bytesField(4, change.context);
  return writer.finish();
}

/**
 * The member described by a conf change's context. Its ID is omitted, because etcd requires it to
 * equal nodeID.
 */
export interface ConfChangeMember {
  readonly name: string;
  readonly peerUrls: readonly string[];
  readonly clientUrls: readonly string[];
  readonly isLearner: boolean;
  readonly isPromote: boolean;
}

/** Parses the JSON context. Throws WireError if it is not a JSON object. */
export function decodeConfChangeContext(context: Uint8Array): ConfChangeMember {
  let json: unknown;
  try {
    // JSON.parse rounds the member ID. That is harmless: it is the only number here, and nodeID is
    // used instead.
    json = JSON.parse(new TextDecoder().decode(context));
  } catch {
    throw new WireError('conf change context is not JSON', 0);
  }
  if (typeof json !== 'object' || json === null || Array.isArray(json)) {
    throw new WireError('conf change context is not an object', 0);
  }
  const fields = json as Record<string, unknown>;
  return {
    name: typeof fields.name === 'string' ? fields.name : '',
    peerUrls: stringsIn(fields.peerURLs),
    clientUrls: stringsIn(fields.clientURLs),
    isLearner: fields.isLearner === true,
    isPromote: fields.isPromote === true,
  };
}

/** Reads a list of URLs from a member's JSON, in which Go writes an empty list as null. */
export function stringsIn(value: unknown): string[] {
  return Array.isArray(value) ? value.filter(item => typeof item === 'string') : [];
}

/** Encodes the ConfChange that adds a voter or a learner. `requestId` must not be zero. */
export function encodeAddition(member: Member, requestId: bigint): Uint8Array {
  const type = member.isLearner ? ConfChangeType.AddLearnerNode : ConfChangeType.AddNode;
  return encodeMemberChange(type, member, requestId);
}

/** Encodes the ConfChange that sets a member's peer URLs. */
export function encodeUpdate(member: Member, requestId: bigint): Uint8Array {
  return encodeMemberChange(ConfChangeType.UpdateNode, member, requestId);
}

function encodeMemberChange(
  type: ConfChange['type'],
  member: Member,
  requestId: bigint,
): Uint8Array {
  const context = new TextEncoder().encode(encodeMemberJson({ ...member, clientUrls: [] }));
  return encodeConfChange({ id: requestId, type, nodeId: member.id, context });
}

/** Encodes a member as etcd does (membership.Member). */
export function encodeMemberJson({ id, name, peerUrls, clientUrls, isLearner }: Member): string {
  // The ID is spliced in, because JSON.stringify cannot encode 64-bit integers.
  const rest = JSON.stringify({
    peerURLs: peerUrls,
    ...(isLearner && { isLearner }),
    ...(name !== '' && { name }),
    ...(clientUrls.length > 0 && { clientURLs: clientUrls }),
  });
  return `{"id":${id},${rest.slice(1)}`;
}
