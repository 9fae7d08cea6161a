import { existsSync } from 'node:fs';
import { isErrorCode, isUnreachable } from '../../base/errors/error-codes.ts';
import { ErrorLog } from '../../base/errors/error-log.ts';
import { SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import { startInBackground, startRepeating } from '../../base/util/pause.ts';
import type { ConnectOptions } from '../../clusters/cluster.ts';
import type { RunContext } from '../../config/context.ts';
import type { Config } from '../../config/options.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { type ArchiveProblem, problemOf } from '../../history/archive/status.ts';
import type { Companion, PairFacts } from '../../server/companion.ts';
import type { Mode } from '../../server/mode.ts';
import {
  type Offers,
  type ResyncReport,
  type ResyncRequest,
  requireOffered,
} from '../../server/operations/api.ts';
import { discardWatchLog } from '../../watch/record/journal.ts';
import { WatchRecorder } from '../../watch/record/watch-recorder.ts';
import { type ArchiveRole, Archiver } from '../archiver.ts';
import { consentToFollow } from '../consent.ts';
import { connectPrimary, towardsPrimary } from './connect-primary.ts';
import { type Duty, NO_DUTY, nextDuty, type Primary } from './duty.ts';

/** Well below the time for which an undo waits for watchers to leave. */
const POLL_MS = 250;
/** The problems that only the operator's `resync` ends. */
const REFUSALS = ['ARCHIVE_REFUSED', 'SOURCE_HISTORY_DIVERGED'];
/** The errors with which mirror mode reports that its standby needs no `resync`. */
const STANDBY_NEEDS_NONE = ['RESYNC_NOT_NEEDED', 'DEST_PROMOTED'];

interface Recording {
  readonly primary: Primary;
  readonly recorder: WatchRecorder;
  readonly running: AsyncDisposable;
}

/** Carries out duty.ts: tells the archiver which cluster is the primary, and records it if no learner does. */
export class BesideStandby implements Companion {
  readonly operations: Offers;
  readonly #context: RunContext;
  readonly #mode: Mode;
  readonly #facts: () => PairFacts;
  readonly #archiver: Archiver | undefined;
  #duty: Duty = NO_DUTY;
  #recording: Recording | undefined;
  /** Why the watch cannot record, until its log is discarded or it starts again. */
  #failure: SyncerError | undefined;
  /** True if the watch's log is from before the primary was restored or reseeded. */
  #isLogOutdated = false;

  constructor(context: RunContext, mode: Mode, facts: () => PairFacts) {
    // The pair's verdict is based on the latest errors, so those of the archive are kept apart.
    this.#context = { ...context, errors: new ErrorLog(context.logger, context.metrics) };
    this.#mode = mode;
    this.#facts = facts;
    if (context.config.archive !== undefined)
      this.#archiver = new Archiver(this.#context, () => this.#role);
    this.operations = { ...mode.operations, resync: { request: each => this.#resync(each) } };
  }

  get status(): Companion['status'] {
    const problem = this.#watchProblem;
    const archive = this.#archiver?.status;
    const history = this.#context.history?.status;
    return {
      ...(history && { history: { ...history, problem: history.problem ?? problem?.text } }),
      ...(archive && { archive: { ...archive, problem: archive.problem ?? problem } }),
    };
  }

  start(): AsyncDisposable {
    const started = new AsyncDisposableStack();
    // The archiver stops last, so that its last slice has all that was recorded.
    started.use(this.#archiver?.start());
    started.defer(() => this.#stopRecording());
    started.use(startRepeating(() => this.#follow().catch(this.#fail), POLL_MS));
    return started;
  }

  async followRestored(): Promise<void> {
    if (this.#archiver !== undefined) await consentToFollow(this.#context.config.dataDir);
    this.#isLogOutdated = true;
  }

  get #role(): ArchiveRole {
    const { primary, ships } = this.#duty;
    if (ships === 'no') return { kind: 'passive' };
    return {
      kind: 'active',
      primary: primary?.clusterId,
      predecessors: primary?.predecessors ?? [],
      connect: () => this.#connect(primary),
      revision: this.#recording?.recorder.status.revision,
      ...(ships === 'if-silent' && { defers: true }),
    };
  }

  /** The pair's own status reports a primary that does not respond. */
  get #watchProblem(): ArchiveProblem | undefined {
    const problem = problemOf(this.#failure) ?? this.#recording?.recorder.status.problem;
    return problem && isErrorCode(problem.code) && isUnreachable(problem.code)
      ? undefined
      : problem;
  }

  async #follow(): Promise<void> {
    const { config, recorderWatches } = this.#context;
    const previous = this.#duty;
    this.#duty = nextDuty(previous, await this.#readFacts(), config);
    const { primary, recorder } = this.#duty;
    // A cluster that is promoted a second time has been reseeded meanwhile.
    if (recorder === 'learner' && previous.recorder !== 'learner') this.#isLogOutdated = true;
    const wanted = recorder === 'watch' && !recorderWatches?.isSuspended ? primary : undefined;
    if (this.#isLogOutdated || !isSame(wanted, this.#recording?.primary))
      await this.#stopRecording();
    if (this.#isLogOutdated) await discardWatchLog(config.dataDir);
    this.#isLogOutdated = false;
    if (this.#recording !== undefined) return;
    this.#failure = undefined;
    if (wanted !== undefined) this.#recording = await this.#record(wanted);
  }

  /** A passive instance's status has no source, but its watch must know which cluster to record. */
  async #readFacts(): Promise<PairFacts> {
    const facts = this.#facts();
    if (facts.situation !== 'passive' || this.#context.config.source !== 'watch') return facts;
    const source = await (await this.#currentConfig()).dataDir.clusterId();
    return { ...facts, clusterIds: { ...facts.clusterIds, source } };
  }

  async #record(primary: Primary): Promise<Recording> {
    const config = towardsPrimary(await this.#currentConfig(), primary);
    const recorder = new WatchRecorder(
      { ...this.#context, config },
      {
        clusterId: primary.clusterId,
        connect: options => this.#connect(primary, options),
      },
    );
    const running = startInBackground(async signal => {
      using _ = this.#context.recorderWatches?.track(1);
      await recorder.run(signal).catch(this.#fail);
    });
    return { primary, recorder, running };
  }

  async #stopRecording(): Promise<void> {
    await this.#recording?.running[Symbol.asyncDispose]();
    this.#recording = undefined;
  }

  async #connect(primary: Primary | undefined, options?: ConnectOptions): Promise<EtcdClient> {
    const config = await this.#currentConfig();
    if (primary?.reversals !== this.#mode.reversals)
      throw new SyncerError(
        'SOURCE_UNREACHABLE',
        'it is not yet known which cluster is the primary',
      );
    const context = { ...this.#context, config };
    return await connectPrimary(context, primary, this.#mode.openDestination, options);
  }

  async #currentConfig(): Promise<Config> {
    return (await this.#mode.currentConfig?.()) ?? this.#context.config;
  }

  /** A resync of the standby reaches `followRestored` through the mode, at every instance. */
  async #resync(request: ResyncRequest): Promise<ResyncReport> {
    const { operations } = this.#mode;
    const { primary } = this.#duty;
    const problems = [this.#archiver?.status.problem, this.#watchProblem];
    const refusal = problems.find(problem => REFUSALS.includes(problem?.code ?? ''));
    const resyncStandby = () => requireOffered(operations, 'resync').request(request);
    if (refusal === undefined || primary === undefined) return await resyncStandby();
    try {
      if (typeof operations.resync === 'object') return await resyncStandby();
    } catch (error) {
      if (!STANDBY_NEEDS_NONE.includes(toSyncerError(error).code)) throw error;
    }
    const hasConsent =
      this.#archiver === undefined || existsSync(this.#context.config.dataDir.archiveConsent);
    const isWatchRefused = REFUSALS.includes(this.#watchProblem?.code ?? '');
    const asked_before = hasConsent && (this.#isLogOutdated || !isWatchRefused);
    if (!request.dryRun && !asked_before) await this.followRestored();
    return {
      cluster_id: primary.clusterId.toString(16),
      reason: refusal.text,
      standby_unchanged: true,
      dry_run: request.dryRun,
      asked_before,
    };
  }

  readonly #fail = (cause: unknown): void => {
    const error = toSyncerError(cause);
    if (error.message !== this.#failure?.message) this.#context.errors.report(error);
    this.#failure = error;
  };
}

/** Both clusters of a pair may have the same ID. */
function isSame(a: Primary | undefined, b: Primary | undefined): boolean {
  return a?.clusterId === b?.clusterId && a?.side === b?.side && a?.reversals === b?.reversals;
}
