import type { ByteString } from '../../base/model/bytes.ts';

/** The ways in which two clusters can differ, in the order of reports. */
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

/** One thing in which the destination is not as the source. All texts are bytes; values are never in them. */
export interface Difference {
  readonly kind: DifferenceKind;
  /** A key of the destination, a lease's ID in hex, or the name of a user or role. */
  readonly subject: ByteString;
  readonly source: ByteString;
  readonly destination: ByteString;
}

/**
 * Two revisions that belong together: the destination at `destinationRevision` has to equal the source at
 * `sourceRevision`.
 */
export interface AlignedPair {
  /** Index of the source's last entry that the checkpoint stands for. */
  readonly index: number;
  readonly sourceRevision: number;
  readonly destinationRevision: number;
}
