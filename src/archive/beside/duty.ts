import type { Side } from '../../base/model/side.ts';
import type { Config } from '../../config/options.ts';
import type { PairFacts } from '../../server/companion.ts';

/* Decides which of a pair's clusters is archived, and by what means. Pure. */

export interface Primary {
  readonly clusterId: bigint;
  /** In the direction that `reversals` stands for. */
  readonly side: Side;
  readonly reversals: number;
  /** The clusters from which it has taken over the primary's role. */
  readonly predecessors: readonly bigint[];
}

export interface Duty {
  /** undefined while it is uncertain. The archive then changes to no other cluster. */
  readonly primary: Primary | undefined;
  /** What writes the primary's local history. */
  readonly recorder: 'learner' | 'watch' | 'none';
  /** `if-silent` is for the time after a failover, when possibly no instance is active. */
  readonly ships: 'yes' | 'if-silent' | 'no';
}

export const NO_DUTY: Duty = { primary: undefined, recorder: 'none', ships: 'no' };

type Options = Pick<Config, 'source' | 'ha' | 'archive'>;

export function nextDuty(previous: Duty, facts: PairFacts, options: Options): Duty {
  const isActive = !options.ha || facts.ha?.role === 'writer';
  switch (facts.situation) {
    case 'superseded':
      return NO_DUTY;
    case 'changing': {
      // An undo is about to replace the promoted cluster's data, and refuses while it has a watcher.
      const isPromoted = previous.primary?.side === 'destination';
      return isPromoted ? { ...previous, recorder: 'none' } : previous;
    }
    case 'promoted': {
      const primary = namedPrimary(facts);
      const recorder = primary !== undefined && options.archive !== undefined ? 'watch' : 'none';
      return { primary, recorder, ships: isActive ? 'yes' : 'if-silent' };
    }
    default: {
      const primary = sourceAsPrimary(facts, previous.primary);
      const recorder = options.source === 'raft' ? 'learner' : 'watch';
      return { primary, recorder: primary ? recorder : 'none', ships: isActive ? 'yes' : 'no' };
    }
  }
}

/** A rehearsal writes no primary record, so its standby is never taken for the primary. */
function namedPrimary({ named, reversals }: PairFacts): Primary | undefined {
  if (named === undefined) return undefined;
  const { primary: clusterId, standby } = named.record;
  return { clusterId, side: named.primary, reversals, predecessors: [standby] };
}

/**
 * A process that starts after a failover first connects to the old primary. So a source that was not
 * recorded last counts only once the other cluster has proved to be its standby, which also makes
 * it that cluster's successor.
 */
function sourceAsPrimary(facts: PairFacts, previous: Primary | undefined): Primary | undefined {
  const { clusterIds, reversals, history, situation } = facts;
  const wasSource = previous?.side === 'source' && previous.reversals === reversals;
  const { source: clusterId, destination } = clusterIds;
  if (clusterId === undefined) return wasSource ? previous : undefined;
  const source = { clusterId, side: 'source', reversals } as const;
  if (destination !== undefined) return { ...source, predecessors: [destination] };
  if (wasSource && previous.clusterId === clusterId) return previous;
  const hex = clusterId.toString(16);
  const wasRecordedLast = history && (history.windows.at(-1)?.cluster_id ?? hex) === hex;
  // Another instance is replicating from it.
  const isFollowed = situation === 'passive' || situation === 'rehearsing';
  return wasRecordedLast || isFollowed ? { ...source, predecessors: [] } : undefined;
}
