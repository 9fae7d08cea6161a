import { ErrorLog } from '../../base/errors/error-log.ts';
import { SyncerError } from '../../base/errors/errors.ts';
import { Metrics } from '../../base/metrics.ts';
import { utf8ToByteString } from '../../base/model/bytes.ts';
import type { Position } from '../../base/model/position.ts';
import { checkpointKey, readCheckpoint } from '../../checkpoint/checkpoint.ts';
import { seedingOf } from '../../checkpoint/stage.ts';
import type { Checkpoint } from '../../checkpoint/types.ts';
import { destinationCluster } from '../../clusters/cluster.ts';
import { configurationOf } from '../../config/configuration.ts';
import { clusterIdOfSnapshot, verifySnapshotFile } from '../../download/verified-snapshot.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import type { BootstrapOptions, BootstrapReport } from '../../modes/commands.ts';
import { ownershipUnder } from '../../ownership/ownership.ts';
import { httpOptionsOf } from '../../server/admin-client.ts';
import type { IdentifySource } from '../../server/find-cluster-id.ts';
import { healthRoutes } from '../../server/http/health-routes.ts';
import { HttpServer } from '../../server/http/server.ts';
import { buildStatus } from '../../server/status/build-status.ts';
import { exportMetrics } from '../../server/status/export-metrics.ts';
import type { Status } from '../../server/status/status.ts';
import type { Progress } from '../../status/phase.ts';
import { closeStorage, openStorage, type Storage } from '../../storage/data-dir/storage.ts';
import type { PendingSnapshot } from '../../storage/snapshot/pending-snapshots.ts';
import { readCheckpointEarly } from '../guards/read-checkpoint.ts';
import { refuseReversed } from '../guards/refuse-reversed.ts';
import { admitAt } from '../guards/state-table.ts';
import { permitComparison } from '../pipeline/comparison-permit.ts';
import { buildDestination, type Destination } from '../pipeline/destination.ts';
import { SnapshotInstall } from '../pipeline/snapshot-install.ts';
import { refuseSource } from '../writer/refuse-source.ts';
import { permitAcquire } from '../writer/seeding/on-nonempty.ts';
import { validateCheckpoint } from '../writer/validate-checkpoint.ts';
import { previewSeeding } from './seeding-preview.ts';

/*
 * Seeds a destination from a snapshot file, without replicating. Seeding compares the destination
 * with the snapshot and writes only the differences. It also sets the checkpoint, from which `run`
 * continues.
 *
 * Read this file, then new-standby.ts, which builds the database file of a standby that does not
 * exist yet.
 */

type Options = BootstrapOptions & { readonly identify: IdentifySource };

type Outcome = Pick<
  BootstrapReport,
  'changed' | 'preview' | 'checkpoint' | 'operations' | 'comparisonDue'
>;

/**
 * Loads a snapshot file into the local state, and seeds the destination from it. Running it again
 * resumes an interrupted run and does not redo finished work.
 */
export class Bootstrap {
  readonly #options: Options;
  readonly #abort = new AbortController();
  readonly #metrics: Metrics;
  readonly #errors: ErrorLog;
  readonly #startedMs = performance.now();
  #install: SnapshotInstall | undefined;
  #destination: Destination | undefined;
  #isDone = false;

