import { closeKeptState, openKeptState } from '../data/storage.ts';
import type { OpenLeftOver } from '../source/source.ts';
import { readStanding } from './standing.ts';
import { decide } from './step-data.ts';
import { type RevisionStep, StepLog } from './step-log.ts';

const READ_BYTES = 256 * 1024;

/** The text that says what becomes of our place at a watched source. */
export const NO_PLACE = 'there is none: a source keeps nothing for a watch';

/**
 * Opens what a watch has left on disk: revisions that had come, which the destination may lack. The source's last
 * revision is not known.
 */
export const openLeftOver: OpenLeftOver = async ({ config, clusterId }) => {
  const { dataDir, logMaxSize } = config;
  const kept = await openKeptState(dataDir, clusterId, 'watch');
  const { state, snapshots } = kept;
  const log = await StepLog.open(dataDir.watch, clusterId, logMaxSize);
  const standing = await readStanding(dataDir.watch);
  const reached = Math.max(state.confirmed.index, snapshots.find()?.position.index ?? 0);
  // The log is useless after a hole: keys would come that had gone before.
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
