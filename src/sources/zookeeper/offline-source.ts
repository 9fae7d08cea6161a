import type { OpenLeftOver } from '../../mirror/source/source.ts';
import { closeKeptState, keptIndex, openKeptState } from '../../storage/data-dir/storage.ts';

/**
 * Opens the data directory without following the ensemble. It holds the state that the destination
 * has, and possibly a pending snapshot. Transactions are only kept in memory, and are nearly always
 * confirmed within milliseconds.
 */
export const openLeftOver: OpenLeftOver = async ({ config, clusterId }) => {
  const kept = await openKeptState(config.dataDir, clusterId, 'zookeeper');
  const index = keptIndex(kept);
  return {
    kept,
    steps: {
      read: async () => [],
      decide: () => ({ outcome: { kind: 'none' }, changes: [] }),
    },
    received: index,
    committed: index,
    sourceCommitted: index,
    met: () => undefined,
    giveUp: async () => ({ text: NO_PLACE, missed: undefined }),
    close: () => closeKeptState(kept),
  };
};

/** The promotion report's text about the learner, which a ZooKeeper source does not have. */
export const NO_PLACE = 'none: there is nothing to remove from a ZooKeeper ensemble';
