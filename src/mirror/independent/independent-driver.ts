import { SyncerError } from '../../base/errors/errors.ts';
import { utf8ToByteString } from '../../base/model/bytes.ts';
import { checkpointKey } from '../../checkpoint/checkpoint.ts';
import type { RunContext } from '../../config/context.ts';
import { keyFilterOf } from '../../config/key-filter.ts';
import { runThenClose } from '../../storage/data-dir/storage.ts';
import type { PassiveRole } from '../ha/contender.ts';
import { BufferedSource, type OpenConnection } from '../source-api/buffered-source.ts';
import type {
  ActivePeriod,
  HaElection,
  SourceDriver,
  SourceSession,
} from '../source-api/driver.ts';
import { RecentDeletes } from '../writer/recent-deletes.ts';
import { SourceFollower } from './source-follower.ts';

/**
 * The interval at which these sources are polled for their position, or report it by themselves.
 */
const HEARTBEAT_MS = 5_000;

/**
 * The driver for a source that any number of clients can read (watch and ZooKeeper). Under --ha,
 * each instance has its own connection, and keeps it when it becomes active.
 */
export class IndependentDriver implements SourceDriver<BufferedSource> {
  readonly routes = [];
  readonly followers = undefined;
  readonly #context: RunContext;
  readonly #connect: OpenConnection;

  constructor(context: RunContext, connect: OpenConnection) {
    this.#context = context;
    this.#connect = connect;
  }

  passive({ clusterId, client, fallback }: HaElection): PassiveRole<BufferedSource> {
    const { config, logger, errors } = this.#context;
    const key = checkpointKey(utf8ToByteString(config.checkpointPrefix), clusterId);
    let follower: SourceFollower | undefined;
    return {
      heartbeatIntervalMs: HEARTBEAT_MS,
      openFollower: async () => {
        const source = await this.#open(clusterId);
        follower = new SourceFollower({
          source,
          client,
          fallback,
          checkpointKey: key,
          filter: keyFilterOf(config),
          recentDeletes: new RecentDeletes(config.dataDir, logger),
          logger,
          errors,
        });
        return follower;
      },
      close: source => source.close(),
      probeSource: async () => {
        if (follower?.isSourceConnected === true) return;
        throw notConnected();
      },
      // A follower that is not warm may not have tried to connect yet.
      sourceFailure: () => {
        if (follower?.isOfAnotherHistory) return ofAnotherHistory();
        return follower?.isWarm && !follower.isSourceConnected ? notConnected() : undefined;
      },
    };
  }

  activate(signal: AbortSignal, period?: ActivePeriod<BufferedSource>): SourceSession {
    let inherited = period?.data;
    const takeInherited = (): BufferedSource | undefined => {
      const source = inherited;
      inherited = undefined;
      return source;
    };
    return {
      release: async () => await takeInherited()?.close(),
      follow: async start => {
        const source = await this.#open(start.clusterId, takeInherited());
        const opened = { storage: source.local, openStream: source.open, detach: source.detach };
        const close = async (): Promise<void> => {
          // Give up the --ha leadership first, so that the next instance need not wait for this one
          // to close.
          if (signal.aborted) await period?.resign();
          if (source.isDetached) inherited = source;
          else await source.close();
        };
        const replicate = () => start.replicate({ ...opened, isStarted: source.isFollowed });
        await runThenClose(replicate, close, this.#context.logger);
      },
    };
  }

  /**
   * Reuses the source that is already open, unless it has failed. Reopening a failed source
   * surfaces the error.
   */
  async #open(clusterId: bigint, inherited?: BufferedSource): Promise<BufferedSource> {
    if (inherited?.hasFailed === false) return inherited;
    await inherited?.close();
    return await BufferedSource.open(this.#context, this.#connect, clusterId);
  }
}

function notConnected(): SyncerError {
  return new SyncerError('SOURCE_UNREACHABLE', 'this instance is not connected to the primary');
}

function ofAnotherHistory(): SyncerError {
  const reason =
    'the data directory is from before the primary was restored, and the standby has been filled again since';
  const text = 'Stop this instance, run `etcd-syncer reset` here, and start it again.';
  return new SyncerError('HISTORY_SUPERSEDED', `${reason}. ${text}`);
}
