import type { RunContext } from '../config/context.ts';
import { openStorage, type Storage } from '../storage/data-dir/storage.ts';
import { recordedLog } from './recorded-log.ts';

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
