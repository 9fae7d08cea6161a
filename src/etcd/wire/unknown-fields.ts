import { Reader } from './cursor.ts';

/** The fields of a message in etcd 3.7. A field maps to its own message if that must be examined too. */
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
const NOT_WRITES = [3, 10, 11, 1012, 1013, 1102, 1106, 1107, 1202, 1300, 1301, 1302, 9900];
const ENVELOPE = message('InternalRaftRequest', [1, 100, ...NOT_WRITES], {
  4: PUT,
  5: DELETE,
  6: TXN,
  7: message('CompactionRequest', [1, 2]),
  8: message('LeaseGrantRequest', [1, 2]),
  9: message('LeaseRevokeRequest', [1]),
  1000: message('AuthEnableRequest', []),
  1011: message('AuthDisableRequest', []),
  1100: message('AuthUserAddRequest', [1, 2, 4], { 3: message('UserAddOptions', [1]) }),
  1101: message('AuthUserDeleteRequest', [1]),
  1103: message('AuthUserChangePasswordRequest', [1, 2, 3]),
  1104: message('AuthUserGrantRoleRequest', [1, 2]),
  1105: message('AuthUserRevokeRoleRequest', [1, 2]),
  1200: message('AuthRoleAddRequest', [1]),
  1201: message('AuthRoleDeleteRequest', [1]),
  1203: message('AuthRoleGrantPermissionRequest', [1], { 2: message('Permission', [1, 2, 3]) }),
  1204: message('AuthRoleRevokePermissionRequest', [1, 2, 3]),
});

/**
 * Names a field of a write that etcd 3.7 does not have, if the entry contains one. The decoders skip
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
