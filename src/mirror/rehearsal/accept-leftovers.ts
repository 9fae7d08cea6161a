import { SyncerError } from '../../base/errors/errors.ts';
import { checkpointKey, filterHash } from '../../checkpoint/checkpoint.ts';
import { readClusterCheckpoints } from '../../checkpoint/upstream.ts';
import { keyFilterOf } from '../../config/key-filter.ts';
import type { Config } from '../../config/options.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { LeftoverStore } from '../audit/leftover-record.ts';
import { admitAt } from '../guards/state-table.ts';

/** Ends the search for what a test has left at the standby. Returns false if there is none. */
export async function acceptLeftovers(config: Config, client: EtcdClient): Promise<boolean> {
  const filter = keyFilterOf(config);
  const [sourceId, hash] = [await config.dataDir.clusterId(), filterHash(filter)];
  const { checkpoints } = await readClusterCheckpoints(client, config.checkpointPrefix);
  const [own, another] = checkpoints.filter(each =>
    sourceId === undefined ? each.policy.filter === hash : each.clusterId === sourceId,
  );
  if (own === undefined || another !== undefined) {
    const text =
      "could not find this pair's checkpoint: pass the --config and --data-dir of `run`, and end any rehearsal first";
    throw new SyncerError('DEST_CHECKPOINT_LOST', text);
  }
  admitAt(own, 'rehearse --confirm-cleanup');
  const key = checkpointKey(filter.checkpointPrefix, own.clusterId);
  return await new LeftoverStore(client, key).remove();
}
