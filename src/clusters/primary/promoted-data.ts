import type { ClusterView } from './decide.ts';
import type { PrimaryRecord, Roles } from './record.ts';

/*
 * Tells a promoted replica from its lookalikes. A cluster that was erased has the same ID and members,
 * and so has a standby that was released. Pure.
 */

/** What a data directory knows of the promotion. */
export interface KnownPromotion extends Roles {
  /** A raft term that the standby had reached. An erased or restored cluster starts again far below. */
  readonly term: number;
  /** False if the instance has only found the virtual members gone. */
  readonly isWitnessed: boolean;
}

/** True if the cluster has the record that the promotion wrote after all its data, even from a backup. */
export function hasPrimaryRecordOfPromotion({ records }: ClusterView, promotion: Roles): boolean {
  return records.some(
    ({ primary, standby, cause }) =>
      primary === promotion.primary &&
      standby === promotion.standby &&
      (cause === 'promotion' || cause === 'switchover'),
  );
}

/** True if the cluster has been neither erased nor restored since it was the standby. */
export function hasStandbyLog(
  { clusterId, term = 0 }: ClusterView,
  promotion: KnownPromotion,
): boolean {
  return clusterId === promotion.primary && term >= promotion.term;
}

/** Returns the cluster's record that names it as the primary of `standby`. */
export function findOwnRecord(
  { clusterId, records }: ClusterView,
  standby: bigint,
): PrimaryRecord | undefined {
  return records.find(record => record.primary === clusterId && record.standby === standby);
}
