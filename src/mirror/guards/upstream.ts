import { SyncerError } from '../../base/errors/errors.ts';
import { type ByteString, EMPTY_BYTES, toByteString } from '../../base/model/bytes.ts';
import { decodeIfKnown } from '../writer/checkpoint.ts';
import type { Checkpoint } from '../writer/types.ts';

/** A key as a client reads it. */
interface CheckpointRow {
  readonly key?: Uint8Array | null;
  readonly value?: Uint8Array | null;
}

/** The checkpoints among keys that begin with `prefix`: the others there are those of replicas. */
export function checkpointsAmong(
  rows: Iterable<CheckpointRow>,
  prefix: ByteString,
): readonly Checkpoint[] {
  return [...rows]
    .filter(({ key }) => /^[0-9a-f]+$/.test(toByteString(key ?? EMPTY_BYTES).slice(prefix.length)))
    .flatMap(({ value }) => decodeIfKnown(value ?? EMPTY_BYTES) ?? []);
}

/** True while a checkpoint is in use: its destination was not promoted, and has not gone over to another cluster. */
export function isActive({ promoted, successor }: Checkpoint): boolean {
  return promoted === undefined && successor === undefined;
}

/**
 * The clusters whose changes arrive at the cluster that holds these checkpoints: the sources of the etcd-syncers that
 * write there, and those behind them. Pure.
 */
export function upstreamOf(checkpoints: Iterable<Checkpoint>): ReadonlySet<bigint> {
  const active = [...checkpoints].filter(isActive);
  return new Set(active.flatMap(({ clusterId, upstream = [] }) => [clusterId, ...upstream]));
}

/**
 * The checkpoint at the source that shows that what we write at the destination comes back, directly or through other
 * clusters; undefined = none does. Pure.
 */
export function wayBack(
  atSource: Iterable<Checkpoint>,
  destinationId: bigint,
): Checkpoint | undefined {
  return [...atSource].find(checkpoint => upstreamOf([checkpoint]).has(destinationId));
}

/**
 * The error for a destination whose changes come back through the source.
 *
 * @param found see wayBack
 * @param prefix the prefix of the checkpoint's key at the source
 */
export function pairReversed(
  { clusterId }: Checkpoint,
  destinationId: bigint,
  prefix: string,
): SyncerError {
  const key = JSON.stringify(`${prefix}${clusterId.toString(16)}`);
  const through = clusterId === destinationId ? '' : `, through cluster ${clusterId.toString(16)}`;
  const text = `the destination is replicated to the source${through}: the source holds the checkpoint ${key}`;
  return new SyncerError('PAIR_REVERSED', text);
}
