import { formatId } from '../../transport/peer-http.ts';
import {
  isListed,
  type KnownClusters,
  LIST_NAMES,
  type ListName,
  plannedSide,
  roleAfter,
} from '../records/known-clusters.ts';
import { isSamePlan, NO_SWITCHOVER, type SwitchoverRecord } from '../records/switchover-record.ts';
import type { SyncMessage } from './sync-peer.ts';

/** What an instance knows about its own two clusters. */
export interface OwnPair {
  readonly record: SwitchoverRecord;
  readonly known: KnownClusters;
  readonly configuredUrls: (side: ListName) => readonly string[];
}

/**
 * Returns why a message may be from an instance of another pair of clusters; undefined if it is
 * not. Pairs may share an admin token, and an address may pass from one to another.
 */
export function findOtherPair(
  own: OwnPair,
  { record = NO_SWITCHOVER, clusters }: Pick<SyncMessage, 'record' | 'clusters'>,
): string | undefined {
  const { count, last, pending } = record;
  const plan = pending?.plan ?? last;
  // A plan has a random ID, and both clusters were checked when it was first stored.
  if (isSamePlan(plan, own.record.last) || isSamePlan(plan, own.record.pending?.plan))
    return undefined;
  const describe = (side: ListName) => {
    const planned = plan && plannedSide(plan, pending ? count : count - 1, side);
    const ids = [planned?.clusterId, clusters[side]?.id].filter(id => id !== undefined);
    // A standby that has been created again has another ID than in the last plan.
    const id = ids.at(roleAfter(count, side) === 'standby' ? -1 : 0);
    return { planned, id, isSame: id !== undefined && id === own.known[side]?.clusterId };
  };
  // A restore gives a cluster a new ID, which the instances learn at different times.
  const isRebuilt = (side: ListName): boolean =>
    describe(roleAfter(1, side)).isSame &&
    clusters[side]?.peerUrls.some(url => isListed(own.known[side]?.members ?? [], url)) === true;
  for (const side of LIST_NAMES) {
    const { planned, id, isSame } = describe(side);
    const ownId = own.known[side]?.clusterId;
    if (id === undefined || isSame || isRebuilt(side)) continue;
    const theirs = `its configured ${side} is cluster ${formatId(id)}`;
    if (ownId !== undefined) return `${theirs}, not ${formatId(ownId)}`;
    if (planned && !own.configuredUrls(side).some(url => isListed(planned.members, url)))
      return `${theirs}, which cannot be verified until the ${side} responds`;
  }
  return undefined;
}
