import * as z from 'zod';
import { SyncerError } from '../base/errors/errors.ts';
import { HEX_ID } from '../base/util/stored-json.ts';
import type { RunningSyncer } from './admin-client.ts';

const TIMEOUT_MS = 3_000;
const CLUSTER = z.object({ cluster_id: HEX_ID.optional() });
const STATUS = z.object({ source: CLUSTER, destination: CLUSTER });

/** An ID is undefined if it is not known. A grpc-proxy reports 0. */
export interface ClusterIds {
  readonly source: bigint | undefined;
  readonly destination: bigint | undefined;
}

/**
 * Call this before copying anything from another instance, whose address may have passed to a
 * different pair of clusters. It reads /status, where every release names both. Throws
 * INSTANCE_OTHER_CLUSTERS, or PASSIVE_WAITING if the instance has no source yet.
 */
export async function requireSameClusters(
  other: Pick<RunningSyncer, 'call' | 'url'>,
  own: ClusterIds,
  signal: AbortSignal,
): Promise<void> {
  const response = await other.call({ path: '/status', timeoutMs: TIMEOUT_MS, signal });
  const status = STATUS.safeParse(response).data;
  const source = status?.source.cluster_id;
  // The instances do not all learn of a switchover at the same moment.
  const isReversed =
    source !== own.source &&
    source === own.destination &&
    status?.destination.cluster_id === own.source;
  if (status === undefined || !source || isReversed)
    throw new SyncerError('PASSIVE_WAITING', `${other.url} is not following the primary yet`);
  for (const side of ['source', 'destination'] as const) {
    const [theirs, ours] = [status[side].cluster_id, own[side]];
    if (theirs && ours && theirs !== ours)
      throw otherClusters(
        other.url,
        `its ${side} is cluster ${theirs.toString(16)}, not ${ours.toString(16)}`,
      );
  }
}

export function otherClusters(url: string, reason: string): SyncerError {
  return new SyncerError('INSTANCE_OTHER_CLUSTERS', `ignoring the instance at ${url}: ${reason}`);
}
