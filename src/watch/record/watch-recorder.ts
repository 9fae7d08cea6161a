import { join } from 'node:path';
import { SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import { FROM_KEY } from '../../base/model/ranges.ts';
import { backoffMs } from '../../base/util/backoff.ts';
import { Condition } from '../../base/util/condition.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { pause } from '../../base/util/pause.ts';
import { required } from '../../base/util/required.ts';
import { type ConnectOptions, sourceCluster } from '../../clusters/cluster.ts';
import { Majority } from '../../clusters/majority/majority.ts';
import type { RunContext } from '../../config/context.ts';
import { saveAgreedSnapshot } from '../../download/agreed-snapshot.ts';
import { DatabaseSizes } from '../../download/database-sizes.ts';
import { transferPolicyOf } from '../../download/transfer-policy.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { readHeader } from '../../etcd/client/header.ts';
import { AtomicFile, LINE_FORMAT } from '../../storage/data-dir/atomic-file.ts';
import { WRONG_SOURCE_CODES } from '../source-history.ts';
import { WatchState } from '../watch-state.ts';
import { discardWatchLog, Journal, recordedClusterId } from './journal.ts';
import { ALL_KEYS, Recording } from './recording.ts';

const RETRY_MS = 2_000;
/** After a recording that has cost the source a snapshot. */
const BACKOFF = { firstMs: 1_000, maxMs: 10 * 60_000 };

export interface WatchRecorderOptions {
  /** Defaults to the source. */
  readonly connect?: (options: ConnectOptions) => Promise<EtcdClient>;
  /** The cluster to record, even if another one was recorded last. Defaults to that one. */
  readonly clusterId?: bigint | undefined;
}

export interface WatchRecorderStatus {
  readonly connected: boolean;
  readonly clusterId: bigint | undefined;
  /** The last one recorded. */
  readonly revision: number | undefined;
  readonly silentMs: number | undefined;
  /** The last failure, until the recorder has caught up again. */
  readonly problem: { readonly code: string; readonly text: string } | undefined;
}

/** Records all keys of a cluster into `context.history`, through its client API. */
export class WatchRecorder {
  readonly #context: RunContext;
  readonly #options: WatchRecorderOptions;
  readonly #caughtUp = new Condition();
  #clusterId: bigint | undefined;
  /** The running recording, or else the last one. */
  #latest: { recording: Recording; journal: Journal; client: EtcdClient } | undefined;
  #problem: SyncerError | undefined;

  constructor(context: RunContext, options: WatchRecorderOptions = {}) {
    this.#context = context;
    this.#options = options;
    this.#clusterId = options.clusterId;
  }

  get status(): WatchRecorderStatus {
    const { recording, journal } = this.#latest ?? {};
    return {
      connected: recording?.isWatching === true,
      clusterId: this.#clusterId,
      revision: journal?.last || undefined,
      silentMs: recording?.queries.silentMs,
      problem: this.#problem && { code: this.#problem.code, text: this.#problem.message },
    };
  }

  /**
   * Records until the signal is aborted, and retries after failures. Rejects if another cluster or
   * another history answers. SOURCE_HISTORY_DIVERGED then lasts until `discardWatchLog`, because
   * its evidence can fade.
   */
  async run(signal: AbortSignal): Promise<void> {
    let downloads = 0;
    while (!signal.aborted) {
      const [beganMs, previous] = [performance.now(), this.#latest];
      const error = await this.#record(signal).then(() => undefined, toSyncerError);
      if (error === undefined || signal.aborted) return;
      if (error.code === 'SOURCE_HISTORY_DIVERGED') await this.#diverged.write(error.message);
      if (WRONG_SOURCE_CODES.includes(error.code)) {
        this.#problem = error;
        throw error;
      }
      if (error.message !== this.#problem?.message)
        this.#context.logger.warn({ code: error.code }, error.message);
      this.#onError(error);
      if (performance.now() - beganMs > BACKOFF.maxMs) downloads = 0;
      const hasDownloaded = this.#latest !== previous && this.#latest?.recording.hasDownloaded;
      const delayMs = hasDownloaded ? backoffMs(++downloads, BACKOFF) : RETRY_MS;
      await pause(delayMs, signal).catch(() => undefined);
    }
  }

  get #diverged(): AtomicFile<string> {
    return new AtomicFile(join(this.#context.config.dataDir.watchRecord, 'diverged'), LINE_FORMAT);
  }

  readonly #onError = (error: SyncerError): void => {
    this.#problem = error;
    this.#context.errors.record(error);
  };

  #connect(clusterId?: bigint): Promise<EtcdClient> {
    const options = { clusterId, usesHttp2: true, onTlsError: this.#onError };
    return this.#options.connect?.(options) ?? sourceCluster(this.#context).connect(options);
  }

  async #identify(signal: AbortSignal): Promise<bigint> {
    const { dataDir } = this.#context.config;
    const recorded = await recordedClusterId(dataDir);
    this.#clusterId ??= recorded;
    if (recorded !== undefined && recorded !== this.#clusterId) await discardWatchLog(dataDir);
    const divergence = await this.#diverged.read();
    if (divergence !== undefined) throw new SyncerError('SOURCE_HISTORY_DIVERGED', divergence);
    if (this.#clusterId !== undefined) return this.#clusterId;
    using client = await this.#connect();
    this.#clusterId = (await orAborted(readHeader(client, FROM_KEY), signal)).clusterId;
    return this.#clusterId;
  }

  async #record(signal: AbortSignal): Promise<void> {
    const { config, logger, expiry } = this.#context;
    const history = required(this.#context.history, 'the history');
    const dir = config.dataDir.watchRecord;
    const clusterId = await this.#identify(signal);
    using client = await this.#connect(clusterId);
    if (this.#latest && this.#problem?.code === 'STANDBY_SOURCE_DIVIDED')
      client.failOver(this.#latest.client.endpoint);
    using sizes = await DatabaseSizes.open(this.#context);
    const cluster = { client, clusterId, readableKey: FROM_KEY, logger };
    using majority = new Majority(cluster);
    const retentionMs = config.historyRetention * 1_000;
    await using journal = await Journal.open(dir, clusterId, { retentionMs, expiry });
    const { log, snapshots } = journal;
    const save = { sizes, dir: snapshots.dir, policy: transferPolicyOf({ config, logger }) };
    const recording = new Recording(
      {
        ...cluster,
        majority,
        log: journal,
        watchState: await WatchState.open({ dir, ranges: ALL_KEYS, position: journal.last }),
        raftFromMetrics: () => sizes.raftPosition(client.endpoint),
        saveDatabase: until => saveAgreedSnapshot(majority, { ...save, signal: until }),
        onCaughtUp: agoMs => {
          this.#problem = undefined;
          history.noteContact(agoMs);
          this.#caughtUp.notify();
        },
        onError: this.#onError,
      },
      signal,
    );
    this.#latest = { recording, journal, client };
    history.record({
      kind: 'watch',
      log,
      snapshots,
      clusterId,
      minLeaseTtl: 0,
      versions: async () => [recording.queries.version ?? []].flat(),
      download: (_dir, _maxBytes, until) => this.#beginAgain(until),
    });
    await recording.run();
  }

  /** A snapshot has no position in the journal, so the journal has to begin again from it. */
  async #beginAgain(signal: AbortSignal): Promise<undefined> {
    const before = this.#latest;
    before?.recording.giveUp('the recorded entries cannot be restored');
    await this.#caughtUp.until(() => this.#latest !== before && !this.#problem, { signal });
  }
}
