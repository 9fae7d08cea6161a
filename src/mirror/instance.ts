import { errorText, SyncerError } from '../base/errors/errors.ts';
import { untilAborted } from '../base/util/pause.ts';
import { required } from '../base/util/required.ts';
import { destinationCluster } from '../clusters/cluster.ts';
import type { ModeContext } from '../server/mode.ts';
import { emptyDataDir } from '../storage/data-dir/former-state.ts';
import type { ScheduledCheck } from './check/scheduled-check.ts';
import type { Direction } from './direction.ts';
import { Election } from './election.ts';
import { answerRollCalls } from './guards/roll-call.ts';
import { Pause } from './pause.ts';
import type { Pipeline } from './pipeline/pipeline.ts';
import { Promoter } from './promote/promoter.ts';
import { replicate } from './replicate.ts';
import type { Event, Facts, Role, Transition } from './role.ts';
import type { RoleWork } from './role-loop.ts';
import type { SourceDriver, SourceSession } from './source/driver.ts';
import type { Source } from './source/source.ts';

/** What an instance holds while it is active. */
interface Activity {
  readonly session: SourceSession;
  /** Aborted when the process stops, the direction changes, or another instance takes over. */
  readonly signal: AbortSignal;
}

/** One process in mirror mode: the I/O for each of its roles. It makes no decision about them. */
export class MirrorInstance implements RoleWork {
  readonly promoter: Promoter;
  /** Undefined without --ha. */
  readonly election: Election | undefined;
  /** The latest one since this instance became active. */
  pipeline: Pipeline | undefined;
  /** Undefined without --check-interval. */
  checks: ScheduledCheck | undefined;
  readonly #context: ModeContext;
  readonly #direction: Direction;
  readonly #source: Source;
  readonly #driver: SourceDriver;
  readonly #pause: Pause;
  #activity: Activity | undefined;
  #rollCalls: AsyncDisposable | undefined;
  /** The source that an offline promotion would use. */
  #clusterId: bigint | undefined;
  #isDeposed = false;

  constructor(direction: Direction, source: Source, driver: SourceDriver) {
    const { context } = direction;
    this.#context = context;
    this.#direction = direction;
    this.#source = source;
    this.#driver = driver;
    this.promoter = new Promoter(context, { source, pipeline: () => this.pipeline });
    this.election = context.config.ha
      ? new Election(context, { source, driver, promoter: this.promoter })
      : undefined;
    this.#pause = new Pause(context, () => this.promoter.waiting !== 'none');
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
      canRejoin: config.join && this.#activity?.session.rejoin !== undefined,
    };
  }

  async perform(role: Role, notify: (event: Event) => void): Promise<'done' | 'promoted'> {
    const { config, logger } = this.#context;
    if (role.name !== 'starting') this.#rollCalls ??= answerRollCalls(this.#context);
    switch (role.name) {
      case 'starting':
        await this.#start();
        return 'done';
      case 'passive':
      case 'halted':
        await required(this.election, 'an election').win(kind => notify({ kind }));
        return 'done';
      case 'connecting':
      case 'replicating':
      case 'rehearsing':
        return await this.#replicate(notify);
      case 'rejoining':
        await this.#active.session.rejoin?.();
        return 'done';
      case 'promoting':
        return await this.#promoteOffline(role.cause);
      case 'promoted':
        // If the process exited instead, its supervisor would restart it for nothing.
        if (!this.promoter.isPromoteCommand)
          logger.info('promotion complete: leave this process running, to watch the old source');
        await untilAborted(this.#active.signal);
        return 'done';
      case 'paused':
        await this.#pause.wait(role.cause);
        return 'done';
      case 'resetting':
        await emptyDataDir(config.dataDir);
        logger.warn('emptied the data directory to start over');
        return 'done';
      case 'stopped':
        return 'done';
    }
  }

  async investigate(error: SyncerError): Promise<void> {
    const { config, logger, signal } = this.#context;
    if (signal.aborted) return;
    this.#isDeposed = (await this.election?.isDeposedBy(error)) === true;
    // On a first run, the ID may have been stored since the attempt started.
    this.#clusterId ??= await config.dataDir.clusterId().catch((cause: unknown) => {
      logger.warn({ reason: errorText(cause) }, "could not read the source's cluster ID");
      return undefined;
    });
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
    const activity = this.#activity;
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

  get #active(): Activity {
    if (this.#activity !== undefined) return this.#activity;
    const period = this.election?.period;
    const signal = AbortSignal.any([this.#context.signal, ...(period ? [period.signal] : [])]);
    this.#activity = { session: this.#driver.activate(signal, period), signal };
    return this.#activity;
  }

  async #start(): Promise<void> {
    const { promoter } = this;
    if (this.#direction.hasTurned) {
      this.#context.promotions.clear();
      this.checks = undefined;
    }
    this.#clusterId = undefined;
    await this.#direction.resolve({
      mayDiscardData: !promoter.isPromoteCommand,
      wait: work => promoter.withConnectTimeout(this.#context.signal, work),
    });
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
    logger.warn(`${text}: starting over with a full comparison of the destination`);
  }

  async #replicate(notify: (event: Event) => void): Promise<'done' | 'promoted'> {
    const { promoter } = this;
    const period = this.election?.period;
    this.#clusterId = period?.clusterId ?? (await this.#context.config.dataDir.clusterId());
    // It would take over the learner and the checkpoint of a service on another host.
    if (this.#clusterId === undefined && promoter.isPromoteCommand)
      throw this.#emptyDataDir('no etcd-syncer is running at --http-url');
    await replicate(this.#context, {
      ...this.#active,
      identify: this.#source.identify,
      clusterId: this.#clusterId,
      promoter,
      period,
      onPromotedBefore: clusterId => {
        this.#clusterId = clusterId;
      },
      onPipeline: pipeline => {
        this.pipeline = pipeline;
      },
      onChecks: checks => {
        this.checks = checks;
      },
      onWriting: () => notify({ kind: 'writing' }),
      onRehearsing: () => notify({ kind: 'rehearsing' }),
    });
    return promoter.isOpen ? 'promoted' : 'done';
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
    const text = `the source has not been reached, and ${this.#context.config.dataDir} has no data to promote from. If the source is down, stop this etcd-syncer and run \`etcd-syncer promote --accept-loss --standby-only\``;
    return this.#direction.unstartedFailback ?? new SyncerError('DATA_DIR', text);
  }

  #emptyDataDir(reason: string): SyncerError {
    const { dataDir } = this.#context.config;
    const text = `${reason}, and ${dataDir} has no data to promote from: point --http-url at the running etcd-syncer, or --data-dir at the directory of the stopped one. If that directory is lost, start \`etcd-syncer run\` first; if the source is also down, add --standby-only`;
    return new SyncerError('DATA_DIR', text);
  }
}
