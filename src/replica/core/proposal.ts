import { EMPTY_BYTES } from '../../base/model/bytes.ts';
import { WireError } from '../../etcd/wire/cursor.ts';
import { decodePayload } from '../../etcd/wire/internal-raft-request.ts';
import { type KindWith, kindsWith } from '../../etcd/wire/request-traits.ts';
import { type Entry, EntryType, type Payload, type Request } from '../../etcd/wire/types.ts';
import { fieldsOf } from './rewrite.ts';

const READ_ONLY_REQUESTS = kindsWith('query');
/**
 * Limits for an injected request, which the leader's record stores. A query holds little more than
 * a user's or role's name, and etcd proposes it before it checks any permission.
 */
const MAX_QUERY_BYTES = 4 * 1024;
export const MAX_ATTRIBUTES_BYTES = 64 * 1024;
/** InternalRaftRequest: 1012 authenticate { 1 name, 3 simple_token }. */
const LOGIN_TAG = 0x1fa2;
const NAME_TAG = 0x0a;
const SIMPLE_TOKEN_TAG = 0x1a;
/** AlarmRequest.AlarmAction and AlarmType. */
const GET_ALARMS = 0;
const DEACTIVATE = 2;
const NO_SPACE = 1;
/** The v2 path at which members up to etcd 3.5 publish their attributes. */
const ATTRIBUTES = /^\/0\/members\/([0-9a-f]{1,16})\/attributes$/;

/**
 * How etcd-syncer, as the standby's leader, handles an entry that a standby member proposes:
 *
 * - own: it concerns only the standby and changes no key, as a login does. It is inserted into the
 *   standby's log between the source's entries ("injected").
 * - write: a client write, which only the source may accept.
 * - no-space: the member has exceeded its own quota.
 * - alarm: any other new alarm. It would stop the standby or, if forwarded, the source, so it is
 *   rejected with an error.
 * - oversized: it is too large to be injected, and is rejected with an error.
 * - downgrade: a step of `etcdctl downgrade`, which a standby does not support. It is rejected too.
 * - refused: no member should propose this, so it is dropped.
 */
export type ProposalKind =
  'own' | 'write' | 'no-space' | 'alarm' | 'oversized' | 'downgrade' | 'refused';

/** Decides how to handle an entry that the real member `from` has proposed. */
export function classifyProposal({ type, data }: Entry, from: bigint): ProposalKind {
  const payload = type === EntryType.Normal ? tryDecode(data) : undefined;
  if (payload === undefined) return 'refused';
  const kind = classifyPayload(payload, from);
  if (kind !== 'own' || data.length <= MAX_QUERY_BYTES) return kind;
  return isQuery(data) || data.length > MAX_ATTRIBUTES_BYTES ? 'oversized' : 'own';
}

/** True for a login or query, which a member may miss without any effect on its data. */
export function isQuery(data: Uint8Array): boolean {
  const payload = tryDecode(data);
  if (payload?.kind !== 'v3') return false;
  const { request } = payload;
  return request.kind === 'alarm'
    ? request.action === GET_ALARMS
    : READ_ONLY_REQUESTS.has(request.kind);
}

/** @param data any entry's, including that of a membership change */
export function isLogin(data: Uint8Array): boolean {
  const payload = tryDecode(data);
  return payload?.kind === 'v3' && payload.request.kind === 'authenticate';
}

export interface Login {
  /** The request's ID. */
  readonly id: bigint;
  readonly user: string;
}

/** Returns undefined unless the entry is a login that yields a simple token, rather than a JWT. */
export function simpleLoginOf(data: Uint8Array): Login | undefined {
  const payload = tryDecode(data);
  if (payload?.kind !== 'v3' || payload.request.kind !== 'authenticate') return undefined;
  const field = (message: Uint8Array, tag: number): Uint8Array =>
    fieldsOf(message, tag).at(-1) ?? EMPTY_BYTES;
  const login = field(data, LOGIN_TAG);
  if (field(login, SIMPLE_TOKEN_TAG).length === 0) return undefined;
  return { id: payload.header.id, user: Buffer.from(field(login, NAME_TAG)).toString() };
}

function tryDecode(data: Uint8Array): Payload | undefined {
  try {
    return decodePayload(data, { v2Requests: true });
  } catch (error) {
    if (error instanceof WireError) return undefined;
    throw error;
  }
}

function classifyPayload(payload: Payload, from: bigint): ProposalKind {
  if (payload.kind === 'empty') return 'refused';
  if (payload.kind === 'v2') {
    // Publishing attributes for an unknown member would make all members panic, again at every
    // restart.
    const [, member] = ATTRIBUTES.exec(payload.path) ?? [];
    const isPublish = payload.method === 'PUT' && member !== undefined;
    return isPublish && BigInt(`0x${member}`) === from ? 'own' : 'refused';
  }
  // A request without an ID makes etcd panic.
  return payload.header.id === 0n ? 'refused' : classifyRequest(payload.request, from);
}

/**
 * Returns the member whose attributes an injected entry publishes; undefined for any other entry.
 * Throws WireError if the entry is malformed.
 */
export function publishedBy(data: Uint8Array): bigint | undefined {
  const payload = decodePayload(data, { v2Requests: true });
  if (payload.kind === 'v2') {
    const [, member] = ATTRIBUTES.exec(payload.path) ?? [];
    return member === undefined ? undefined : BigInt(`0x${member}`);
  }
  const isPublish = payload.kind === 'v3' && payload.request.kind === 'cluster-member-attr-set';
  return isPublish ? payload.request.memberId : undefined;
}

function classifyRequest(request: Request, from: bigint): ProposalKind {
  switch (request.kind) {
    case 'cluster-member-attr-set':
      return request.memberId === from ? 'own' : 'refused';
    case 'alarm':
      if (request.action === GET_ALARMS) return 'own';
      if (request.action === DEACTIVATE) return 'write';
      return request.alarm === NO_SPACE && request.memberId === from ? 'no-space' : 'alarm';
    case 'downgrade-info-set':
      return 'downgrade';
    case 'cluster-version-set':
    case 'downgrade-version-test':
    case 'lease-checkpoint':
      return 'refused';
    case 'range':
    case 'compaction':
    case 'lease-grant':
    case 'lease-revoke':
      return 'write';
    default:
      request.kind satisfies KindWith<'query' | 'write'>;
      return READ_ONLY_REQUESTS.has(request.kind) ? 'own' : 'write';
  }
}
