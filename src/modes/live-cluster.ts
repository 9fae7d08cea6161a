import type { Checkpoint } from '../checkpoint/types.ts';
import type { ClusterView } from '../clusters/primary/decide.ts';

/* What `history`, `undo` and `restore` read from the clusters, and a mode needs to tell the primary. */

/** What a cluster has answered. */
export interface ClusterFacts {
  readonly clusterId: bigint;
  readonly memberIds: readonly bigint[];
  /** undefined if the user may not read a key that tells. */
  readonly revision: number | undefined;
  /** Empty if the user may not read them. */
  readonly checkpoints: readonly Checkpoint[];
  /** True if `promote --standby-only` has promoted it in replica mode. */
  readonly hasPromotionKey?: boolean;
  /** Its primary records, in replica mode, if the user may read them. */
  readonly view?: ClusterView | undefined;
  /** True if members have answered only without a quorum. Nothing but the IDs is known then. */
  readonly lacksQuorum?: true;
}

/** undefined if the cluster is not configured. */
export type Answer = ClusterFacts | Error | undefined;

export interface PairAnswers {
  /** From the data directory, or else from the source's answer. */
  readonly sourceId: bigint | undefined;
  readonly source: Answer;
  readonly destination: Answer;
}

export function factsOf(answer: Answer): ClusterFacts | undefined {
  return answer instanceof Error ? undefined : answer;
}
