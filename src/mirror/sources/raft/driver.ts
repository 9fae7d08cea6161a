import { untilAborted } from '../../../base/util/pause.ts';
import { sourceCluster } from '../../../clusters/cluster.ts';
import type { RunContext } from '../../../config/context.ts';
import { SourceCheck } from '../../../learner/ha/source-check.ts';
import { requireSourceLeader } from '../../../learner/membership/source-access.ts';
import { openLearnerStorage } from '../../../learner/storage.ts';
import type { Route } from '../../../server/http/routes.ts';
import { closeStorage, type Storage } from '../../../storage/data-dir/storage.ts';
import type { PassiveRole } from '../../ha/contender.ts';
import type {
  ActivePeriod,
  HaElection,
  LearnerReplacement,
  SourceDriver,
  SourceSession,
} from '../../source-api/driver.ts';
import type { DriverOptions } from '../../source-api/source.ts';
import { replaceAbandonedLearner } from './ha/abandoned-learner.ts';
import { feedRoutes } from './ha/log-feed.ts';
import { PassiveFollower } from './ha/passive-follower.ts';
import { SharedLearnerPeriod } from './ha/shared-learner-period.ts';
import { LearnerSession } from './learner-session.ts';

/**
 * The driver for --source=raft. The active instance runs a LearnerSession, which joins the source
 * as a learner. Under --ha, each passive instance runs a PassiveFollower, which copies the active
 * instance's log over HTTP.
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

  /** Number of passive instances that are copying the log, not of raft followers. */
  get followers(): number | undefined {
    return this.#session?.feed?.followerCount;
  }

  passive({ clusterId }: HaElection): PassiveRole<Storage> {
    const { config } = this.#context;
    const check = new SourceCheck(this.#context);
    return {
      // An upper bound: the source's heartbeat interval is shorter than its election timeout.
      heartbeatIntervalMs: config.sourceElectionTimeout * 1_000,
      openFollower: async () => {
        this.#session = undefined;
        const storage = await openLearnerStorage(this.#context, clusterId);
        return new PassiveFollower(this.#context, storage);
      },
      close: closeStorage,
      probeSource: () => requireSourceLeader(this.#context),
      sourceFailure: () => check.failure,
      checkSource: async signal => {
        using client = await sourceCluster(this.#context).connect();
        // Closing the client ends a read that is waiting for a dead host.
        await Promise.race([check.run(client, signal), untilAborted(signal)]);
      },
    };
  }

  readonly replaceLearner = (replacement: LearnerReplacement): Promise<bigint> =>
    replaceAbandonedLearner(this.#context, replacement);

  activate(signal: AbortSignal, period?: ActivePeriod<Storage>): SourceSession {
    this.#session = new LearnerSession(this.#context, {
      activePeriod: period && new SharedLearnerPeriod(this.#context, period),
      snapshotOut: this.#options.snapshotOut,
      signal,
      openStorage: clusterId => openLearnerStorage(this.#context, clusterId),
    });
    return this.#session;
  }
}
