import type { OpenOfflineSource } from '../../mirror/source/source.ts';
import {
  closeLocalState,
  localStateIndex,
  openLocalState,
} from '../../storage/data-dir/storage.ts';

/**
 * Opens the data directory without following the ensemble. It holds the state that the destination
 * has, and possibly a pending snapshot. Transactions are only kept in memory, and are nearly always
 * confirmed within milliseconds.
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
