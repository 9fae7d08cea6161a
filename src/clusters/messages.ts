import { SyncerError } from '../base/errors/errors.ts';
import { type Answer, clusterIdsIn } from './choose-cluster.ts';

/** For a list in which several clusters answer. It names the wrong endpoints if `known` is among them. */
export function describeMixed(
  answers: readonly Answer[],
  known: bigint | undefined,
  flag: string,
): string {
  const ids = clusterIdsIn(answers);
  const wrong =
    known !== undefined && ids.includes(known)
      ? ids.flatMap(id => (id === known ? [] : endpointsOf(id, answers))).join(', ')
      : 'the wrong one';
  const clusters = ids.map(id => endpointsOf(id, answers)).join(' and ');
  return `the endpoints ${clusters} belong to different clusters: remove ${wrong} from ${flag}`;
}

/** For a list in which only other clusters answer. */
export function describeAbsent(foreign: readonly Answer[], known: bigint, flag: string): string {
  const others = clusterIdsIn(foreign)
    .map(id => `cluster ${id.toString(16)} answers at ${endpointsOf(id, foreign)}`)
    .join(', and ');
  return `cluster ${known.toString(16)} does not respond, and the unrelated ${others}. If the cluster was restored or rebuilt, list only its new members in ${flag}`;
}

function endpointsOf(id: bigint, answers: readonly Answer[]): string {
  const endpoints = answers.filter(({ clusterId }) => clusterId === id).map(each => each.endpoint);
  return [...new Set(endpoints)].join(', ');
}

export function sameClusterError(clusterId: bigint): SyncerError {
  const text = `the source and the destination are the same cluster, ${clusterId.toString(16)}`;
  return new SyncerError('SAME_CLUSTER', text);
}
