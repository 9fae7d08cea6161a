import { ErrorLog } from '../base/errors/error-log.ts';
import { SyncerError, toSyncerError } from '../base/errors/errors.ts';
import type { Logger } from '../base/logger.ts';
import { Metrics } from '../base/metrics.ts';
import { TlsSource } from '../base/tls/tls.ts';
import { retry } from '../base/util/retry.ts';
import { standbyFilesOf } from '../config/load.ts';
import type { Config } from '../config/options.ts';
import { findClusterId } from '../mirror/source/find-cluster-id.ts';
import { httpOptionsOf } from '../server/admin-client.ts';
import { healthRoutes } from '../server/http/health-routes.ts';
import { logLevelRoutes } from '../server/http/log-level-routes.ts';
import { pageRoutes } from '../server/http/page-routes.ts';
import { HttpServer } from '../server/http/server.ts';
import { promotionRoutes } from '../server/promotion/routes.ts';
import { CertificateWatch } from '../server/status/certificate-watch.ts';
import { exportMetrics } from '../server/status/export-metrics.ts';
import type { Phase } from '../server/status/phase.ts';
import { Recorder } from '../server/status/recorder.ts';
import type { Status } from '../server/status/status.ts';
import { VerdictWatch } from '../server/status/verdict.ts';
import { takeSeat } from '../sources/raft/acquire-learner.ts';
import { expectFormerSeat } from '../sources/raft/former-learner.ts';
import type { Seat } from '../sources/raft/learner-member.ts';
import { leaveSeat } from '../sources/raft/remove-learner.ts';
import { meetSource, openSource } from '../sources/raft/source-access.ts';
import type { Identity } from '../storage/data-dir/identity.ts';
import { inOneHistory } from '../storage/data-dir/one-history.ts';
import { closeStorage, closing, openStorage } from '../storage/data-dir/storage.ts';
import { ALL_PEERS } from '../transport/allowed-peers.ts';
import { Connections } from '../transport/connections.ts';
import { PeerHttp } from '../transport/peer-http.ts';
import { PeerServer, REQUEST_HEAD_MS } from '../transport/server.ts';
import { meetStandby, type StandbyCluster } from './cluster.ts';
import { notePromoted, refuseEnded } from './end-notes.ts';
import { StandbyCutOverQueue } from './promote/promotion-queue.ts';
import { type RecordHead, readRecordHead } from './record-file.ts';
import { FedStandby, type FedStandbyOptions } from './session.ts';
import { replicaStatus } from './status.ts';

const MAX_DELAY_MS = 2_000;
/** Time that a source is given to answer: its members may just be electing a leader. */
const SILENT_MS = 3_000;

type Parts = Pick<FedStandbyOptions, 'source' | 'standbyTls' | 'storage' | 'cluster'>;
type FedParts = Parts & Pick<FedStandbyOptions, 'seat' | 'isAlone' | 'signal'>;

/**
 * Runs `run --mode=replica`: takes the seat, leads the standby and gives it the source's log, until it is told to stop
 * or meets an error that a retry can't fix. Owns the data directory's lock, the HTTP port, metrics and the last errors.
 */
export class ReplicaMode {
  readonly #config: Config;
  readonly #environment: NodeJS.ProcessEnv;
  readonly #logger: Logger;
  readonly #metrics = new Metrics();
  readonly #errors: ErrorLog;
  readonly #http: HttpServer;
  readonly #recorder: Recorder;
  readonly #certificates: CertificateWatch;
  readonly #verdicts = new VerdictWatch();
  readonly #cutOvers: StandbyCutOverQueue;
  readonly #abort = new AbortController();
  readonly #startedMs = performance.now();
  readonly #note = (error: SyncerError): void => void this.#errors.note(error);
  #phase: Phase = 'starting';
  #fed: FedStandby | undefined;

