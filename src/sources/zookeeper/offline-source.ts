import type { OpenLeftOver } from '../../mirror/source/source.ts';
import { closeKeptState, keptIndex, openKeptState } from '../../storage/data-dir/storage.ts';

/**
 * Opens the data that an ensemble has left: its state as the destination has it, and any snapshot on its way there.
 * Transactions are kept in memory alone, and nearly always confirmed within milliseconds.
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

/** The text about our seat when we leave an ensemble. */
export const NO_PLACE = 'there is none: an ensemble keeps nothing for an observer';
