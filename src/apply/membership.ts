import type { Change, Member, MembershipState } from '../base/model/changes.ts';
import {
  type ConfChangeMember,
  ConfChangeType,
  decodeConfChange,
  decodeConfChangeContext,
} from '../etcd/wire/conf-change.ts';
import { WireError } from '../etcd/wire/cursor.ts';
import { Refusal } from './refusal.ts';
import type { Semantics } from './types.ts';

/*
 * Computes how committed entries change the source's member list and cluster version. These arrive
 * as conf changes, as v3 requests or, from older releases, as v2 store requests. `Semantics` holds
 * the behavior that differs between etcd releases.
 */

/** Applies a conf change entry. */
export function applyConfChange(
  data: Uint8Array,
  state: MembershipState,
  semantics: Semantics,
): Change[] {
  return toChanges(changeMembers(data, state, semantics));
}

/**
 * Returns the membership after a conf change (EtcdServer.applyConfChange). Throws Refusal if the
 * change fails validation, which makes it a no-op (membership ValidateConfigurationChange). Throws
 * WireError for data that would crash every member.
 */
export function changeMembers(
  data: Uint8Array,
  state: MembershipState,
  semantics: Semantics,
): MembershipState {
  const change = decodeConfChange(data);
  const { nodeId: id, type } = change;
  if (!KNOWN_TYPES.has(type)) throw new WireError(`unknown conf change type ${type}`, 0);
  if (state.removed.has(id)) throw new Refusal('member was removed before');
  if (type === ConfChangeType.RemoveNode) return removeMember(id, state);
  const context = decodeConfChangeContext(change.context);
  if (type === ConfChangeType.UpdateNode) return updateMember(id, context, state, semantics);
  if (context.isPromote) return promoteMember(id, state);
  return addMember(id, type, context, state, semantics);
}

const KNOWN_TYPES: ReadonlySet<number> = new Set(Object.values(ConfChangeType));

function removeMember(id: bigint, state: MembershipState): MembershipState {
  if (!state.members.has(id)) throw new Refusal('member not found');
  const members = new Map(state.members);
  members.delete(id);
  return { ...state, members, removed: new Set(state.removed).add(id) };
}

function updateMember(
  id: bigint,
  context: ConfChangeMember,
  state: MembershipState,
  semantics: Semantics,
): MembershipState {
  const before = state.members.get(id);
  if (before === undefined) throw new Refusal('member not found');
  checkUrls(state, id, context.peerUrls);
  // A member update never sets the learner flag. Older releases copy the flag anyway, and so record
  // an updated learner as a voter.
  const isLearner = semantics.updateNodeKeepsLearner ? before.isLearner : context.isLearner;
  return withMember(state, { ...before, peerUrls: context.peerUrls, isLearner });
}

function promoteMember(id: bigint, state: MembershipState): MembershipState {
  const before = state.members.get(id);
  if (before === undefined) throw new Refusal('member not found');
  if (!before.isLearner) throw new Refusal('member is not a learner');
  return withMember(state, { ...before, isLearner: false });
}

function addMember(
  id: bigint,
  type: number,
  context: ConfChangeMember,
  state: MembershipState,
  semantics: Semantics,
): MembershipState {
  if (state.members.has(id)) throw new Refusal('member exists');
  checkUrls(state, id, context.peerUrls);
  const { name, peerUrls, clientUrls, isLearner } = context;
  if (isLearner && type === ConfChangeType.AddLearnerNode) {
    const learners = [...state.members.values()].filter(member => member.isLearner).length;
    if (learners >= semantics.maxLearners) throw new Refusal('too many learners');
  }
  return withMember(state, { id, name, peerUrls, clientUrls, isLearner });
}

/** Applies ClusterMemberAttrSet or its v2 equivalent. An unknown member is ignored. */
export function applyMemberAttributes(
  id: bigint,
  name: string,
  clientUrls: readonly string[],
  state: MembershipState,
): Change[] {
  const before = state.members.get(id);
  return before === undefined ? [] : toChanges(withMember(state, { ...before, name, clientUrls }));
}

export function applyClusterVersion(version: string, state: MembershipState): Change[] {
  return toChanges({ ...state, clusterVersion: version });
}

/** Deliberately not anchored: etcd matches it anywhere in the path (storeMemberAttributeRegexp). */
const V2_ATTRIBUTES = /\/0\/members\/[0-9A-Fa-f]{1,16}\/attributes/;
const V2_MEMBER_ID = /\/([0-9A-Fa-f]{1,16})\/[^/]*$/;
const V2_VERSION = '/0/version';

/** The v2 methods that modify keys. The others read keys or expire them. */
const V2_WRITES: ReadonlySet<string> = new Set(['PUT', 'POST', 'DELETE']);

/** True if a v2 request modifies client keys. etcd's own keys are under /0. */
export function isV2Write(method: string, path: string): boolean {
  return V2_WRITES.has(method) && !path.startsWith('/0/');
}

/**
 * Applies the only v2 requests that matter here: member attributes and the cluster version
 * (apply_v2.go).
 */
export function applyV2(
  method: string,
  path: string,
  value: string,
  state: MembershipState,
): Change[] {
  if (method !== 'PUT') return [];
  if (path === V2_VERSION) return applyClusterVersion(value, state);
  const id = V2_ATTRIBUTES.test(path) ? V2_MEMBER_ID.exec(path)?.[1] : undefined;
  if (id === undefined) return [];
  const { name, clientURLs } = parseAttributes(value);
  return applyMemberAttributes(BigInt(`0x${id}`), name, clientURLs, state);
}

function parseAttributes(value: string): { name: string; clientURLs: string[] } {
  let json: unknown;
  try {
    json = JSON.parse(value);
  } catch {
    // A member panics on invalid JSON, so this cannot occur in an entry that the source applied.
    return { name: '', clientURLs: [] };
  }
  const fields = (typeof json === 'object' && json !== null ? json : {}) as Record<string, unknown>;
  return {
    name: typeof fields.name === 'string' ? fields.name : '',
    clientURLs: Array.isArray(fields.clientURLs)
      ? fields.clientURLs.filter(url => typeof url === 'string')
      : [],
  };
}

function checkUrls(state: MembershipState, id: bigint, urls: readonly string[]): void {
  for (const member of state.members.values()) {
    if (member.id !== id && member.peerUrls.some(url => urls.includes(url))) {
      throw new Refusal('peer URL is in use');
    }
  }
}

function withMember(state: MembershipState, member: Member): MembershipState {
  return { ...state, members: new Map(state.members).set(member.id, member) };
}

function toChanges(state: MembershipState): Change[] {
  return [{ kind: 'membership', membership: state }];
}
