import { SyncerError } from '../../base/errors/errors.ts';
import type { Side } from '../../base/model/side.ts';
import { Reader } from '../wire/cursor.ts';

/*
 * Used to check that a response comes from the expected cluster. Its address may since have been
 * given to another.
 */

/**
 * Every etcd response starts with its header, and every header starts with the cluster ID. Both are
 * field 1.
 */
const HEADER_TAG = 0x0a;
const CLUSTER_ID_TAG = 0x08;

/** Reads the cluster ID from an encoded response. Returns 0 if it has none. */
export function clusterIdOf(response: Uint8Array): bigint {
  const reader = new Reader(response);
  if (reader.done || reader.tag() !== HEADER_TAG) return 0n;
  const header = reader.nested();
  return !header.done && header.tag() === CLUSTER_ID_TAG ? header.uint64() : 0n;
}

export function clusterMismatch(
  endpoint: string,
  found: bigint,
  expected: bigint,
  side: Side = 'source',
): SyncerError {
  const text = `${endpoint} belongs to cluster ${found.toString(16)}, but the ${side} is cluster ${expected.toString(16)}`;
  return new SyncerError(
    side === 'source' ? 'SOURCE_CLUSTER_MISMATCH' : 'DEST_CHECKPOINT_FOREIGN',
    text,
  );
}

/** For a write that was not sent, because another cluster has taken the examined one's address. */
export function clusterReplaced(
  endpoint: string,
  found: bigint,
  examined: bigint,
  side: Side,
): SyncerError {
  if (side === 'source') return clusterMismatch(endpoint, found, examined);
  const text = `the destination was cluster ${examined.toString(16)}, but its endpoints now lead to cluster ${found.toString(16)}`;
  return new SyncerError('DEST_CHECKPOINT_LOST', text);
}

export function notEtcd(endpoint: string): SyncerError {
  const text = `${endpoint} reports no cluster ID, so it is not etcd: kine (the default datastore of k3s) and other emulations of the etcd API cannot be replicated`;
  return new SyncerError('SOURCE_NOT_ETCD', text);
}
