import { Reader } from './cursor.ts';
import { REQUEST_FIELDS } from './internal-raft-request.ts';
import type { KindWith } from './request-traits.ts';
import type { Request } from './types.ts';

/** The fields of a message in the newest known etcd. A field to examine maps to its own message. */
interface Message {
  readonly name: string;
  readonly fields: Map<number, Message | undefined>;
}

function message(name: string, scalars: readonly number[], nested: Record<number, Message> = {}) {
  const fields: Message['fields'] = new Map(scalars.map(field => [field, undefined]));
  for (const [field, each] of Object.entries(nested)) fields.set(Number(field), each);
  return { name, fields };
}

const PUT = message('PutRequest', [1, 2, 3, 4, 5, 6]);
const DELETE = message('DeleteRangeRequest', [1, 2, 3]);
const TXN = message('TxnRequest', [], { 1: message('Compare', [1, 2, 3, 4, 5, 6, 7, 8, 64]) });
const OP = message('RequestOp', [1], { 2: PUT, 3: DELETE, 4: TXN });
TXN.fields.set(2, OP).set(3, OP);

/** The requests that only read, or that concern nothing that is replicated. */
type NotExamined = KindWith<'query' | 'local'> | 'range' | 'alarm' | 'lease-checkpoint';

const EXAMINED: Readonly<Partial<Record<string, Message>>> = {
  put: PUT,
  'delete-range': DELETE,
  txn: TXN,
  compaction: message('CompactionRequest', [1, 2]),
  'lease-grant': message('LeaseGrantRequest', [1, 2]),
  'lease-revoke': message('LeaseRevokeRequest', [1]),
  'auth-enable': message('AuthEnableRequest', []),
  'auth-disable': message('AuthDisableRequest', []),
  'user-add': message('AuthUserAddRequest', [1, 2, 4], { 3: message('UserAddOptions', [1]) }),
  'user-delete': message('AuthUserDeleteRequest', [1]),
  'user-change-password': message('AuthUserChangePasswordRequest', [1, 2, 3]),
  'user-grant-role': message('AuthUserGrantRoleRequest', [1, 2]),
  'user-revoke-role': message('AuthUserRevokeRoleRequest', [1, 2]),
  'role-add': message('AuthRoleAddRequest', [1]),
  'role-delete': message('AuthRoleDeleteRequest', [1]),
  'role-grant-permission': message('AuthRoleGrantPermissionRequest', [1], {
    2: message('Permission', [1, 2, 3]),
  }),
  'role-revoke-permission': message('AuthRoleRevokePermissionRequest', [1, 2, 3]),
} satisfies Record<Exclude<Request['kind'], NotExamined>, Message>;

const ENVELOPE = message('InternalRaftRequest', [1, 100]);
for (const [kind, { field }] of Object.entries(REQUEST_FIELDS))
  ENVELOPE.fields.set(field, EXAMINED[kind]);

/**
 * Names a field of a write that no known etcd has, if the entry contains one. The decoders skip
 * such fields, as the known versions do, but a newer version may act on them. Throws WireError.
 */
export function findUnknownField(entry: Uint8Array): string | undefined {
  const pending = [{ reader: new Reader(entry), type: ENVELOPE }];
  for (let next = pending.pop(); next !== undefined; next = pending.pop()) {
    const { reader, type } = next;
    while (!reader.done) {
      const tag = reader.tag();
      const field = tag >>> 3;
      if (!type.fields.has(field)) return `field ${field} of ${type.name}`;
      const nested = type.fields.get(field);
      if (nested !== undefined && (tag & 7) === 2)
        pending.push({ reader: reader.nested(), type: nested });
      else reader.skip(tag);
    }
  }
  return undefined;
}
