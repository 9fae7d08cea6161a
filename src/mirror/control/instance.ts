import { type ErrorCode, isHistoryLost } from '../../base/errors/error-codes.ts';
import { errorText, SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import { utf8ToByteString } from '../../base/model/bytes.ts';
import { untilAborted } from '../../base/util/pause.ts';
import { required } from '../../base/util/required.ts';
import { checkpointKey, readCheckpoint } from '../../checkpoint/checkpoint.ts';
import { markerId } from '../../checkpoint/rehearsal-marker.ts';
import { isOpened, mayLackBacklog } from '../../checkpoint/stage.ts';
import type { Checkpoint } from '../../checkpoint/types.ts';
import { destinationCluster } from '../../clusters/cluster.ts';
import type { ModeContext } from '../../server/mode.ts';
import { emptyDataDir } from '../../storage/data-dir/former-state.ts';
import type { ScheduledCheck } from '../check/scheduled-check.ts';
import { DestinationFailoverMonitor } from '../copier/destination-failover.ts';
import type { Direction } from './direction.ts';
import { Election } from './election.ts';
import { answerRollCalls } from '../guards/roll-call.ts';
import { Pause } from './pause.ts';
import type { Pipeline } from '../pipeline/pipeline.ts';
import { finishUndoOffline } from '../promote/finish-undo.ts';
import { Promoter } from '../promote/promoter.ts';
import { RehearsalTracker } from '../rehearsal/tracker.ts';
import { watchForUndo } from '../rehearsal/undo-watch.ts';
import { RehearsalWork } from './rehearsal-work.ts';
import { blameMember } from './blame-member.ts';
import { Attempt } from './replicate.ts';
import type { Event, Facts, Role, Transition } from './role.ts';
import type { Outcome, RoleWork } from './role-loop.ts';
import type { SourceDriver, SourceSession } from '../source-api/driver.ts';
import type { Source } from '../source-api/source.ts';

/** The ways in which a writer fails at a destination that has failed over. */
const AFTER_DESTINATION_FAILOVER: readonly ErrorCode[] = [
  'DEST_CHECKPOINT_LOST',
  'DEST_CHECKPOINT_OLDER',
  'DEST_FENCED',
];

/** What an instance holds while it is active. */
interface Activity {
  readonly session: SourceSession;
  /** Aborted when the process stops, the direction changes, or another instance takes over. */
  readonly signal: AbortSignal;
}

/** One process in mirror mode: the I/O for each of its roles. It makes no decision about them. */
export class MirrorInstance implements RoleWork {
  readonly promoter: Promoter;
  readonly rehearsal: RehearsalTracker;
  readonly rehearsalWork: RehearsalWork;
  readonly failoverMonitor: DestinationFailoverMonitor;
  /** Undefined without --ha. */
  readonly election: Election | undefined;
  /** The latest one since this instance became active. */
  pipeline: Pipeline | undefined;
  /** Undefined without --check-interval. */
  checks: ScheduledCheck | undefined;
  /** The direction's context, with a signal that `interrupt` aborts too. */
  readonly #context: ModeContext;
  readonly #direction: Direction;
  readonly #source: Source;
  readonly #driver: SourceDriver;
  readonly #pause: Pause;
  readonly #stopUndo: () => Promise<void>;
  #interruption = new AbortController();
  #notify: (event: Event) => void = () => undefined;
  #activity: Activity | undefined;
  /** The attempt whose result no role has taken yet. */
  #attempt: Attempt | undefined;
  #rollCalls: AsyncDisposable | undefined;
  /** The source that an offline promotion would use. */
  #clusterId: bigint | undefined;
  #isDeposed = false;
  #hasFailedOver = false;

  /** @param stopUndo ends any undo that this process is running */
  constructor(
    direction: Direction,
    source: Source,
    driver: SourceDriver,
    stopUndo = async (): Promise<void> => {},
  ) {
    const signal = () => AbortSignal.any([direction.context.signal, this.#interruption.signal]);
    const context = Object.defineProperties(
      { ...direction.context },
      { config: { get: () => direction.context.config }, signal: { get: signal } },
    );
    this.#context = context;
    this.#direction = direction;
    this.#source = source;
    this.#driver = driver;
    this.#stopUndo = stopUndo;
    const rehearsal = new RehearsalTracker(direction.context, () => this.isElected);
    this.rehearsal = rehearsal;
    this.promoter = new Promoter(context, {
      source,
      pipeline: () => this.pipeline,
      keepRehearsal: clusterId => rehearsal.begin(clusterId),
      onOpened: checkpoint => this.failoverMonitor.remember(checkpoint),
      onRehearsing: () => this.#notify({ kind: 'rehearsal-began' }),
    });
    this.rehearsalWork = new RehearsalWork(context, rehearsal, this.promoter);
    this.failoverMonitor = new DestinationFailoverMonitor(direction.context);
    this.election = context.config.ha
      ? new Election(context, {
          source,
          driver,
          rehearsal,
          promoter: this.promoter,
          failoverMonitor: this.failoverMonitor,
        })
      : undefined;
    this.#pause = new Pause(context, () => this.promoter.waiting !== 'none');
  }

  get isElected(): boolean {
    return this.election?.period?.signal.aborted === false;
  }

  facts(): Facts {
    const { config } = this.#context;
    return {
      isHa: config.ha,
      isPromoteCommand: this.promoter.isPromoteCommand,
      afterPromote: config.afterPromote,
      isStopping: this.#direction.isStopping,
      hasTurned: this.#direction.hasTurned,
      promotion: this.promoter.waiting,
      hasData: this.#clusterId !== undefined,
      isDeposed: this.#isDeposed || this.election?.period?.signal.aborted === true,
      hasFailedOver: this.#hasFailedOver,
      canRejoin: config.join && this.#activity?.session.rejoin !== undefined,
      isRehearsing: this.rehearsal.current !== undefined,
      request: this.rehearsalWork.request(this.#attempt),
      holdsRegistry: this.#pause.holdsRegistry,
    };
  }

  async perform(role: Role, notify: (event: Event) => void): Promise<Outcome> {
    const { config, logger } = this.#context;
    this.#notify = notify;
    this.#hasFailedOver = false;
    // A promotion can be taken back while its leases are settled, or after a takeover.
    await using _undo = watchForUndo(
      this.#context,
      () => this.#promotedFrom,
      () => notify({ kind: 'undone' }),
    );
    if (role.name !== 'starting')
      this.#rollCalls ??= answerRollCalls(
        this.#context,
        key => this.rehearsal.current && markerId(key),
      );
    switch (role.name) {
      case 'starting':
        await this.#start();
        return 'done';
      case 'passive':
      case 'halted':
        await required(this.election, 'an election').win(kind => notify({ kind }));
        // This also restores the learner record, if a test has destroyed it.
        await this.rehearsal.refresh();
        return 'done';
      case 'connecting':
      case 'replicating':
        return await this.#replicate();
      case 'rehearsing':
        return await this.#rehearse();
      case 'discarding':
        await this.#stopUndo();
        await this.rehearsalWork.discard(this.#active.signal);
        return 'done';
      case 'rejoining':
        await this.#active.session.rejoin?.();
        return 'done';
      case 'promoting':
        return await this.#promoteOffline(role.cause);
      case 'promoted':
        // If the process exited instead, its supervisor would restart it for nothing.
        if (!this.promoter.isPromoteCommand)
          logger.info('promotion complete: leave this process running, to watch the old primary');
        await untilAborted(this.#active.signal);
        return 'done';
      case 'paused':
        await this.#pause.perform(role.step, role.cause);
        return 'done';
      case 'resetting':
        await this.#context.onResync?.();
        await emptyDataDir(config.dataDir);
        logger.warn('emptied the data directory to start over');
        return 'done';
      case 'undone':
      case 'stopped':
        return 'done';
    }
  }

  interrupt(): void {
    const reason = 'the promotion has been taken back';
    this.#context.logger.info(reason);
    this.#interruption.abort(new SyncerError('INTERRUPTED', reason));
  }

  async investigate(error: SyncerError): Promise<void> {
    const { config, logger, signal } = this.#context;
    if (signal.aborted) return;
    this.#isDeposed = (await this.election?.isDeposedBy(error)) === true;
    // On a first run, the ID may have been stored since the attempt started.
    this.#clusterId ??= await config.dataDir.clusterId().catch((cause: unknown) => {
      logger.warn({ reason: errorText(cause) }, "could not read the primary's cluster ID");
      return undefined;
    });
    if (this.#clusterId !== undefined && AFTER_DESTINATION_FAILOVER.includes(error.code))
      await this.#askForSuccessor(this.#clusterId);
    // The clients of a rehearsal may have changed what the standby says about the direction.
    if (this.rehearsal.current !== undefined) return;
    if (this.promoter.waiting === 'none' && !this.promoter.isPromoteCommand)
      await this.#direction.checkAfter(error);
  }

  refuse(reason: NonNullable<Transition['refusal']>, cause: SyncerError | undefined): void {
    if (reason instanceof SyncerError) this.promoter.refuse(reason);
    else if (reason === 'no data') this.promoter.refuse(this.#withoutData(cause));
    else {
      const text =
        'this instance has become passive: repeat the command, which goes to the active one';
      this.promoter.refuse(new SyncerError('PROMOTE_STANDBY', text));
    }
  }

  report(error: SyncerError): void {
    this.#context.errors.report(error);
  }

  async deactivate(): Promise<void> {
    await this.#attempt?.stop();
    this.#attempt = undefined;
    // Only a session closes the data that came with the election, even if no role has used it.
    const activity = this.election?.period === undefined ? this.#activity : this.#active;
    this.#activity = undefined;
    this.#isDeposed = false;
    // The last figures stay visible while the process exits.
    if (!this.#direction.isStopping) this.pipeline = undefined;
    try {
      await activity?.session.release();
    } finally {
      await this.election?.resign();
    }
  }

  async leaveElection(): Promise<void> {
    this.election?.leave();
    await this.#rollCalls?.[Symbol.asyncDispose]();
    this.#rollCalls = undefined;
  }

  /** The source's cluster ID in hex, while this service's promotion is in effect. */
  get #promotedFrom(): string | undefined {
    const { current } = this.#context.promotions;
    const isPromoted = current?.phase === 'promoted' && !this.promoter.isPromoteCommand;
    return isPromoted && !this.#interruption.signal.aborted
      ? current.status?.cluster_id
      : undefined;
  }

  get #active(): Activity {
    if (this.#activity !== undefined) return this.#activity;
    const period = this.election?.period;
    const signal = AbortSignal.any([this.#context.signal, ...(period ? [period.signal] : [])]);
    this.#activity = { session: this.#driver.activate(signal, period), signal };
    return this.#activity;
  }

  /**
   * Without an answer, the failure stands. Starting again instead could take the checkpoint back from
   * another writer, and the next start asks again.
   */
  async #askForSuccessor(sourceId: bigint): Promise<void> {
    const { logger, signal } = this.#context;
    const answer = await this.failoverMonitor.hasFailedOver(sourceId, signal);
    this.#hasFailedOver = answer.is === 'yes';
    if (answer.is === 'unknown' && !signal.aborted)
      logger.warn(
        { reason: answer.reason },
        'could not find out if the destination has failed over',
      );
  }

  async #start(): Promise<void> {
    const { promoter, rehearsal } = this;
    if (this.#direction.hasTurned || this.#interruption.signal.aborted) {
      this.#interruption = new AbortController();
      this.#context.promotions.clear();
      this.checks = undefined;
    }
    this.#clusterId = undefined;
    const resolveDirection = (): Promise<void> =>
      this.#direction.resolve({
        mayDiscardData: !promoter.isPromoteCommand && rehearsal.current === undefined,
        wait: work => promoter.withConnectTimeout(this.#context.signal, work),
      });
    await rehearsal.load();
    const wasRehearsing = rehearsal.current !== undefined;
    await resolveDirection();
    await rehearsal.refresh();
    // It has ended while this instance was down, and a failback may have followed.
    if (wasRehearsing && rehearsal.current === undefined) await resolveDirection();
    if ((await this.#source.canResume?.(this.#context.config)) === false)
      await this.#discardIncompatibleData();
    await this.election?.enter();
  }

  /** Empties a data directory that was written for another kind of source, or other prefixes. */
  async #discardIncompatibleData(): Promise<void> {
    const { config, logger } = this.#context;
    const text = `${config.dataDir} was written with another --source or --prefix, and does not match --source=${config.source} with these prefixes`;
    if (this.promoter.isPromoteCommand)
      throw new SyncerError('DATA_DIR', `${text}: use the same options as \`run\` did`);
    await emptyDataDir(config.dataDir);
    logger.warn(`${text}: starting over with a full comparison of the standby`);
  }

  async #replicate(): Promise<Outcome> {
    this.#attempt ??= await this.#startAttempt(undefined);
    this.#attempt.release();
    return await this.#resultOf(this.#attempt);
  }

  async #rehearse(): Promise<Outcome> {
    const { current } = this.rehearsal;
    if (current === undefined) return 'rehearsal-ended';
    this.#attempt ??= await this.#startAttempt(current.checkpoint);
    const attempt = this.#attempt;
    return (await this.rehearsalWork.hold(attempt)) ?? (await this.#resultOf(attempt));
  }

  async #resultOf(attempt: Attempt): Promise<Outcome> {
    try {
      await attempt.ended;
      return this.promoter.isOpen ? 'promoted' : 'done';
    } catch (error) {
      if (error instanceof SyncerError && error.details.isRehearsal === true)
        await this.rehearsal.refresh(attempt.sourceId);
      // A restore may first show as a lost learner. The comparison can finish as the pipeline stops,
      // and the next start would then not know of the backlog.
      const { code } = toSyncerError(error);
      if (isHistoryLost(code) || code === 'SEAT_REMOVED')
        await this.#finishUndo(attempt).catch((cause: unknown) => {
          const failure = toSyncerError(cause);
          // Neither side's data can be chosen until the operator has resolved that.
          if (failure.code === 'AUTH_HELD') throw failure;
          this.report(failure);
        });
      throw await blameMember(this.#context, error, this.#context.signal);
    } finally {
      this.#attempt = undefined;
    }
  }

  /** Gives the standby what was received during a rehearsal that has ended, before replication stops. */
  async #finishUndo({ sourceId: clusterId, wasHeld }: Attempt): Promise<void> {
    const { config, logger } = this.#context;
    // A promotion does the same itself.
    if (clusterId === undefined || this.promoter.waiting !== 'none') return;
    if ((await config.dataDir.clusterId()) !== clusterId) return;
    const { session, signal } = this.#active;
    const gate = this.election?.period?.leadership;
    using client = await destinationCluster(this.#context).connect({ gate });
    const key = checkpointKey(utf8ToByteString(config.checkpointPrefix), clusterId);
    const { checkpoint } = await readCheckpoint(client, key);
    if (checkpoint === undefined || checkpoint.index === 0 || isOpened(checkpoint)) return;
    if (!(wasHeld || mayLackBacklog(checkpoint))) return;
    logger.warn('finishing the end of the rehearsal from the data directory, without the primary');
    await session.release();
    const options = { ...this.#context, clusterId, client, fence: gate && (() => gate.fence) };
    await finishUndoOffline(options, this.#source.openOffline, signal);
  }

  async #startAttempt(heldAt: Checkpoint | undefined): Promise<Attempt> {
    const { promoter } = this;
    const period = this.election?.period;
    this.#clusterId = period?.clusterId ?? (await this.#context.config.dataDir.clusterId());
    // It would take over the learner and the checkpoint of a service on another host.
    if (this.#clusterId === undefined && promoter.isPromoteCommand)
      throw this.#emptyDataDir('no etcd-syncer is running at --http-url');
    return new Attempt(this.#context, {
      ...this.#active,
      identify: this.#source.identify,
      clusterId: this.#clusterId,
      promoter,
      period,
      heldAt,
      rehearsal: this.rehearsal,
      failoverMonitor: this.failoverMonitor,
      onPromotedBefore: clusterId => {
        this.#clusterId = clusterId;
      },
      onPipeline: pipeline => {
        this.pipeline = pipeline;
      },
      onChecks: checks => {
        this.checks = checks;
      },
      onWriting: () => {
        const acquired = this.pipeline?.destination.writer.checkpoint;
        if (acquired !== undefined) void this.failoverMonitor.remember(acquired);
        this.#notify({ kind: 'writing' });
      },
    });
  }

  /** Returns `done` if the promotion was refused, or was a dry run. */
  async #promoteOffline(cause: SyncerError): Promise<'done' | 'promoted'> {
    const { session, signal } = this.#active;
    const clusterId = required(this.#clusterId, "the source's cluster ID");
    const promotion = this.promoter.beginOffline(cause, clusterId);
    if (promotion === undefined) return 'done';
    const gate = this.election?.period?.leadership;
    await session.release();
    using client = await destinationCluster(this.#context).connect({ gate });
    const target = { clusterId, client, fence: gate && (() => gate.fence), signal };
    return (await this.promoter.runOffline(promotion, target)) ? 'promoted' : 'done';
  }

  #withoutData(cause: SyncerError | undefined): SyncerError {
    if (this.promoter.isPromoteCommand)
      return cause?.code === 'DATA_DIR' ? cause : this.#emptyDataDir(errorText(cause));
    const text = `the primary has not been reached, and ${this.#context.config.dataDir} has no data to promote from. If the primary is down, stop this etcd-syncer and run \`etcd-syncer promote --accept-loss --standby-only\``;
    return this.#direction.unstartedFailback ?? new SyncerError('DATA_DIR', text);
  }

  #emptyDataDir(reason: string): SyncerError {
    const { dataDir } = this.#context.config;
    const text = `${reason}, and ${dataDir} has no data to promote from: point --http-url at the running etcd-syncer, or --data-dir at the directory of the stopped one. If that directory is lost, start \`etcd-syncer run\` first; if the primary is also down, add --standby-only`;
    return new SyncerError('DATA_DIR', text);
  }
}
