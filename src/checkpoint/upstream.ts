import { SyncerError } from '../base/errors/errors.ts';
import {
  type ByteString,
  EMPTY_BYTES,
  toByteString,
  utf8ToByteString,
} from '../base/model/bytes.ts';
import type { EtcdClient } from '../etcd/client/etcd-client.ts';
import { toId, toNumber } from '../etcd/client/int64.ts';
import { tryDecodeCheckpoint } from './checkpoint.ts';
import { isCheckpointName, readOwnKeys } from './own-keys.ts';
import type { Checkpoint } from './types.ts';

/*
 * Works out which clusters are replicated into a cluster (its "upstream"), in order to detect
 * loops. Every etcd-syncer keeps a checkpoint key at its destination, which names its source and
 * that source's own upstream. The error code PAIR_REVERSED covers loops of any length.
 */

/** A key-value pair from a range response. */
interface CheckpointRow {
  readonly key?: Uint8Array | null;
  readonly value?: Uint8Array | null;
}

/**
 * Picks the checkpoints out of the keys under `prefix`. The other keys there belong to --ha
 * instances.
 */
export function checkpointsAmong(
  rows: Iterable<CheckpointRow>,
  prefix: ByteString,
): readonly Checkpoint[] {
  return [...rows]
    .filter(({ key }) => isCheckpointName(toByteString(key ?? EMPTY_BYTES).slice(prefix.length)))
    .flatMap(({ value }) => tryDecodeCheckpoint(value ?? EMPTY_BYTES) ?? []);
}

/**
 * True while a checkpoint is in use: its destination has been neither promoted nor switched to
 * another source cluster.
 */
export function isActive(checkpoint: Checkpoint): boolean {
  return !isPromoted(checkpoint) && checkpoint.successor === undefined;
}

/** False during a rehearsal, which only suspends replication. */
export function isPromoted(checkpoint: Checkpoint | undefined): boolean {
  return checkpoint?.stage.kind === 'promoted';
}

/**
 * Returns the clusters whose changes reach the cluster that holds these checkpoints, directly or
 * through a chain of etcd-syncers.
 */
export function upstreamOf(checkpoints: Iterable<Checkpoint>): ReadonlySet<bigint> {
  const active = [...checkpoints].filter(isActive);
  return new Set(active.flatMap(({ clusterId, upstream = [] }) => [clusterId, ...upstream]));
}

/**
 * Returns the checkpoint at the source, if any, which shows that writes to the destination are
 * replicated back, directly or through other clusters.
 */
export function findLoop(
  atSource: Iterable<Checkpoint>,
  destinationId: bigint,
): Checkpoint | undefined {
  return [...atSource].find(checkpoint => upstreamOf([checkpoint]).has(destinationId));
}

/**
 * Builds the error for a replication loop.
 *
 * @param found the checkpoint returned by findLoop
 * @param prefix the prefix of that checkpoint's key at the source
 */
export function pairReversedError(
  { clusterId }: Checkpoint,
  destinationId: bigint,
  prefix: string,
): SyncerError {
  const key = JSON.stringify(`${prefix}${clusterId.toString(16)}`);
  const through = clusterId === destinationId ? '' : `, through cluster ${clusterId.toString(16)}`;
  const text = `the destination is already replicated to the source${through}: the source holds the checkpoint ${key}`;
  return new SyncerError('PAIR_REVERSED', text);
}

/** The checkpoints in a cluster. They show which sources are replicated into it. */
export interface ClusterCheckpoints {
  /** ID of the cluster that responded. */
  readonly clusterId: bigint;
  /** That cluster's revision. */
  readonly revision: number;
  readonly checkpoints: readonly Checkpoint[];
}

/** Reads all checkpoints under a prefix, linearizably. */
export async function readClusterCheckpoints(
  client: Pick<EtcdClient, 'range'>,
  checkpointPrefix: string,
): Promise<ClusterCheckpoints> {
  const prefix = utf8ToByteString(checkpointPrefix);
  const { header, kvs } = await readOwnKeys(client, prefix, isCheckpointName);
  return {
    clusterId: toId(header?.cluster_id),
    revision: toNumber(header?.revision),
    checkpoints: checkpointsAmong(kvs, prefix),
  };
}
