import type { SyncerError } from '../../../base/errors/errors.ts';
import { FROM_KEY } from '../../../base/model/ranges.ts';
import type { Checkpoint } from '../../../checkpoint/types.ts';
import { sourceCluster } from '../../../clusters/cluster.ts';
import { Majority } from '../../../clusters/majority/majority.ts';
import { Objections } from '../../../clusters/majority/objections.ts';
import type { Context, RunContext } from '../../../config/context.ts';
import type { Config } from '../../../config/options.ts';
import { saveAgreedSnapshot } from '../../../download/agreed-snapshot.ts';
import { DatabaseSizes } from '../../../download/database-sizes.ts';
import { transferPolicyOf } from '../../../download/transfer-policy.ts';
import type { DataDir } from '../../../storage/data-dir/data-dir.ts';
import { type LocalState, localStateIndex } from '../../../storage/data-dir/storage.ts';
import { rangesOf } from '../../../watch/identify.ts';
import { observeSource } from '../../../watch/observe-source.ts';
import { SourceQueries } from '../../../watch/source-queries.ts';
import { areSameRanges, readWatchState } from '../../../watch/state-file.ts';
import { WatchState } from '../../../watch/watch-state.ts';
import type { Connection } from '../../source-api/buffered-source.ts';
import { EntryLog } from './entry-log.ts';
import type { WatchResources } from './resources.ts';
import { WatchSource } from './watch-source.ts';

/**
 * Makes the check with which a watch resumes, from the stored evidence and the checkpoint. It only
 * reads the data directory, which a running service may own.
 */
export async function verifyWatchedHistory(
  context: Context,
  { clusterId, index }: Checkpoint,
  signal: AbortSignal,
): Promise<void> {
  const { config } = context;
  const {
    history,
    fingerprint,
    completeUpTo = 0,
  } = (await readWatchState(config.dataDir.watch)) ?? {};
  using client = await sourceCluster(context).connect({ clusterId });
  const readableKey = rangesOf(config)[0]?.start || FROM_KEY;
  using sizes = await DatabaseSizes.open(context);
  const options = {
    client,
    raftFromMetrics: () => sizes.raftPosition(client.endpoint),
    queries: new SourceQueries({ context, client, readableKey }, signal),
    isFull: true,
    known: () => ({ record: history, revisions: [completeUpTo, index], fingerprint }),
    signal,
  };
  await observeSource(options);
}

/**
 * Opens the client, the local log of watch events and the record of how complete that log is, which
 * together are all that a WatchSource needs.
 */
export async function openWatch(
  context: RunContext,
  clusterId: bigint,
  local: LocalState,
): Promise<Connection> {
  const { config, errors, logger, metrics } = context;
  const onTlsError = (error: SyncerError): void => void errors.record(error);
  const client = await sourceCluster(context).connect({
    onTlsError,
    clusterId,
    usesHttp2: true,
  });
  const dir = config.dataDir.watch;
  let log: EntryLog | undefined;
  try {
    log = await EntryLog.open(dir, clusterId, config.logMaxSize, seconds =>
      metrics.observe('etcd_syncer_log_fsync_seconds', seconds),
    );
    const ranges = rangesOf(config);
    const position = localStateIndex(local);
    const watchState = await WatchState.open({ dir, ranges, log, position });
    const sizes = await DatabaseSizes.open(context);
    const readableKey = ranges[0]?.start || FROM_KEY;
    const objections = await Objections.open(context);
    const majority = new Majority({ client, clusterId, readableKey, objections, logger });
    const save = { sizes, dir: local.snapshots.dir, policy: transferPolicyOf(context) };
    const resources: WatchResources = {
      context,
      local,
      client,
      clusterId,
      ranges,
      majority,
      readableKey,
      log,
      watchState,
      raftFromMetrics: () => sizes.raftPosition(client.endpoint),
      saveDatabase: options => saveAgreedSnapshot(majority, { ...save, ...options }),
    };
    return {
      open: consumer => new WatchSource(resources, consumer),
      close: async () => {
        majority[Symbol.dispose]();
        client.close();
        sizes.close();
        // A stream closes the log when it stops, but there may have been none.
        await resources.log.close();
      },
    };
  } catch (error) {
    client.close();
    await log?.close();
    throw error;
  }
}

/**
 * Returns true when the data directory holds a watch's revisions rather than a learner's raft
 * entries.
 */
export async function wasWatched(dataDir: DataDir): Promise<boolean> {
  return (await readWatchState(dataDir.watch)) !== undefined;
}

/**
 * Returns false when the data directory was used for different ranges, and so lacks the events of
 * the new ones.
 */
export async function watchesSameKeys(config: Config): Promise<boolean> {
  const record = await readWatchState(config.dataDir.watch);
  return record === undefined || areSameRanges(record.ranges, rangesOf(config));
}
