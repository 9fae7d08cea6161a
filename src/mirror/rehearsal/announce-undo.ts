import { errorText } from '../../base/errors/errors.ts';
import { utf8ToByteString } from '../../base/model/bytes.ts';
import type { OpenedCheckpoint } from '../../checkpoint/types.ts';
import { sourceCluster } from '../../clusters/cluster.ts';
import { nextEpoch, type PrimaryRecord } from '../../clusters/primary/record.ts';
import { PrimaryStore } from '../../clusters/primary/store.ts';
import type { Context } from '../../config/context.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { readHeader } from '../../etcd/client/header.ts';
import { liftWriteFence } from '../../etcd/client/write-fence.ts';

/** Returns the primary record that the standby gets when a real promotion is taken back. */
export async function recordOfUndo(
  { config }: Context,
  standby: EtcdClient,
  { clusterId, stage: promotionRecord }: OpenedCheckpoint,
): Promise<PrimaryRecord> {
  const header = await readHeader(standby, utf8ToByteString(config.checkpointPrefix));
  const roles = { primary: clusterId, standby: header.clusterId };
  const stored = await new PrimaryStore(standby, config.checkpointPrefix, roles).read();
  const epoch = nextEpoch(Date.now(), stored?.epoch, promotionRecord.atMs);
  return {
    ...roles,
    epoch,
    cause: 'undo',
    isOpen: true,
    isAtStandby: true,
    promotedMs: promotionRecord.atMs,
  };
}

/** Lets readers do without the standby. A source may be ZooKeeper, or have a login that only reads. */
export async function copyToSource(context: Context, record: PrimaryRecord): Promise<void> {
  const { config, logger } = context;
  if (config.source === 'zookeeper' || config.sourceEndpoints.length === 0) return;
  try {
    using client = await sourceCluster(context).connect({ clusterId: record.primary });
    // The service may have raised the fence while the undo was running.
    await liftWriteFence(client);
    await new PrimaryStore(client, config.checkpointPrefix, record).raiseTo({
      ...record,
      isAtStandby: false,
    });
  } catch (error) {
    logger.warn({ reason: errorText(error) }, 'only the standby has the new primary record');
  }
}
