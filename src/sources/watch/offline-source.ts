import { FROM_KEY } from '../../base/model/ranges.ts';
import { keyFilterOf } from '../../config/key-filter.ts';
import { openSourceClient } from '../../config/source-client.ts';
import { readHeader } from '../../etcd/client/header.ts';
import type { LeftOverOptions, OpenLeftOver } from '../../mirror/source/source.ts';
import type { End, GivenUp } from '../../mirror/source/stream.ts';
import { closeKeptState, keptIndex, openKeptState } from '../../storage/data-dir/storage.ts';
import { decide } from './entry-codec.ts';
import { type RevisionStep, StepLog } from './entry-log.ts';
import { readStanding } from './state-file.ts';

const READ_BYTES = 256 * 1024;

/**
 * Reports how many revisions the source has written since replication ended.
 *
 * @param revision the source's current revision, if known
 */
export function givenUp(end: End, revision: number | undefined): GivenUp {
  const isKnown = revision !== undefined && revision >= end.revision;
  const text = 'none: a watch leaves nothing to remove at the source';
  return { text, missed: isKnown ? revision - end.revision : undefined };
}

/**
 * Opens the data directory without following the source. The log may hold revisions that the
 * destination lacks. The source's last revision is unknown.
 */
export const openLeftOver: OpenLeftOver = async options => {
  const { config, clusterId } = options;
  const { dataDir, logMaxSize } = config;
  const kept = await openKeptState(dataDir, clusterId, 'watch');
  const { state } = kept;
  const log = await StepLog.open(dataDir.watch, clusterId, logMaxSize);
  const standing = await readStanding(dataDir.watch);
  const reached = keptIndex(kept);
  // A log with a gap is unusable: applying it would produce keys that the source had already
  // deleted.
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
    // A gap means that at least one revision was never received.
    sourceCommitted: standing?.isBroken === true ? committed + 1 : committed,
    met: () => undefined,
    // If the source is down, the number of missed writes stays unknown.
    giveUp: async end => givenUp(end, await askRevision(options).catch(() => undefined)),
    close: async () => {
      await closeKeptState(kept);
      await log.close();
    },
  };
};

/** Returns the source's current revision, or undefined if a different cluster answers. */
async function askRevision(options: LeftOverOptions): Promise<number | undefined> {
  const { config, clusterId } = options;
  using client = await openSourceClient(options);
  const header = await readHeader(client, keyFilterOf(config).sourcePrefixes[0] || FROM_KEY);
  return header.clusterId === clusterId ? header.revision : undefined;
}
