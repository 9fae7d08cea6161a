import type { SyncerError } from '../../base/errors/errors.ts';
import type { Side } from '../../base/model/side.ts';
import {
  type ClusterView,
  decidePrimary,
  type Following,
  otherSide,
  type PairView,
  standbyState,
  unseen,
  withoutSwitchedSource,
} from './decide.ts';
import { latestOwnRecord, type PrimaryRecord } from './record.ts';

/* Names the roles of a pair for a command that has neither a service nor its data directory. Pure. */

/** What a command has found at one cluster's addresses. */
export interface ClusterReading {
  readonly view: ClusterView;
  /** The client URLs of each member that has any, as far as they are known. */
  readonly memberUrls: readonly (readonly string[])[];
  /** True if it has a member that is, or was, the learner of a standby. */
  readonly hasLearner?: boolean;
  /** Why it could not be read, or only in part. */
  readonly error?: SyncerError | undefined;
}

export const UNREAD: ClusterReading = { view: unseen(), memberUrls: [] };

/** Keyed by the clusters' names in the options, whichever role each has now. */
export type PairReading = Readonly<Record<Side, ClusterReading>>;

export type PairRoles =
  /** A failover would promote `standby`. The other cluster need not respond. */
  | { readonly kind: 'paired'; readonly standby: Side; readonly state: Following['state'] }
  /** `primary` responds, and the other cluster is not known to be its standby. */
  | { readonly kind: 'promoted'; readonly primary: Side; readonly record: PrimaryRecord }
  | { readonly kind: 'unknown'; readonly reason: string };

export function decideRoles(readings: PairReading): PairRoles {
  const { source, destination } = readings;
  const answers = withoutSwitchedSource({ source: source.view, destination: destination.view });
  const pair = { source: withId(answers, 'source'), destination: withId(answers, 'destination') };
  for (const standby of ['destination', 'source'] as const) {
    const state = standbyState(pair, standby);
    if (state !== undefined) return { kind: 'paired', standby, state };
  }
  const responds = (side: Side): boolean => answers[side].clusterId !== undefined;
  const { primary, record, conflict } = decidePrimary(pair);
  if (conflict !== undefined) return { kind: 'unknown', reason: conflict };
  if (primary && record && responds(primary)) {
    // A primary with a learner has had a standby since, which may have been promoted in turn.
    const isLatest = responds(otherSide(primary)) || !readings[primary].hasLearner;
    if (isLatest) return { kind: 'promoted', primary, record };
  }
  if (responds('source') && responds('destination'))
    return { kind: 'unknown', reason: "neither cluster is the other's standby" };
  const reason =
    responds('source') || responds('destination')
      ? 'the cluster that responds is not a standby, and the other may have been promoted'
      : 'neither cluster can be read';
  return { kind: 'unknown', reason };
}

/**
 * Takes the ID of a cluster that does not respond from the other cluster's primary record. Without
 * an ID, any checkpoint at the other cluster, even a copier's, would make that look like its
 * standby.
 */
function withId(pair: PairView, side: Side): ClusterView {
  const other = pair[otherSide(side)];
  const record = pair[side].clusterId === undefined ? latestOwnRecord(other) : undefined;
  // Only a primary's record is used. A standby can be reseeded under a new ID without a new record.
  if (record === undefined || record.primary !== other.clusterId) return pair[side];
  return unseen(record.standby);
}
