import { WireError } from '../../etcd/wire/cursor.ts';
import { decodePayload } from '../../etcd/wire/internal-raft-request.ts';
import { type Entry, EntryType, type Payload, type Request } from '../../etcd/wire/types.ts';

/**
 * Requests that etcd sends through raft although they change no persistent state: auth queries, and
 * logins, which only add a token to the members' memory.
 */
const READ_ONLY_REQUESTS: ReadonlySet<string> = new Set([
  'authenticate',
  'auth-status',
  'user-get',
  'user-list',
  'role-get',
  'role-list',
]);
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
 * - refused: no member should propose this, so it is dropped.
 */
export type ProposalKind = 'own' | 'write' | 'no-space' | 'alarm' | 'refused';

/** Decides how to handle an entry that the real member `from` has proposed. */
export function classifyProposal({ type, data }: Entry, from: bigint): ProposalKind {
  if (type !== EntryType.Normal || data.length === 0) return 'refused';
  let payload: Payload;
  try {
    payload = decodePayload(data, { v2Requests: true });
  } catch (error) {
    if (error instanceof WireError) return 'refused';
    throw error;
  }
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
    case 'cluster-version-set':
    case 'downgrade-info-set':
    case 'downgrade-version-test':
    case 'lease-checkpoint':
      return 'refused';
    default:
      return READ_ONLY_REQUESTS.has(request.kind) ? 'own' : 'write';
  }
}
