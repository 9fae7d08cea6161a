import { SyncerError } from '../../base/errors/errors.ts';
import { fromByteString, utf8ToByteString } from '../../base/model/bytes.ts';
import { mayOverlap } from '../../checkpoint/scope.ts';
import { isActive } from '../../checkpoint/upstream.ts';
import { destinationCluster } from '../../clusters/cluster.ts';
import { keyFilterOf } from '../../config/key-filter.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import type { ModeContext } from '../../server/mode.ts';
import { findInstance } from '../promote/standby-only/find-instance.ts';
import { readRecord } from '../promote/standby-only/record.ts';
import { hasOtherFilter } from '../writer/seeding/on-nonempty.ts';

/**
 * Throws DEST_NOT_EMPTY rather than let a new service take the checkpoint of a pair that replicates
 * other keys of the same source. A pair may change its own prefixes, which it proves with its data
 * directory. Without that, the prefixes must overlap, and no instance may be running with the old ones.
 */
export async function refuseOtherService(
  context: ModeContext,
  client: EtcdClient,
  sourceId: bigint,
): Promise<void> {
  const { config, signal } = context;
  if ((await destinationCluster(context).lastConfirmedId()) !== undefined) return;
  const [prefix, filter] = [utf8ToByteString(config.checkpointPrefix), keyFilterOf(config)];
  const record = await readRecord(client, prefix, sourceId);
  const { checkpoint, version } = record;
  if (checkpoint === undefined || !isActive(checkpoint) || !hasOtherFilter(checkpoint, filter))
    return;
  const isRunning = async (): Promise<boolean> => {
    // Instances with an election replace each other, and one that knows its source would answer itself.
    if (config.ha || (await config.dataDir.clusterId()) !== undefined) return false;
    if (await findInstance(record, { client, prefix, signal })) return true;
    return (await readRecord(client, prefix, sourceId)).version !== version;
  };
  // With `refuse`, the writer reports the same without a search.
  if (mayOverlap(checkpoint, filter) && (config.onNonempty === 'refuse' || !(await isRunning())))
    return;
  const keys = checkpoint.policy.prefix ? ` under ${fromByteString(checkpoint.policy.prefix)}` : '';
  const text = `another etcd-syncer replicates keys${keys} from this source, and uses the same checkpoint: give this one its own, such as --checkpoint-prefix=${config.checkpointPrefix}second/. To change that pair's prefixes instead, restart it with the new ones and its own data directory`;
  throw new SyncerError('DEST_NOT_EMPTY', text);
}
