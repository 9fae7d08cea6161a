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

/** Says what the source has written after the end. @param revision where it stands; undefined = not known */
export function givenUp(end: End, revision: number | undefined): GivenUp {
  const isKnown = revision !== undefined && revision >= end.revision;
  const text = 'there is none: a source keeps nothing for a watch';
  return { text, missed: isKnown ? revision - end.revision : undefined };
}

/**
 * Opens what a watch has left on disk: revisions that had come, which the destination may lack. The source's last
 * revision is not known.
 */
export const openLeftOver: OpenLeftOver = async options => {
  const { config, clusterId } = options;
  const { dataDir, logMaxSize } = config;
  const kept = await openKeptState(dataDir, clusterId, 'watch');
  const { state } = kept;
  const log = await StepLog.open(dataDir.watch, clusterId, logMaxSize);
  const standing = await readStanding(dataDir.watch);
  const reached = keptIndex(kept);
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
    // The source may be dead: then nobody knows what it has written since.
    giveUp: async end => givenUp(end, await askRevision(options).catch(() => undefined)),
    close: async () => {
      await closeKeptState(kept);
      await log.close();
    },
  };
};

/** Returns where the source stands; undefined = another cluster answers. Errors: those of the client. */
async function askRevision(options: LeftOverOptions): Promise<number | undefined> {
  const { config, clusterId } = options;
  using client = await openSourceClient(options);
  const header = await readHeader(client, keyFilterOf(config).sourcePrefixes[0] || FROM_KEY);
  return header.clusterId === clusterId ? header.revision : undefined;
}
