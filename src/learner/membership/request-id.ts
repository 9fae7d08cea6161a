import { randomBytes } from 'node:crypto';

/**
 * Generates a request ID in etcd's layout (pkg/idutil): its top 16 bits are the low 16 bits of the
 * member ID. Never zero.
 */
export function requestId(memberId: bigint): bigint {
  const low = BigInt.asUintN(48, randomBytes(8).readBigUInt64BE()) | 1n;
  return (BigInt.asUintN(16, memberId) << 48n) | low;
}

/** Returns true if the member could have generated this request ID. */
export function isRequestOf(id: bigint, memberId: bigint): boolean {
  return BigInt.asUintN(16, id >> 48n) === BigInt.asUintN(16, memberId);
}
