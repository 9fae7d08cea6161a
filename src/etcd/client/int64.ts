import Long from 'long';

/** The generated codecs hold 64-bit numbers as Long, or as null when absent. */
type Int64 = Long | number | null | undefined;

export function toLong(value: bigint | number): Long {
  const bits = BigInt(value);
  return Long.fromBits(Number(BigInt.asIntN(32, bits)), Number(BigInt.asIntN(32, bits >> 32n)));
}

/**
 * Converts to a bigint, treating an absent value as 0. Combines the two halves directly, because
 * going through a string is ten times slower, which matters with up to 100,000 leases.
 */
export function toBigInt(value: Int64): bigint {
  if (value === null || value === undefined) return 0n;
  if (typeof value === 'number') return BigInt(value);
  const bits = (BigInt(value.high) << 32n) | BigInt(value.low >>> 0);
  return value.unsigned ? BigInt.asUintN(64, bits) : bits;
}

/** Unsigned 64-bit, for member and cluster IDs. */
export function toId(value: Int64): bigint {
  return BigInt.asUintN(64, toBigInt(value));
}

/** For revisions and versions, which stay far below 2^53. */
export function toNumber(value: Int64): number {
  return typeof value === 'object' && value !== null ? value.toNumber() : (value ?? 0);
}
