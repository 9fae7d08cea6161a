import { closeKeptState, openKeptState } from '../data/storage.ts';
import type { OpenLeftOver } from '../source/source.ts';
import { readStanding } from './standing.ts';
import { decide } from './step-data.ts';
import { type RevisionStep, StepLog } from './step-log.ts';

const READ_BYTES = 256 * 1024;

/** What becomes of our place at a source that is watched. */
export const NO_PLACE = 'there is none: a source keeps nothing for a watch';

/**
 * What a watch has left: the revisions that had come, and the destination may not have. Nobody knows what the source wrote last.
 */
export const openLeftOver: OpenLeftOver = async ({ config, clusterId }) => {
  const { dataDir, logMaxSize } = config;
  const kept = await openKeptState(dataDir, clusterId, 'watch');
  const { state, snapshots } = kept;
  const log = await StepLog.open(dataDir.watch, clusterId, logMaxSize);
  const standing = await readStanding(dataDir.watch);
  const reached = Math.max(state.confirmed.index, snapshots.find()?.position.index ?? 0);
  // Behind a hole there is nothing to go on with: keys would come that had gone before.
  const isUsable = standing?.isBroken !== true && log.base <= reached;
  const committed = isUsable ? Math.max(log.last, reached) : reached;
  return {
    kept,
    steps: {
      read: (from, to) => log.read(from, to, READ_BYTES),
      decide: step => decide(step.index, (step as RevisionStep).events, state).applied,
    },
    received: committed,
    committed,
    // A hole is one revision at least that never came.
    sourceCommitted: standing?.isBroken === true ? committed + 1 : committed,
    met: () => undefined,
    giveUp: async () => ({ text: NO_PLACE, missed: undefined }),
    close: async () => {
      await closeKeptState(kept);
      await log.close();
    },
  };
};
