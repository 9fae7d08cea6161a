import type { Member } from '../../base/model/changes.ts';
import { isVirtual } from '../../base/model/virtual-members.ts';
import { hasPublished } from '../member-lists/attributes.ts';
import type { ListName } from './known-clusters.ts';
import { isSamePlan, RECOVERED_TERM_LIMIT, type SwitchoverRecord } from './switchover-record.ts';

/*
 * The count of switchovers starts again when data directories are lost, so an instance that was down
 * meanwhile may return with an older record and a higher count. The member lists tell which record is
 * current: each switchover gives its standby virtual members with random IDs, and the next removes them.
 */

type Members = readonly Member[];

/** The list of each member that has responded, by its cluster's role in this instance's record. */
type Evidence = Readonly<Record<ListName, readonly Members[]>>;

export type Ruling =
  /** The rules in precedence.ts apply. */
  | 'compare'
  /** This instance's record is current, and needs a higher count than the other. */
  | 'outrank'
  /** Both instances keep their records for now. */
  | 'ignore';

/** Returns true if `by` could replace `own`, but is not known to continue it. */
export function isDisputed(own: SwitchoverRecord, by: SwitchoverRecord): boolean {
  if (by.last === undefined || by.count < own.count) return false;
  return !(isSamePlan(by.last, own.last) || isSamePlan(by.last, own.pending?.plan));
}

export function resolveDispute(
  own: SwitchoverRecord,
  by: SwitchoverRecord,
  evidence: Evidence,
): Ruling {
  const { source, standby } = evidence;
  const isComplete = source.length > 0 && standby.length > 0;
  // A new data directory may need the other record to find the clusters.
  if (own.last === undefined && !isComplete) return 'compare';
  if (source.length + standby.length === 0) return 'ignore';
  if (hasBecomeStandby(source.flat(), own) || includesAny(standby.flat(), by.last?.source.virtual))
    return 'compare';
  if (standby.length > 0 && standby.every(list => includesAny(list, own.last?.source.virtual)))
    return isComplete ? 'outrank' : 'ignore';

  // A promotion or rehearsal also removes the recorded members. Only the direction can then be checked.
  const isSwitchingBack = includesAny(standby.flat(), by.pending?.plan.source.virtual);
  if (own.count % 2 === by.count % 2 || isSwitchingBack || !fitsRoles(evidence)) return 'compare';
  return isComplete && own.last?.termLimit === RECOVERED_TERM_LIMIT ? 'outrank' : 'ignore';
}

/** Returns the lowest count above the stale one that keeps this instance's direction. */
export function countAbove(own: SwitchoverRecord, stale: SwitchoverRecord): number {
  return stale.count + (own.count % 2 === stale.count % 2 ? 2 : 1);
}

/** The learner may have no name, but unlike an etcd server it never has client URLs. */
export function isSyncerLearner(member: Member): boolean {
  return member.isLearner && !hasPublished(member);
}

/** A member that lags still lists the last switchover's virtual members, and the next one adds its own early. */
function hasBecomeStandby(source: Members, { last, pending }: SwitchoverRecord): boolean {
  const expected = [...(last?.standby.virtual ?? []), ...(pending?.plan.source.virtual ?? [])];
  return source.some(member => isVirtual(member) && !includesAny(expected, [member]));
}

function fitsRoles({ source, standby }: Evidence): boolean {
  if (standby.length > 0 && standby.every(list => list.some(isVirtual))) return true;
  return source.every(list => list.some(isSyncerLearner)) && !standby.flat().some(isSyncerLearner);
}

function includesAny(list: Members, wanted: Members = []): boolean {
  return wanted.some(({ id }) => list.some(member => member.id === id));
}
