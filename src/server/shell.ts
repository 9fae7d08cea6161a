import { ErrorLog } from '../base/errors/error-log.ts';
import { errorText, toSyncerError } from '../base/errors/errors.ts';
import type { Logger } from '../base/logger.ts';
import { Metrics } from '../base/metrics.ts';
import { resolver } from '../base/net/lookup.ts';
import { RecorderWatches } from '../base/recorder-watches.ts';
import { latestClockMs } from '../clusters/member-clocks.ts';
import { configurationOf } from '../config/configuration.ts';
import type { Context, RunContext } from '../config/context.ts';
import { configuredHosts } from '../config/hosts.ts';
import { ownNameOf } from '../config/names.ts';
import type { Config } from '../config/options.ts';
import { HistoryRecorder } from '../history/record/recorder.ts';
import { forgetLastError, lastErrorFile } from '../storage/data-dir/last-error.ts';
import { RunningTime } from '../storage/data-dir/running-time.ts';
import { CATCH_UP_RETENTION_MS } from '../storage/saves/saves.ts';
import { httpOptionsOf } from './admin-client.ts';
import { logLevelRoutes } from './http/log-level-routes.ts';
import { pageRoutes } from './http/page-routes.ts';
import { HttpServer } from './http/server.ts';
import { CertificateWatch } from './status/probes/certificate-watch.ts';
import { watchNames } from './status/probes/name-watch.ts';

/** Starts something that needs the data directory's lock. */
export type WhileLocked = () => Promise<AsyncDisposable>;

export interface ShellOptions {
  /** Returns the configuration of the current direction. */
  readonly currentConfig: () => Promise<Config>;
  /** The known peer URLs of the source's members. */
  readonly members: () => readonly string[];
  /** The hosts whose addresses are kept, besides the configured ones. */
  readonly otherHosts?: () => readonly string[];
  /** Receives the reported errors in place of the context's logger. */
  readonly errorLogger?: Logger | undefined;
}

/**
 * What every service has, with or without a standby: the data directory's lock, the HTTP port and
 * admin socket, the metrics, the error log, and the history.
 */
export class Shell {
  /** Its signal is aborted by `stop`. */
  readonly context: RunContext & { readonly signal: AbortSignal };
  readonly http: HttpServer;
  /** The service starts this and the history while the directory is locked. */
  readonly runningTime: RunningTime;
  readonly #options: ShellOptions;
  readonly #certificates: CertificateWatch;
  readonly #abort = new AbortController();
  readonly #ended = new AbortController();
  readonly #startedMs = performance.now();

  constructor({ config, environment, logger }: Context, options: ShellOptions) {
    const { currentConfig, members, errorLogger = logger } = options;
    const metrics = new Metrics(configurationOf(config), ownNameOf(config));
    const errors = new ErrorLog(errorLogger, metrics);
    const retentionMs = config.historyRetention * 1_000;
    const archivedMs = config.archive === undefined ? 0 : config.archiveRetention * 1_000;
    const longestRetentionMs = Math.max(retentionMs, archivedMs, CATCH_UP_RETENTION_MS);
    const expiry = new RunningTime(config.dataDir, longestRetentionMs, logger);
    const history =
      config.historyRetention > 0
        ? new HistoryRecorder({
            root: config.dataDir.timelines,
            retentionMs,
            expiry,
            sourceTimeMs: async () => await latestClockMs(await currentConfig(), logger),
            maxBytes: config.logMaxSize,
            logger,
            errors,
          })
        : undefined;
    this.context = {
      config,
      environment,
      logger,
      errors,
      metrics,
      history,
      expiry,
      recorderWatches: new RecorderWatches(),
      signal: this.#abort.signal,
    };
    this.runningTime = expiry;
    this.#options = options;
    this.#certificates = new CertificateWatch({ config: currentConfig, members, metrics, logger });
    this.http = new HttpServer(httpOptionsOf(config), logger, error => errors.record(error));
    this.http.add(...logLevelRoutes(logger), ...pageRoutes());
    metrics.set('etcd_syncer_log_max_bytes', config.logMaxSize);
  }

  /** Aborted when `run` ends. */
  get ended(): AbortSignal {
    return this.#ended.signal;
  }

  get uptimeSeconds(): number {
    return Math.floor((performance.now() - this.#startedMs) / 1_000);
  }

  /** Opens the port, locks the data directory, and runs `work`. Rejects only with a SyncerError. */
  async run(work: () => Promise<void>, whileLocked?: WhileLocked): Promise<void> {
    const { config, logger, errors, metrics, signal } = this.context;
    const hosts = () => [...configuredHosts(config), ...(this.#options.otherHosts?.() ?? [])];
    try {
      await this.http.listen();
      this.#certificates.start(this.ended);
      await using _lock = await config.dataDir.lock();
      await using _caller = await whileLocked?.();
      await using _ = await this.http.listenOnAdminSocket(config.dataDir);
      const file = config.dataDir.addresses;
      await using _names = await watchNames({ resolver, file, hosts, logger });
      await work();
    } catch (error) {
      if (signal.aborted && error === signal.reason) return;
      throw errors.record(toSyncerError(error));
    } finally {
      this.#ended.abort();
      await this.http.close();
      metrics.close();
    }
  }

  /** Leaves the error that ends `work` in the data directory, where `status` finds it. */
  async keepingLastError(work: () => Promise<void>): Promise<void> {
    const { config, logger, signal } = this.context;
    await forgetLastError(config.dataDir, logger);
    try {
      await work();
    } catch (error) {
      const { code, message } = toSyncerError(error);
      if (!signal.aborted)
        await lastErrorFile(config.dataDir)
          .write({ code, message, at: new Date().toISOString() })
          .catch(cause => logger.warn({ reason: errorText(cause) }, 'could not record the error'));
      throw error;
    }
  }

  stop(): void {
    this.#abort.abort();
  }
}
