import {
  closeLocalState,
  localStateIndex,
  openLocalState,
} from '../../../storage/data-dir/storage.ts';
import type { OpenOfflineSource } from '../../source-api/source.ts';

/**
 * Opens the data directory for a promotion that does not follow the ensemble, usually because it is
 * down. The directory holds the data that the destination already has, and possibly a snapshot that
 * is not loaded yet. There are no entries to replay: transactions are only kept in memory, and
 * nearly always reach the destination within milliseconds.
 */
export const openOfflineEnsemble: OpenOfflineSource = async ({ config, clusterId }) => {
  const local = await openLocalState(config.dataDir, clusterId, 'zookeeper');
  const index = localStateIndex(local);
  return {
    local,
    entries: {
      read: async () => [],
      decide: () => ({ outcome: { kind: 'none' }, changes: [] }),
    },
    received: index,
    committed: index,
    sourceCommitted: index,
    onCheckpoint: () => undefined,
    retire: async () => ({ text: NO_LEARNER_TEXT, missed: undefined }),
    close: () => closeLocalState(local),
  };
};

/** The promotion report's text about the learner, which a ZooKeeper source does not have. */
export const NO_LEARNER_TEXT = 'none: there is nothing to remove from a ZooKeeper ensemble';
