import type { ByteString } from '../base/model/bytes.ts';

/**
 * The ways in which two clusters can differ, in report order. `binding` means that a key is
 * attached to a different lease.
 */
export const DIFFERENCE_KINDS = [
  'key-missing',
  'key-extra',
  'value',
  'binding',
  'lease-missing',
  'lease-extra',
  'lease-ttl',
  'user-missing',
  'user-role',
  'role-missing',
  'permission',
  'login',
] as const;
export type DifferenceKind = (typeof DIFFERENCE_KINDS)[number];

/**
 * One difference between the destination and the source. The strings are raw bytes, and never
 * contain a key's value.
 */
export interface Difference {
  readonly kind: DifferenceKind;
  /** A destination key, a lease ID in hex, or the name of a user or role. */
  readonly subject: ByteString;
  readonly source: ByteString;
  readonly destination: ByteString;
}

/**
 * Two matching revisions: the destination at `destinationRevision` must equal the source at
 * `sourceRevision`.
 */
export interface AlignedPair {
  /** Index of the last source entry that the destination had at that revision. */
  readonly index: number;
  readonly sourceRevision: number;
  readonly destinationRevision: number;
}