  constructor(options: Options) {
    this.#options = options;
    this.#metrics = new Metrics(configurationOf(options.config));
    this.#errors = new ErrorLog(options.logger, this.#metrics);
    exportMetrics(this.#metrics, () => this.status());
  }

  get progress(): Progress | undefined {
    return this.#install?.progress;
  }

  status(): Status {
    const uptimeSeconds = Math.floor((performance.now() - this.#startedMs) / 1000);
    const { config } = this.#options;
    const status = buildStatus(
      'bootstrapping',
      uptimeSeconds,
      this.#errors.recent,
      undefined,
      config,
    );
    return this.progress === undefined ? status : { ...status, bootstrap: this.progress };
  }

  /** Stops once the requests in flight are answered. `run` then rejects. */
  stop(): void {
    this.#abort.abort();
    this.#destination?.writer.stop();
  }

  /**
   * Throws SNAPSHOT_*, SAME_CLUSTER, PAIR_REVERSED, DEST_*, STATE_*, DATA_DIR, LOG_LOCKED,
   * SOURCE_CLUSTER_MISMATCH or INTERRUPTED.
   */
  async run(): Promise<BootstrapReport> {
    const { config, logger } = this.#options;
    const health = {
      status: () => this.status(),
      ready: () => this.#isDone,
      reason: () => 'the standby is being seeded from a snapshot',
    };
    const http = new HttpServer(httpOptionsOf(config), logger);
    http.add(...healthRoutes(this.#metrics, health));
    const lock = await config.dataDir.lock();
    try {
      await http.listen();
      return await this.#run();
    } catch (error) {
      if (!this.#abort.signal.aborted || error instanceof SyncerError) throw error;
      throw new SyncerError('INTERRUPTED', 'interrupted before completion', {}, { cause: error });
    } finally {
      await http.close();
      this.#metrics.close();
      await lock.release();
    }
  }

  async #run(): Promise<BootstrapReport> {
    const { config, logger, snapshot, identify } = this.#options;
    const pending = await verifySnapshotFile(snapshot, logger);
    const { meta } = pending;
    this.#abort.signal.throwIfAborted();
    const clusterId =
      this.#options.clusterId ?? clusterIdOfSnapshot(meta, await identify(this.#options));
    await refuseReversed(this.#options);
    admitAt(await readCheckpointEarly(this.#options, clusterId), 'bootstrap --from-source');
    const storage = await openStorage(
      config.dataDir,
      clusterId,
      config.logMaxSize,
      () => undefined,
    );
    try {
      using client = await destinationCluster(this.#options).connect();
      const report = this.#options.dryRun
        ? await this.#preview(client, clusterId, storage, pending)
        : await this.#seed(client, clusterId, storage, pending);
      this.#isDone = true;
      return { clusterId, index: meta.index, revision: meta.revision, ...report };
    } finally {
      await closeStorage(storage);
    }
  }

  async #seed(
    client: EtcdClient,
    clusterId: bigint,
    storage: Storage,
    pending: PendingSnapshot,
  ): Promise<Outcome> {
    const { config, logger } = this.#options;
    const { state } = storage;
    const destination = buildDestination(config, client, clusterId, logger, {
      onConfirmed: () => Promise.resolve(),
      onRetry: error => this.#errors.record(error),
      onError: error => this.#errors.record(error),
      onWaiting: error => {
        throw error;
      },
    });
    this.#destination = destination;
    // If `stop` was called before this point, there was no writer to stop yet.
    this.#abort.signal.throwIfAborted();
    const { writer } = destination;
    const { confirmed, checkpointIndex } = state;
    const { history } = storage;
    const checkpoint = await writer.open({ clusterId, confirmed, checkpointIndex, history });
    if (this.#isPastSnapshot(confirmed, pending)) {
      return outcomeAt(checkpoint, 0);
    }
    // The data comes from a file, so the checkpoint must not name a learner that it came through.
    writer.setLearnerId(undefined);
    const install = this.#createInstall(storage, destination);
    const writing = writer.run();
    const installing = install.apply(pending);
    try {
      // A stopped writer resolves without an error. In that case `installing` rejects with the
      // reason.
      await Promise.race([installing, writing.then(() => installing)]);
    } finally {
      writer.stop();
      await Promise.allSettled([writing, installing]);
    }
    const outcome = outcomeAt(writer.checkpoint, writer.stats.operations);
    return {
      ...outcome,
      changed: outcome.operations > 0 || outcome.checkpoint !== (checkpoint?.index ?? 0),
    };
  }

  async #preview(
    client: EtcdClient,
    clusterId: bigint,
    storage: Storage,
    pending: PendingSnapshot,
  ): Promise<Outcome> {
    const { config, logger } = this.#options;
    const destination = buildDestination(config, client, clusterId, logger, {
      onConfirmed: () => Promise.resolve(),
    });
    const { filter } = destination;
    const { confirmed, checkpointIndex } = storage.state;
    const key = checkpointKey(utf8ToByteString(config.checkpointPrefix), clusterId);
    const { checkpoint, answeredBy } = await readCheckpoint(client, key);
    // A dry run applies the same safety checks as a real run.
    await refuseSource(client, answeredBy, { clusterId });
    const { history } = storage;
    validateCheckpoint(checkpoint, { clusterId, confirmed, checkpointIndex, history });
    const { seeding: needed } = await permitAcquire(
      checkpoint,
      { client, filter, clusterId },
      config,
    );
    const index = checkpoint?.index ?? 0;
    // A destination at or past the snapshot is also left unchanged: see SnapshotInstall.
    if (this.#isPastSnapshot(confirmed, pending) || index >= pending.position.index) {
      const lacksAuth = checkpoint?.policy.skipsAuth === true && config.auth !== 'skip';
      const outcome = outcomeAt(checkpoint, 0);
      const comparisonDue = outcome.comparisonDue || needed !== undefined || lacksAuth;
      return { ...outcome, comparisonDue };
    }
    const install = this.#createInstall(storage, destination);
    const preview = await install.preview(pending, (state, onProgress) =>
      previewSeeding({
        client,
        filter,
        ownership: ownershipUnder(checkpoint, filter, config),
        withAuth: config.auth !== 'skip',
        state,
        logger,
        signal: this.#abort.signal,
        onProgress,
      }),
    );
    return { changed: false, preview, checkpoint: index, operations: 0, comparisonDue: false };
  }

  /**
   * Returns true if the local state is at or past the snapshot, in which case the snapshot must not
   * replace it.
   */
  #isPastSnapshot(confirmed: Position, { position }: PendingSnapshot): boolean {
    if (confirmed.index < position.index) return false;
    const { logger } = this.#options;
    logger.info(
      { confirmed: confirmed.index },
      'the local state is already at or past the snapshot',
    );
    return true;
  }

  #createInstall({ state, snapshots, former }: Storage, { writer }: Destination): SnapshotInstall {
    this.#install = new SnapshotInstall({
      pending: snapshots,
      state,
      writer,
      former,
      permit: ({ checkpoint, ...candidate }) => {
        // A file comes from the operator, not through a learner.
        const withoutLearner = { ...checkpoint, learnerId: undefined };
        return permitComparison(
          this.#options,
          { ...candidate, checkpoint: withoutLearner },
          this.#abort.signal,
        );
      },
      logger: this.#options.logger,
      signal: this.#abort.signal,
      onInstalled: () => undefined,
    });
    return this.#install;
  }
}

function outcomeAt(checkpoint: Checkpoint | undefined, operations: number): Outcome {
  const { index = 0 } = checkpoint ?? {};
  return {
    changed: false,
    preview: undefined,
    checkpoint: index,
    operations,
    comparisonDue: seedingOf(checkpoint) !== undefined,
  };
}
