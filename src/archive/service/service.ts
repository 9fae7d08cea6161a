import { existsSync } from 'node:fs';
import { resolver } from '../../base/net/lookup.ts';
import { runningTasks } from '../../base/tasks.ts';
import { startRepeating } from '../../base/util/pause.ts';
import { COMMIT, VERSION } from '../../base/version.ts';
import { sourceCluster } from '../../clusters/cluster.ts';
import { configurationOf } from '../../config/configuration.ts';
import type { Context } from '../../config/context.ts';
import { ownNameOf } from '../../config/names.ts';
import { healthRoutes } from '../../server/http/health-routes.ts';
import { Shell, type WhileLocked } from '../../server/shell.ts';
import { exportArchive } from '../../server/status/archive.ts';
import type { ArchiveServiceStatus } from '../../server/status/archive-service.ts';
import { exportServiceMetrics } from '../../server/status/export-metrics.ts';
import { withCompleteCommands } from '../../server/status/text/suggestions.ts';
import { followUnlessDiverged } from '../../storage/data-dir/divergence.ts';
import { Archiver } from '../archiver.ts';
import { LearnerRecording } from './learner-recording.ts';
import type { Recording } from './recording.ts';
import { startOver } from './resync.ts';
import { summaryOf } from './status-text.ts';
import { ArchiveVerdicts } from './verdict.ts';
import { WatchRecording } from './watch-recording.ts';

const SAMPLE_MS = 1_000;

/** `run` with --archive and no standby: records the primary into the history, and ships that. */
export class ArchiveService {
  readonly #shell: Shell;
  readonly #recording: Recording;
  readonly #archiver: Archiver;
  readonly #verdicts = new ArchiveVerdicts();

  constructor(given: Context) {
    const { config } = given;
    this.#shell = new Shell(given, {
      currentConfig: async () => config,
      members: () => this.#recording.source.peers?.map(({ url }) => url) ?? [],
    });
    const { context, http } = this.#shell;
    const recording: Recording =
      config.source === 'watch' ? new WatchRecording(context) : new LearnerRecording(context);
    this.#recording = recording;
    this.#archiver = new Archiver(context, () => ({
      kind: 'active',
      primary: recording.clusterId,
      predecessors: [],
      connect: () => sourceCluster(context).connect({ clusterId: recording.clusterId }),
      revision: recording.source.revision,
    }));

    const { metrics } = context;
    const status = (): ArchiveServiceStatus => this.status();
    const primary = config.sourceEndpoints[0]?.replace(/^\w+:\/\//, '');
    if (primary !== undefined) metrics.set('etcd_syncer_primary_info', 1, { primary });
    exportServiceMetrics(metrics, status, ({ archive }) => {
      exportArchive(metrics, archive, configurationOf(config));
      recording.collectMetrics?.();
    });
    http.add(
      ...healthRoutes(metrics, {
        status,
        withSummary: current => ({ ...current, summary: summaryOf(current) }),
        ready: () => this.#phase === 'replicating',
        reason: () => status().verdict.text,
      }),
    );
  }

  /** Runs until `stop`, or rejects with the SyncerError that ended the recording. */
  async run(whileLocked?: WhileLocked): Promise<void> {
    const shell = this.#shell;
    const { config, history } = shell.context;
    await shell.run(async () => {
      await config.dataDir.archiveOnly.write(
        'this directory belongs to an archive without a standby',
      );
      await using _runningTime = await shell.runningTime.start();
      await using _history = history?.start();
      await using _archiver = this.#archiver.start();
      await shell.keepingLastError(() => this.#record());
    }, whileLocked);
  }

  stop(): void {
    this.#shell.stop();
  }

  status(): ArchiveServiceStatus {
    const { config, history, errors } = this.#shell.context;
    const [dns, tasks, recorded] = [resolver.problems, runningTasks(), history?.status];
    const facts = {
      name: ownNameOf(config),
      version: VERSION,
      commit: COMMIT,
      mode: 'archive',
      phase: this.#phase,
      uptime_seconds: this.#shell.uptimeSeconds,
      source: this.#recording.source,
      ...(recorded && { history: recorded }),
      archive: this.#archiver.status,
      ...(tasks.length > 0 && { tasks }),
      ...(dns.length > 0 && { dns }),
      last_errors: errors.recent,
    } as const;
    const verdict = this.#verdicts.verdictOf(facts, Date.now());
    return withCompleteCommands({ verdict, ...facts }, config);
  }

  get #phase(): ArchiveServiceStatus['phase'] {
    if (this.#shell.context.signal.aborted || this.#shell.ended.aborted) return 'stopped';
    if (!this.#recording.source.connected) return 'seating';
    return this.#recording.isCaughtUp ? 'replicating' : 'catching-up';
  }

  /** `resync` only leaves a request, because the service may hold the lock or keep restarting. */
  async #record(): Promise<void> {
    const { context } = this.#shell;
    const { dataDir } = context.config;
    const isResyncRequested = (): boolean => existsSync(dataDir.resyncRequest.path);
    while (!context.signal.aborted) {
      if (isResyncRequested()) await startOver(context);
      const resync = new AbortController();
      const signal = AbortSignal.any([context.signal, resync.signal]);
      await using _ = startRepeating(async () => {
        await sourceCluster(context).confirm(this.#recording.clusterId);
        // A verdict dates a problem from the first status that shows it.
        this.status();
        if (isResyncRequested()) resync.abort();
      }, SAMPLE_MS);
      await followUnlessDiverged(dataDir, () => this.#recording.run(signal)).catch(error => {
        if (error !== resync.signal.reason) throw error;
      });
    }
  }
}
