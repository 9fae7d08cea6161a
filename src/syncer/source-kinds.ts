import { isEtcdAnswering } from '../access/source-client.ts';
import type { Config } from '../config/options.ts';
import { lookAtRaft } from '../preflight/raft/look-at-raft.ts';
import { lookAtWatch, lookAtWatchInstead } from '../preflight/watch/look-at-watch.ts';
import { RaftLeftOver } from '../seat/left-over.ts';
import { meetSource } from '../seat/source-access.ts';
import type { KindOfSource, SeatlessKind } from '../source/source.ts';
import { openLeftOver as openLeftOverOfWatch } from '../watch/left-over.ts';
import { meetByClientUrls, openWatch, wasWatched, watchesSameKeys } from '../watch/open-watch.ts';
import { withOwnPrefixes } from '../watch/own-prefixes.ts';
import { openLeftOver } from '../zookeeper/left-over.ts';
import { isEnsembleAnswering, lookAtEnsemble } from '../zookeeper/look-at-ensemble.ts';
import { nameEnsemble, openZooKeeper } from '../zookeeper/open-zookeeper.ts';

/** The implementation of each kind of source, by its name in `--source`. */
const SOURCES: Readonly<Record<Config['source'], KindOfSource>> = {
  // A learner is followed on a seat: see SeatLoop.
  raft: {
    meet: meetSource,
    async *lookAt(options) {
      const { config, withInbound, signal } = options;
      const found = yield* lookAtRaft(options);
      // A start has made its choice: only `preflight` names the other kind.
      const hasChoice =
        withInbound && config.mode === 'mirror' && config.sourceEndpoints.length > 0;
      if (hasChoice && !signal.aborted) yield await lookAtWatchInstead(options);
      return found;
    },
    isAnswering: isEtcdAnswering,
    openLeftOver: RaftLeftOver.open,
    canGoOn: async ({ dataDir }) => !(await wasWatched(dataDir)),
  },
  watch: {
    meet: meetByClientUrls,
    lookAt: lookAtWatch,
    isAnswering: isEtcdAnswering,
    openLeftOver: openLeftOverOfWatch,
    complete: withOwnPrefixes,
    canGoOn: watchesSameKeys,
    open: openWatch,
  },
  zookeeper: {
    meet: nameEnsemble,
    lookAt: lookAtEnsemble,
    isAnswering: isEnsembleAnswering,
    openLeftOver,
    open: openZooKeeper,
  },
};

/** Returns true when the kind of source is followed without a seat. */
export function isSeatless(kind: KindOfSource): kind is SeatlessKind {
  return kind.open !== undefined;
}

export function kindOf({ source }: Pick<Config, 'source'>): KindOfSource {
  return SOURCES[source];
}
