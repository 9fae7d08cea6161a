import { changeMembers } from '../../../src/apply/membership.ts';
import { Refusal } from '../../../src/apply/refusal.ts';
import { semanticsOf } from '../../../src/apply/semantics.ts';
import type { Member, MembershipState } from '../../../src/base/model/changes.ts';
import { decodeConfChange } from '../../../src/etcd/wire/conf-change.ts';
import { Writer } from '../../../src/etcd/wire/cursor.ts';
import { decodePayload } from '../../../src/etcd/wire/internal-raft-request.ts';
import { type Entry, EntryType, type Request } from '../../../src/etcd/wire/types.ts';

export const VERSION = '3.6.5';
export const CLUSTER_VERSION = '3.6.0';
/** Each client write puts a new key with this prefix. */
export const WRITE_PREFIX = 'write-';
export const PROMOTION_KEY = '__etcd_syncer__/promoted-replica';
export const PRIMARY_KEY = '__etcd_syncer__/primary/a000-b000';
const SEMANTICS = semanticsOf(VERSION);

/** A member list. It is never modified. */
export interface Membership extends MembershipState {
  readonly voters: readonly bigint[];
  readonly learners: readonly bigint[];
}

/** A client's write, and through `previous` the history before it. */
export interface Write {
  readonly key: string;
  readonly revision: number;
  readonly previous: Write | undefined;
}

/** What a member has applied. */
export interface AppliedState {
  readonly membership: Membership;
  readonly revision: number;
  /** -1 before the first compaction. */
  readonly compacted: number;
  readonly lastWrite: Write | undefined;
  /** The value of PROMOTION_KEY. */
  readonly promotionKey?: string | undefined;
  /** The value of PRIMARY_KEY. */
  readonly primaryRecord?: string | undefined;
}

interface Applied {
  readonly state: AppliedState;
  readonly requestId: bigint;
  /** Why a membership change had no effect. */
  readonly refusal?: string;
}

export function membershipOf(list: Iterable<Member>, removed: ReadonlySet<bigint>): Membership {
  const sorted = [...list].sort((a, b) => (a.id < b.id ? -1 : 1));
  return {
    members: new Map(sorted.map(member => [member.id, member])),
    removed,
    clusterVersion: CLUSTER_VERSION,
    voters: sorted.filter(({ isLearner }) => !isLearner).map(({ id }) => id),
    learners: sorted.filter(({ isLearner }) => isLearner).map(({ id }) => id),
  };
}

/** membership.Member. The ID is spliced in, because JSON.stringify cannot encode it. */
export function memberJson({ id, name, peerUrls, clientUrls, isLearner }: Member): string {
  const rest = JSON.stringify({ peerURLs: peerUrls, name, clientURLs: clientUrls, isLearner });
  return `{"id":${id},${rest.slice(1)}`;
}

/** Returns the client writes, oldest first. */
export function writesOf({ lastWrite }: AppliedState): Write[] {
  const writes: Write[] = [];
  for (let write = lastWrite; write !== undefined; write = write.previous) writes.push(write);
  return writes.reverse();
}

/** InternalRaftRequest { 4 put { 1 key }, 100 header { 1 ID } } */
export function encodePut(key: string, requestId: bigint): Uint8Array {
  return new Writer(64)
    .bytesField(4, new Writer(32).textField(1, key).finish())
    .bytesField(100, new Writer(32).int64Field(1, requestId).finish())
    .finish();
}

/** EtcdServer.apply. Throws for an entry at which etcd would panic. */
export function applyEntry(state: AppliedState, { type, data }: Entry): Applied {
  if (type === EntryType.ConfChange) return applyConfChange(state, data);
  const payload = decodePayload(data, { v2Requests: true });
  if (payload.kind !== 'v3') return { state, requestId: 0n };
  return { state: applyRequest(state, payload.request), requestId: payload.header.id };
}

function applyConfChange(state: AppliedState, data: Uint8Array): Applied {
  const { id: requestId } = decodeConfChange(data);
  try {
    const { members, removed } = changeMembers(data, state.membership, SEMANTICS);
    return { state: { ...state, membership: membershipOf(members.values(), removed) }, requestId };
  } catch (error) {
    if (error instanceof Refusal) return { state, requestId, refusal: error.message };
    throw error;
  }
}

/** Only the primary record is written by transactions. They compare its value, or that a key is absent. */
function applyPrimaryTxn(
  state: AppliedState,
  { compare, success: [put] }: Request & { kind: 'txn' },
): AppliedState {
  if (put?.kind !== 'put' || put.key !== PRIMARY_KEY) throw new Error('this txn is not modelled');
  const textOf = (bytes: Uint8Array = new Uint8Array()): string => Buffer.from(bytes).toString();
  const holds = compare.every(
    ({ key, value }) => key !== PRIMARY_KEY || textOf(value) === (state.primaryRecord ?? ''),
  );
  return holds
    ? { ...state, revision: state.revision + 1, primaryRecord: textOf(put.value) }
    : state;
}

function applyRequest(state: AppliedState, request: Request): AppliedState {
  const { membership, compacted, lastWrite: previous } = state;
  if (request.kind === 'txn') return applyPrimaryTxn(state, request);
  if (request.kind === 'put' || request.kind === 'delete-range') {
    const [{ key }, revision] = [request, state.revision + 1];
    if (key === PROMOTION_KEY) {
      const value = request.kind === 'put' ? Buffer.from(request.value).toString() : undefined;
      return { ...state, revision, promotionKey: value };
    }
    // Other keys only serve to skip revisions.
    const lastWrite = key.startsWith(WRITE_PREFIX) ? { key, revision, previous } : previous;
    return { ...state, revision, lastWrite };
  }
  if (request.kind === 'compaction' && request.revision <= state.revision)
    return { ...state, compacted: Math.max(compacted, Number(request.revision)) };
  if (request.kind !== 'cluster-member-attr-set') return state;
  const { memberId, name, clientUrls } = request;
  if (!(membership.members.has(memberId) || membership.removed.has(memberId)))
    throw new Error(`panic: attributes of the unknown member ${name}`);
  const members = [...membership.members.values()].map(member =>
    member.id === memberId ? { ...member, name, clientUrls } : member,
  );
  return { ...state, membership: membershipOf(members, membership.removed) };
}
