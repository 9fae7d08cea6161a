import type { SyncerError } from '../../base/errors/errors.ts';
import { prefixEnd } from '../../base/model/bytes.ts';
import { FROM_KEY, type KeyRange } from '../../base/model/ranges.ts';
import type { RunContext } from '../../config/context.ts';
import { keyFilterOf } from '../../config/key-filter.ts';
import type { Config } from '../../config/options.ts';
import { openSourceClient } from '../../config/source-client.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { readHeader } from '../../etcd/client/header.ts';
import { toId } from '../../etcd/client/int64.ts';
import { DatabaseSizes } from '../../mirror/source/database-sizes.ts';
import type { Connection } from '../../mirror/source/kept-source.ts';
import { saveSnapshot } from '../../mirror/source/save-snapshot.ts';
import type { MeetSource } from '../../mirror/source/source.ts';
import type { DataDir } from '../../storage/data-dir/data-dir.ts';
import { type KeptState, keptIndex } from '../../storage/data-dir/storage.ts';
import { StepLog } from './entry-log.ts';
import type { WatchResources } from './resources.ts';
import { areSameRanges, readStanding } from './state-file.ts';
import { WatchSource } from './watch-source.ts';
import { Worth } from './watch-state.ts';

/** Identifies the cluster that answers at the source's client URLs. */
export const meetByClientUrls: MeetSource = async context => {
  const { config } = context;
  const client = await openSourceClient(context);
  try {
    const [range] = rangesOf(config);
    const { clusterId } = await readHeader(client, range?.start || FROM_KEY);
    return { clusterId, memberIds: await memberIdsOf(client) };
  } finally {
    client.close();
  }
};

/** Returns the IDs of the source's members, or none if the source user may not list them. */
async function memberIdsOf(client: EtcdClient): Promise<readonly bigint[]> {
  const { members } = await client.memberList().catch(() => ({ members: [] }));
  return (members ?? []).map(({ ID }) => toId(ID));
}

/** Opens the client, the log and the stored state that a WatchSource needs. */
export async function openWatch(
  context: RunContext,
  clusterId: bigint,
  kept: KeptState,
): Promise<Connection> {
  const { config, errors, metrics } = context;
  const onTlsTrouble = (error: SyncerError): void => void errors.note(error);
  const client = await openSourceClient(context, {
    onTlsTrouble,
    clusterId,
    usesHttp2: true,
  });
  const dir = config.dataDir.watch;
  try {
    const log = await StepLog.open(dir, clusterId, config.logMaxSize, seconds =>
      metrics.observe('etcd_syncer_log_fsync_seconds', seconds),
    );
    const ranges = rangesOf(config);
    const position = keptIndex(kept);
    const worth = await Worth.open({ dir, ranges, log, position });
    const sizes = await DatabaseSizes.open(context);
    const save = { client, sizes, dir: kept.snapshots.dir };
    const resources: WatchResources = {
      context,
      kept,
      client,
      clusterId,
      ranges,
      readable: ranges[0]?.start || FROM_KEY,
      log,
      worth,
      raftFromMetrics: () => sizes.raftPosition(client.endpoint),
      saveDatabase: asked => saveSnapshot({ ...save, ...asked }),
    };
    return {
      open: consumer => new WatchSource(resources, consumer),
      close: () => {
        client.close();
        sizes.close();
      },
    };
  } catch (error) {
    client.close();
    throw error;
  }
}

/**
 * Returns true when the data directory holds a watch's revisions rather than a learner's raft
 * entries.
 */
export async function wasWatched(dataDir: DataDir): Promise<boolean> {
  return (await readStanding(dataDir.watch)) !== undefined;
}

/**
 * Returns false when the data directory was used for different ranges, and so lacks the events of
 * the new ones.
 */
export async function watchesSameKeys(config: Config): Promise<boolean> {
  const standing = await readStanding(config.dataDir.watch);
  return standing === undefined || areSameRanges(standing.ranges, rangesOf(config));
}

/** Returns the ranges to watch: those of the replicated prefixes. */
function rangesOf(config: Config): readonly KeyRange[] {
  return keyFilterOf(config).sourcePrefixes.map(start => ({ start, end: prefixEnd(start) }));
}
