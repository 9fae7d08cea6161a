import { filterHash } from '../../checkpoint/checkpoint.ts';
import { promotionRecordOf } from '../../checkpoint/stage.ts';
import type { Checkpoint } from '../../checkpoint/types.ts';
import { type ClusterCheckpoints, isActive } from '../../checkpoint/upstream.ts';

/* Tells from the checkpoints which direction the latest failback has begun. Pure. */

export interface Sides {
  readonly source: ClusterCheckpoints;
  readonly destination: ClusterCheckpoints;
}

/**
 * Returns the checkpoint of this direction, if the latest failback has begun it from the cluster
 * at `sourceEndpoints`. It needs nothing from that cluster, which may have been restored or rebuilt since.
 */
export function findLatestFailback(
  { source, destination }: Sides,
  sourceEndpoints: readonly string[],
): Checkpoint | undefined {
  const isFromSource = (each: Checkpoint): boolean =>
    isFrom(each, sourceEndpoints) ||
    (each.policy.followsFailback && each.clusterId === source.clusterId);
  const found = destination.checkpoints.find(
    each => each.successor === undefined && isFromSource(each),
  );
  // The first copy into a rebuilt standby has no time.
  const isRefilled = found !== undefined && timeOf(found) === 0;
  const isLatest = source.checkpoints.every(
    each => timeOf(each) < timeOf(found) || (isRefilled && !isActive(each)),
  );
  return isLatest ? found : undefined;
}

/** True if a failback has recorded one of these as its source's endpoint. */
export function isFrom({ policy }: Checkpoint, endpoints: readonly string[]): boolean {
  return hashesOf(endpoints).some(hash => policy.sourceEndpoints?.includes(hash));
}

/** Every write to the standby includes the checkpoint, so these are short. */
export function hashesOf(endpoints: readonly string[]): string[] {
  return endpoints.map(text => filterHash({ text }).slice(0, 8));
}

/**
 * Orders the checkpoints of a pair. A failback's history exceeds all earlier times, and the next
 * promotion keeps that history, so the order is right even if the hosts' clocks are not.
 */
export function timeOf(checkpoint: Checkpoint | undefined): number {
  return Math.max(checkpoint?.policy.history ?? 0, promotionRecordOf(checkpoint)?.atMs ?? 0);
}