  constructor(config: Config, environment: NodeJS.ProcessEnv, logger: Logger) {
    this.#config = config;
    this.#environment = environment;
    this.#logger = logger;
    this.#errors = new ErrorLog(logger, this.#metrics);
    const status = (): Status => this.status();
    exportMetrics(this.#metrics, status, () => undefined);
    this.#metrics.set('etcd_syncer_check_interval_seconds', config.checkInterval);
    this.#certificates = new CertificateWatch({
      config,
      members: () => status().source.peers.map(({ url }) => url),
      metrics: this.#metrics,
      logger,
      warnsAtStart: true,
    });
    this.#recorder = new Recorder(status, () => undefined, logger);
    this.#http = new HttpServer(httpOptionsOf(config), logger, error => this.#errors.note(error));
    this.#cutOvers = new StandbyCutOverQueue({
      standby: () => this.#fed,
      logger,
      signal: this.#abort.signal,
    });
    this.#http.add(
      ...promotionRoutes(this.#cutOvers),
      this.#recorder.route,
      ...logLevelRoutes(logger),
      ...pageRoutes(),
      ...healthRoutes(this.#metrics, {
        status,
        ready: () => this.status().phase === 'replicating' && this.#fed?.isSourceLost === false,
        reason: () => this.status().verdict?.text ?? this.#phase,
      }),
    );
  }

  status(): Status {
    const status = replicaStatus({
      phase: this.#phase,
      uptimeSeconds: Math.floor((performance.now() - this.#startedMs) / 1_000),
      errors: this.#errors.recent,
      throughput: this.#recorder.throughput,
      fed: this.#fed,
      promotion: this.#cutOvers.current,
    });
    return { verdict: this.#verdicts.verdictOf(status, Date.now()), ...status };
  }

  /** Runs until `stop` or a failure. Rejects with the SyncerError that ended it. */
  async run(): Promise<void> {
    const { dataDir } = this.#config;
    try {
      await this.#http.listen();
      this.#recorder.start();
      this.#certificates.start();
      const lock = await dataDir.lock();
      try {
        await refuseEnded(dataDir);
        // The standby need not be told of a lost history: nothing is sent there any more.
        await inOneHistory(
          dataDir,
          () => this.#follow(),
          async () => undefined,
        );
      } finally {
        await lock.release();
      }
    } catch (error) {
      if (this.#abort.signal.aborted && error === this.#abort.signal.reason) return;
      throw this.#errors.note(toSyncerError(error));
    } finally {
      this.#phase = 'stopped';
      this.#recorder.stop();
      this.#certificates.stop();
      await this.#http.close();
      this.#metrics.close();
    }
  }

  stop(): void {
    this.#abort.abort();
  }

  async #follow(): Promise<void> {
    const { signal } = this.#abort;
    const logger = this.#logger;
    this.#phase = 'seating';
    using source = await openSource(this.#config, this.#environment, logger, this.#note);
    const standbyTls = await TlsSource.open(standbyFilesOf(this.#config), logger, this.#note);
    try {
      const asked = { signal, onRetry: this.#note };
      const clusterId = await findClusterId(
        meetSource,
        this.#config,
        this.#environment,
        logger,
        asked,
      );
      const { dataDir, logMaxSize } = this.#config;
      const head = await readRecordHead(dataDir.standby);
      const cluster = await this.#meetStandby(standbyTls, clusterId, head?.hasEnded === true);
      const storage = await openStorage(dataDir, clusterId, logMaxSize, seconds =>
        this.#metrics.observe('etcd_syncer_log_fsync_seconds', seconds),
      );
      await closing(
        () => this.#onSeat({ source, standbyTls, storage, cluster }, head),
        () => closeStorage(storage),
        logger,
      );
    } finally {
      standbyTls.close();
    }
  }

  async #onSeat(parts: Parts, head: RecordHead | undefined): Promise<void> {
    const { signal } = this.#abort;
    const { source } = parts;
    const identity = await this.#config.dataDir.identity.read();
    const known = identity && head && formerSeat(identity, head.members);
    if (known !== undefined && head?.hasEnded === true) {
      // The rest of the promotion needs no source, which may be dead.
      await this.#feed({ ...parts, seat: known, isAlone: true, signal });
      return;
    }
    const seat = await this.#takeSeat(parts, known);
    if (seat === undefined) return;
    const former = head?.seat ?? identity?.memberId;
    if (former !== undefined) {
      // Places in the standby's log are counted from entries of the source: it has to have the same history as before.
      await retry(() => expectFormerSeat({ ...source, ...this.#config, seat, former, signal }), {
        logger: this.#logger,
        signal,
        what: 'ask whether the source had our former seat',
        onRetry: this.#note,
      });
    }
    await this.#feed({ ...parts, seat, isAlone: false, signal });
  }

  /**
   * Takes the seat, as long as that takes. While the source does not answer, the standby can be promoted without it:
   * undefined = it was promoted, and we were told to stop since.
   *
   * @param known the seat that we had before; undefined = none, or nothing is known of the standby
   */
  async #takeSeat(parts: Parts, known: Seat | undefined): Promise<Seat | undefined> {
    const seeking = new AbortController();
    const resting = new AbortController();
    const startedMs = performance.now();
    const isPromoted = (): boolean => this.#fed?.hasEnded === true;
    let alone: Promise<void> | undefined;
    const stopAlone = async (): Promise<void> => {
      await this.#cutOvers.idle();
      if (isPromoted()) return;
      resting.abort();
      await alone;
      this.#fed = undefined;
    };
    const onRetry = (error: SyncerError): void => {
      this.#note(error);
      if (isPromoted()) seeking.abort();
      const isLate = performance.now() - startedMs >= SILENT_MS;
      if (alone !== undefined || known === undefined || !isLate) return;
      const signal = AbortSignal.any([this.#abort.signal, resting.signal]);
      const life = this.#feed({ ...parts, seat: known, isAlone: true, signal });
      alone = life.catch((failure: unknown) => seeking.abort(failure));
    };
    // A seat mostly takes the only place for a learner: take it only when we can use it.
    const ready = async (): Promise<void> => {
      await stopAlone();
      if (isPromoted()) throw new SyncerError('STANDBY_REMOVED', 'the standby was promoted');
      await this.#tryToListen(parts.standbyTls);
    };
    try {
      const signal = AbortSignal.any([this.#abort.signal, seeking.signal]);
      const asked = { signal, onRetry, ready };
      const seat = await takeSeat(this.#config, parts.source, this.#logger, asked);
      await stopAlone();
      if (!isPromoted()) return seat;
    } catch (error) {
      if (!isPromoted()) {
        await stopAlone();
        throw error;
      }
    }
    await alone;
    return undefined;
  }

  /** Feeds the standby until the signal or an error, and begins anew whenever its members change. */
  async #feed(parts: FedParts): Promise<void> {
    const { signal } = parts;
    let next: StandbyCluster | undefined = parts.cluster;
    while (next !== undefined && !signal.aborted) {
      const fed: FedStandby = await FedStandby.open({
        ...parts,
        cluster: next,
        config: this.#config,
        environment: this.#environment,
        logger: this.#logger,
        metrics: this.#metrics,
        errors: this.#errors,
      });
      this.#fed = fed;
      if (fed.hasEnded) this.#cutOvers.finish();
      try {
        await fed.run();
      } finally {
        await this.#cutOvers.idle();
      }
      next = fed.successor;
      const names = next?.real.map(({ peerUrls }) => peerUrls.join());
      if (names !== undefined) this.#logger.info({ names }, 'the standby has other members now');
    }
  }

  /** Errors: LISTEN_FAILED, TLS_FILES. */
  async #tryToListen(tls: TlsSource): Promise<void> {
    const server = new PeerServer(
      {
        tls,
        logger: this.#logger,
        connections: new Connections(1, REQUEST_HEAD_MS),
        allowed: ALL_PEERS,
        onStranger: () => undefined,
      },
      request => request.socket.destroy(),
    );
    await server.listen(this.#config.standbyListenPeerUrls);
    await server.close();
  }

  /** Errors: those of meetStandby but STANDBY_UNREACHABLE. */
  async #meetStandby(
    tls: TlsSource,
    clusterId: bigint,
    hasEnded: boolean,
  ): Promise<StandbyCluster> {
    const http = new PeerHttp(tls);
    const { standbyPeers, dataDir } = this.#config;
    try {
      return await retry(() => meetStandby(http, standbyPeers, clusterId, hasEnded), {
        logger: this.#logger,
        signal: this.#abort.signal,
        what: 'meet the standby',
        maxDelayMs: MAX_DELAY_MS,
        onRetry: this.#note,
      });
    } catch (error) {
      if (hasEnded && toSyncerError(error).code === 'STANDBY_REMOVED') {
        // A promotion has broken off at its very end.
        await leaveSeat(this.#config, this.#environment, this.#logger).catch(() => undefined);
        await notePromoted(dataDir);
      }
      throw error;
    } finally {
      http.close();
    }
  }
}

/** Rebuilds the seat as it was at the last contact with the source. */
function formerSeat({ clusterId, memberId, peerUrls }: Identity, members: readonly bigint[]): Seat {
  const others = members.map(id => ({
    id,
    name: '',
    peerUrls: [],
    clientUrls: [],
    isLearner: false,
  }));
  return { clusterId, memberId, peerUrls, others, isVoter: false };
}
