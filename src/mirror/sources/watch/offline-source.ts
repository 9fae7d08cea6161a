import { FROM_KEY } from '../../../base/model/ranges.ts';
import { orAborted } from '../../../base/util/or-aborted.ts';
import { undoOnError } from '../../../base/util/undo-on-error.ts';
import { sourceCluster } from '../../../clusters/cluster.ts';
import { keyFilterOf } from '../../../config/key-filter.ts';
import { readHeader } from '../../../etcd/client/header.ts';
import {
  closeLocalState,
  localStateIndex,
  openLocalState,
} from '../../../storage/data-dir/storage.ts';
import { evaluateRevision } from '../../../watch/entry-codec.ts';
import { readWatchState } from '../../../watch/state-file.ts';
import type { OfflineSourceOptions, OpenOfflineSource } from '../../source-api/source.ts';
import type { ReplicationEnd, RetireResult } from '../../source-api/stream.ts';
import { EntryLog, type RevisionEntry } from './entry-log.ts';

const READ_BYTES = 256 * 1024;

/**
 * Reports how many revisions the source has written since replication ended.
 *
 * @param revision the source's current revision, if known
 */
export function retireResultOf(end: ReplicationEnd, revision: number | undefined): RetireResult {
  const isKnown = revision !== undefined && revision >= end.revision;
  const text = 'none: a watch leaves nothing to remove at the old primary';
  return { text, missed: isKnown ? revision - end.revision : undefined };
}

/**
 * Opens the data directory for a promotion that does not follow the source, usually because it is
 * down. The local event log may hold revisions that the destination lacks. The source's last
 * revision is unknown.
 */
export const openOfflineWatch: OpenOfflineSource = async options => {
  const { config, clusterId } = options;
  const { dataDir, logMaxSize } = config;
  const record = await readWatchState(dataDir.watch);
  const local = await openLocalState(dataDir, clusterId, 'watch');
  const { state } = local;
  const log = await undoOnError(
    () => EntryLog.open(dataDir.watch, clusterId, logMaxSize),
    () => closeLocalState(local),
  );
  const stateRevision = localStateIndex(local);
  // A log that has lost events, or starts after the state's revision, is unusable: applying it
  // could leave keys that the source had already deleted.
  const isUsable = record?.hasGap !== true && log.base <= stateRevision;
  const committed = isUsable ? Math.max(log.last, stateRevision) : stateRevision;
  return {
    local,
    entries: {
      read: (from, to) => log.read(from, to, READ_BYTES),
      decide: entry =>
        evaluateRevision(entry.index, (entry as RevisionEntry).events, state).applied,
    },
    received: committed,
    committed,
    // A gap means that at least one revision was never received.
    sourceCommitted: record?.hasGap === true ? committed + 1 : committed,
    isContradicted: record?.isContradicted === true,
    onCheckpoint: () => undefined,
    // If the source is down, the number of missed writes stays unknown.
    retire: async (end, signal) =>
      retireResultOf(end, await orAborted(fetchRevision(options), signal).catch(() => undefined)),
    close: () => closeLocalState(local).finally(() => log.close()),
  };
};

/** Returns the source's current revision, or undefined if a different cluster answers. */
async function fetchRevision(options: OfflineSourceOptions): Promise<number | undefined> {
  const { config, clusterId } = options;
  using client = await sourceCluster(options).connect();
  const header = await readHeader(client, keyFilterOf(config).sourcePrefixes[0] || FROM_KEY);
  return header.clusterId === clusterId ? header.revision : undefined;
}
