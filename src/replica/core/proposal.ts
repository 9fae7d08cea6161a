import { WireError } from '../../etcd/wire/cursor.ts';
import { decodePayload } from '../../etcd/wire/internal-raft-request.ts';
import { type Entry, EntryType, type Payload, type Request } from '../../etcd/wire/types.ts';

/**
 * Questions that etcd answers by way of the log, and logins, which give members a token to remember: they change nothing that is
 * kept.
 */
const QUESTIONS: ReadonlySet<string> = new Set([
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
/** The v2 path under which members up to 3.5 publish their names. */
const ATTRIBUTES = /^\/0\/members\/([0-9a-f]{1,16})\/attributes$/;

/**
 * The verdict on an entry that a real member proposes.
 *
 *   own       it goes into the standby's log, among the source's
 *   write     a client wants to change something: that is up to the source
 *   no-space  the member is out of space, by its own quota
 *   alarm     any other new alarm. It would stop the standby or, if forwarded, the source, so it is answered with an error
 *   refused   no member should propose this
 */
export type ProposalKind = 'own' | 'write' | 'no-space' | 'alarm' | 'refused';

/** @param from the member that proposes */
export function judgeProposal({ type, data }: Entry, from: bigint): ProposalKind {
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
    // Attributes of a member that is not in the cluster would crash all members, at each start.
    const [, member] = ATTRIBUTES.exec(payload.path) ?? [];
    const isPublic = payload.method === 'PUT' && member !== undefined;
    return isPublic && BigInt(`0x${member}`) === from ? 'own' : 'refused';
  }
  // A request without an ID crashes a member.
  return payload.header.id === 0n ? 'refused' : judgeRequest(payload.request, from);
}

/** The member whose name an entry of ours publishes; undefined = the entry does something else. Errors: WireError. */
export function publishedBy(data: Uint8Array): bigint | undefined {
  const payload = decodePayload(data, { v2Requests: true });
  if (payload.kind === 'v2') {
    const [, member] = ATTRIBUTES.exec(payload.path) ?? [];
    return member === undefined ? undefined : BigInt(`0x${member}`);
  }
  const isName = payload.kind === 'v3' && payload.request.kind === 'cluster-member-attr-set';
  return isName ? payload.request.memberId : undefined;
}

function judgeRequest(request: Request, from: bigint): ProposalKind {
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
      return QUESTIONS.has(request.kind) ? 'own' : 'write';
  }
}
