import type { Config } from '../config/options.ts';
import type { Source } from '../mirror/source/source.ts';
import { raftSource } from '../sources/raft/source.ts';
import { wasWatched } from '../sources/watch/open-watch.ts';
import { checkWatchAlternative } from '../sources/watch/preflight.ts';
import { watchSource } from '../sources/watch/source.ts';
import { zookeeperSource } from '../sources/zookeeper/source.ts';

/**
 * The raft source, plus the two behaviours that involve the watch source: preflight reports the
 * watch as an alternative, and raft does not resume from a data directory that a watch has used.
 */
const raft: Source = {
  ...raftSource,
  async *preflight(options) {
    const { config, withInbound, signal } = options;
    const identity = yield* raftSource.preflight(options);
    // Only the `preflight` command mentions the alternative. By the time of `run`, the choice has
    // been made.
    const hasChoice = withInbound && config.mode === 'mirror' && config.sourceEndpoints.length > 0;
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
