import { formatBytes } from '../base/util/units.ts';
import { sourceCluster } from '../clusters/cluster.ts';
import { majorityOf } from '../clusters/majority/majority.ts';
import type { Context, RunContext } from '../config/context.ts';
import { saveAgreedSnapshot } from '../download/agreed-snapshot.ts';
import { DatabaseSizes } from '../download/database-sizes.ts';
import { transferPolicyOf } from '../download/transfer-policy.ts';
import { toNumber } from '../etcd/client/int64.ts';
import type { RecordedLog } from '../history/record/log-tap.ts';
import { openStorage, type Storage } from '../storage/data-dir/storage.ts';
import { minLeaseTtlOf } from './node/source-versions.ts';

export async function openLearnerStorage(context: RunContext, clusterId: bigint): Promise<Storage> {
  const { config, metrics, history, expiry } = context;
  const storage = await openStorage(
    config.dataDir,
    clusterId,
    config.logMaxSize,
    seconds => metrics.observe('etcd_syncer_log_fsync_seconds', seconds),
    { retentionMs: history && config.historyRetention * 1_000, expiry },
  );
  history?.record(recordedLog(context, storage, clusterId));
  return storage;
}

/** Describes a learner's log and its source to the history. */
function recordedLog(context: Context, storage: Storage, clusterId: bigint): RecordedLog {
  const { config } = context;
  const download: RecordedLog['download'] = async (dir, maxBytes, signal) => {
    if (config.sourceEndpoints.length === 0)
      throw new Error(
        'its first base is a snapshot of the primary, which needs --source-endpoints',
      );
    using client = await sourceCluster(context).connect({ clusterId });
    const { dbSize } = await client.status();
    if (toNumber(dbSize) > maxBytes) {
      const text = `the primary's database has ${formatBytes(toNumber(dbSize))}, but the free disk space allows for ${formatBytes(Math.max(0, maxBytes))}`;
      throw new Error(text);
    }
    using sizes = await DatabaseSizes.open(context);
    using majority = majorityOf(context, client, clusterId);
    const policy = transferPolicyOf(context);
    return (await saveAgreedSnapshot(majority, { sizes, dir, policy, signal })).file;
  };
  return {
    ...storage,
    clusterId,
    minLeaseTtl: minLeaseTtlOf(config),
    versions: async () => (await config.dataDir.sourceVersions.read())?.now ?? [],
    download,
  };
}
