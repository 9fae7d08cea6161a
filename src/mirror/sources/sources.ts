import type { Config } from '../../config/options.ts';
import { checkWatchAlternative } from '../../watch/watch-checks.ts';
import type { Source } from '../source-api/source.ts';
import { raftSource } from './raft/source.ts';
import { wasWatched } from './watch/open-watch.ts';
import { watchSource } from './watch/source.ts';
import { zookeeperSource } from './zookeeper/source.ts';

/*
 * Maps each value of --source to its implementation: a raft learner, a client watch, or ZooKeeper.
 */

/**
 * The raft source, plus the two behaviours that depend on the watch source. Preflight reports
 * whether a watch could be used instead of a learner. And a data directory that a watch has used
 * cannot be resumed, because it holds revisions rather than raft entries.
 */
const raft: Source = {
  ...raftSource,
  async *preflight(options) {
    const { config, isStandalone, signal } = options;
    const identity = yield* raftSource.preflight(options);
    // Only the `preflight` command mentions the alternative, since by the time of `run` the
    // operator has chosen.
    const hasChoice = isStandalone && config.mode === 'mirror' && config.sourceEndpoints.length > 0;
    if (hasChoice && !signal.aborted) yield await checkWatchAlternative(options);
    return identity;
  },
  canResume: async ({ dataDir }) => !(await wasWatched(dataDir)),
};

const SOURCES: Readonly<Record<Config['source'], Source>> = {
  raft,
  watch: watchSource,
  zookeeper: zookeeperSource,
};

export function sourceOf({ source }: Pick<Config, 'source'>): Source {
  return SOURCES[source];
}
