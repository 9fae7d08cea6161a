import type { ClusterView } from './decide.ts';
import type { PrimaryRecord, Roles } from './record.ts';

/*
 * Recognizes the cluster that has a promotion's data. The cluster ID and the members do not prove
 * that, because they are the same after the cluster was erased, and after a standby was released.
 * Pure.
 */

/** What a data directory knows of the promotion. */
export interface KnownPromotion extends Roles {
  /** A raft term that the standby had reached. An erased or restored cluster starts again far below. */
  readonly term: number;
  /**
   * True if the data directory has a record of the promotion. False if the instance has only seen
   * that the virtual members are gone, which is also so after a release.
   */
  readonly isRecordedLocally: boolean;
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
