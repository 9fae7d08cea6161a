import { SyncerError } from '../../base/errors/errors.ts';
import type { ByteString } from '../../base/model/bytes.ts';
import { encodeCheckpoint } from '../../checkpoint/checkpoint.ts';
import { isOpened } from '../../checkpoint/stage.ts';
import type { Checkpoint } from '../../checkpoint/types.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { Writer } from '../../etcd/wire/cursor.ts';
import { writePutOp, writeVersionCompare } from '../../etcd/wire/txn-encode.ts';
import type { Permit } from './gate.ts';

/* Every checkpoint that is written to a cluster is encoded here, so that none can forget a promotion. */

/** The operations that may take a cluster's keys back from its clients. */
type ReclaimPermit = Permit<'undo' | 'resync' | 'failback' | 'destination-failover'>;

/**
 * Returns the value that replaces a checkpoint. The transaction that puts it must fail if the key has
 * changed since `before` was read.
 *
 * A rehearsal may become a promotion. Any other way out of those two stages lets replication
 * overwrite what clients have written, and throws DEST_PROMOTED without a permit.
 */
export function transition(
  before: Checkpoint | undefined,
  after: Checkpoint,
  permit?: ReclaimPermit,
): Uint8Array {
  const staysOpened = after.stage.kind === 'promoted' || after.stage.kind === before?.stage.kind;
  if (isOpened(before) && !staysOpened && permit === undefined) {
    const text = `the standby is ${before.stage.kind}, so its checkpoint was not set to ${after.stage.kind}`;
    throw new SyncerError('DEST_PROMOTED', text);
  }
  return encodeCheckpoint(after);
}

export interface CheckpointChange {
  readonly key: ByteString;
  /** What the key held when it was read. The version is 0 if it did not exist. */
  readonly before: { readonly checkpoint: Checkpoint | undefined; readonly version: number };
  readonly after: Checkpoint;
  /** Another of etcd-syncer's records, which must change together with the checkpoint. */
  readonly companion?: { readonly key: ByteString; readonly value: Uint8Array } | undefined;
}

/**
 * Atomically replaces checkpoints that were read earlier. That changes their key versions, so the
 * next transaction of any process that was writing them fails. Returns false, and changes nothing,
 * if any of them has changed since it was read.
 */
export async function replaceCheckpoints(
  client: Pick<EtcdClient, 'txn'>,
  changes: readonly CheckpointChange[],
  permit?: ReclaimPermit,
): Promise<boolean> {
  const txn = new Writer(1024);
  for (const { key, before } of changes) writeVersionCompare(txn, key, before.version);
  for (const { key, before, after, companion } of changes) {
    writePutOp(txn, key, transition(before.checkpoint, after, permit), 0n);
    if (companion !== undefined) writePutOp(txn, companion.key, companion.value, 0n);
  }
  return (await client.txn(txn.finish())).succeeded === true;
}
