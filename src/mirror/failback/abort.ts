import { refusalIn } from '../../base/errors/state-table.ts';
import { type ByteString, fromByteString, utf8ToByteString } from '../../base/model/bytes.ts';
import { SIDES } from '../../base/model/side.ts';
import { checkpointKey, readCheckpoint } from '../../checkpoint/checkpoint.ts';
import { FAILBACK_WRITER, seedingOf } from '../../checkpoint/stage.ts';
import type { Checkpoint } from '../../checkpoint/types.ts';
import type { ClusterCheckpoints } from '../../checkpoint/upstream.ts';
import type { Context } from '../../config/context.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { Writer } from '../../etcd/wire/cursor.ts';
import { writeDeleteOp, writePutOp, writeVersionCompare } from '../../etcd/wire/txn-encode.ts';
import { STATES } from '../guards/state-table.ts';
import { ClusterReader } from './cluster-reader.ts';
import { removeOwnLearners } from './learners.ts';

const NO_END = '' as ByteString;

/** Holds the checkpoint that a failback has replaced, for as long as it may be aborted. */
export function replacedKey(checkpoint: ByteString): ByteString {
  return `${checkpoint}/replaced` as ByteString;
}

interface Withdrawal {
  /** As they were before the withdrawal. */
  readonly responding: readonly ClusterCheckpoints[];
  /** Both are absent if no cluster that responds has a permission. */
  readonly oldId?: bigint;
  readonly promotedId?: bigint;
}

/**
 * Withdraws the permission to overwrite the old source. It works without the promoted cluster, whose
 * loss is one reason to abort. Throws FAILBACK_REFUSED if the reverse direction has begun to use it.
 */
export async function withdrawPermission(context: Context): Promise<Withdrawal> {
  const prefix = utf8ToByteString(context.config.checkpointPrefix);
  using reader = new ClusterReader(context);
  const clusters = await Promise.all(SIDES.map(side => reader.readIfReachable(side)));
  const at = clusters.findIndex(each => each?.checkpoints.some(isUnseeded));
  const [side, old, promoted] = [SIDES[at], clusters[at], clusters[1 - at]];
  const permission = old?.checkpoints.find(isUnseeded);
  const responding = clusters.filter(each => each !== undefined);
  if (side === undefined || old === undefined || permission === undefined) return { responding };
  if (!(await restore(await reader.client(side), checkpointKey(prefix, permission.clusterId)))) {
    const names = { 'the old primary': `cluster ${old.clusterId.toString(16)}` };
    throw refusalIn(STATES['failing-back: seeding'], 'failback --abort', names);
  }
  if (promoted?.clusterId === permission.clusterId) {
    const source = await reader.client(side === 'source' ? 'destination' : 'source');
    const destination = await reader.client(side);
    await removeOwnLearners(context.config, { source, sourceId: promoted.clusterId, destination });
  }
  return { responding, oldId: old.clusterId, promotedId: permission.clusterId };
}

function isUnseeded(checkpoint: Checkpoint): boolean {
  return seedingOf(checkpoint)?.savedRevision !== undefined;
}

/** Returns false if the reverse direction has acquired the checkpoint. */
async function restore(client: EtcdClient, key: ByteString): Promise<boolean> {
  const { checkpoint, version } = await readCheckpoint(client, key);
  if (checkpoint?.writer !== FAILBACK_WRITER) return false;
  const replaced = (await client.range({ key: fromByteString(replacedKey(key)) })).kvs?.[0]?.value;
  const txn = new Writer(1024);
  writeVersionCompare(txn, key, version);
  if (replaced) writePutOp(txn, key, replaced, 0n);
  else writeDeleteOp(txn, key, NO_END);
  writeDeleteOp(txn, replacedKey(key), NO_END);
  return (await client.txn(txn.finish())).succeeded === true;
}
