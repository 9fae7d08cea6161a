import { Writer } from '../../etcd/wire/cursor.ts';
import { leaseCheckpointAsRoot } from './skip-revisions.ts';

/** How long an inherited lease outlasts its last keepalive. It is mirror mode's default too. */
export const EXTENDED_TTL_SECONDS = 600;
/** As in etcd's own checkpoints. */
const LEASES_PER_REQUEST = 1_000;

/**
 * Builds requests that extend the shorter leases, without touching their keys or their granted TTLs.
 * etcd restarts a lease from its checkpointed remaining TTL, at an election and at each keepalive,
 * and does not limit that to the granted one. The snapshot of an undo removes the extension.
 */
export function extendLeases(
  ttls: ReadonlyMap<bigint, number>,
  requestId: () => bigint,
): readonly Uint8Array[] {
  const short = [...ttls].filter(([, ttl]) => ttl < EXTENDED_TTL_SECONDS).map(([id]) => id);
  return checkpoints(short, EXTENDED_TTL_SECONDS, requestId);
}

/** Builds requests after which each lease's next keepalive restarts it from its granted TTL. */
export function removeExtensions(
  ids: readonly bigint[],
  requestId: () => bigint,
): readonly Uint8Array[] {
  return checkpoints(ids, 0, requestId);
}

function checkpoints(
  ids: readonly bigint[],
  remainingTtl: number,
  requestId: () => bigint,
): readonly Uint8Array[] {
  const requests: Uint8Array[] = [];
  for (let from = 0; from < ids.length; from += LEASES_PER_REQUEST) {
    // LeaseCheckpointRequest: 1 checkpoints* { 1 ID, 2 remaining_TTL }
    const body = new Writer();
    for (const id of ids.slice(from, from + LEASES_PER_REQUEST))
      body.bytesField(1, new Writer().int64Field(1, id).uintField(2, remainingTtl).finish());
    requests.push(leaseCheckpointAsRoot(body.finish(), requestId()));
  }
  return requests;
}
