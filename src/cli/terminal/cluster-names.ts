import type { Side } from '../../base/model/side.ts';
import type { Overview } from '../../server/status/overview/types.ts';

/*
 * Every command calls a cluster what `status` calls it. The names come from the running service,
 * so a command that works without one shows IDs and URLs.
 */

let overview: Pick<Overview, Side> | undefined;

export function useClusterNames(clusters: Pick<Overview, Side> | undefined): void {
  overview = clusters;
}

export function nameOfSide(side: Side): string | undefined {
  const cluster = overview?.[side];
  return cluster?.members.length ? cluster.name : undefined;
}

/** Returns the ID itself if the name is unknown, or if both clusters have that ID. */
export function clusterName(id: string): string {
  const sides = (['source', 'destination'] as const).filter(
    side => overview?.[side].cluster_id === id,
  );
  const [side] = sides;
  return (side && sides.length === 1 && nameOfSide(side)) || id;
}

/** For a plan, in which the operator verifies which cluster is meant. */
export function identifyCluster(id: string, urls: readonly string[] = []): string {
  const name = clusterName(id);
  if (name !== id) return `${name} (cluster ${id})`;
  return `cluster ${id}${urls.length > 0 ? ` (${[...new Set(urls)].join(', ')})` : ''}`;
}
