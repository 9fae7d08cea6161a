import type { Config } from '../config/options.ts';
import { isEtcdAnswering } from '../config/source-client.ts';
import type { KindOfSource, SeatlessKind } from '../mirror/source/source.ts';
import { RaftLeftOver } from '../sources/raft/offline-source.ts';
import { lookAtRaft } from '../sources/raft/preflight/preflight.ts';
import { meetSource } from '../sources/raft/source-access.ts';
import { openLeftOver as openLeftOverOfWatch } from '../sources/watch/offline-source.ts';
import {
  meetByClientUrls,
  openWatch,
  wasWatched,
  watchesSameKeys,
} from '../sources/watch/open-watch.ts';
import { withOwnPrefixes } from '../sources/watch/own-prefixes.ts';
import { lookAtWatch, lookAtWatchInstead } from '../sources/watch/preflight.ts';
import { openLeftOver } from '../sources/zookeeper/offline-source.ts';
import { nameEnsemble, openZooKeeper } from '../sources/zookeeper/open-zookeeper.ts';
import { isEnsembleAnswering, lookAtEnsemble } from '../sources/zookeeper/preflight.ts';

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
