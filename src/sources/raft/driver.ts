import type { RunContext } from '../../config/context.ts';
import type { PassiveRole } from '../../mirror/ha/contender.ts';
import type { Election, SourceDriver, SourceSession, Term } from '../../mirror/source/driver.ts';
import type { DriverOptions } from '../../mirror/source/source.ts';
import type { Route } from '../../server/http/routes.ts';
import { closeStorage, openStorage, type Storage } from '../../storage/data-dir/storage.ts';
import { feedRoutes } from './ha/log-feed.ts';
import { PassiveFollower } from './ha/passive-follower.ts';
import { SharedLearnerTerm } from './ha/shared-learner-term.ts';
import { LearnerSession } from './learner-session.ts';
import { requireSourceLeader } from './source-access.ts';

/**
 * Creates what runs for --source=raft in each role: a LearnerSession, which joins the source, or a
 * PassiveFollower. Under --ha only the active instance is a learner; passive instances copy its log
 * over HTTP. A `Term` here is one period as the active instance, not a raft term.
 */
export class RaftDriver implements SourceDriver<Storage> {
  readonly routes: readonly Route[] = feedRoutes(() => this.#session?.feed);
  readonly #context: RunContext;
  readonly #options: DriverOptions;
  #session: LearnerSession | undefined;

  constructor(context: RunContext, options: DriverOptions) {
    this.#context = context;
    this.#options = options;
  }

  get followers(): number | undefined {
    return this.#session?.feed?.followerCount;
  }

  passive({ clusterId }: Election): PassiveRole<Storage> {
    const { config } = this.#context;
    return {
      heartbeatIntervalMs: config.sourceElectionTimeout * 1_000,
      openFollower: async () => {
        this.#session = undefined;
        const storage = await openLearnerStorage(this.#context, clusterId);
        return new PassiveFollower(this.#context, storage);
      },
      close: closeStorage,
      probeSource: () => requireSourceLeader(this.#context),
    };
  }

  activate(signal: AbortSignal, term?: Term<Storage>): SourceSession {
    this.#session = new LearnerSession(this.#context, {
      activeTerm: term && new SharedLearnerTerm(this.#context, term),
      snapshotOut: this.#options.snapshotOut,
      signal,
      openStorage: clusterId => openLearnerStorage(this.#context, clusterId),
    });
    return this.#session;
  }
}

export function openLearnerStorage(
  { config, metrics }: RunContext,
  clusterId: bigint,
): Promise<Storage> {
  return openStorage(config.dataDir, clusterId, config.logMaxSize, seconds =>
    metrics.observe('etcd_syncer_log_fsync_seconds', seconds),
  );
}
