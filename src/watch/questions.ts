import type { EtcdClient } from '../etcd/etcd-client.ts';
import { isEtcdError } from '../etcd/grpc-errors.ts';
import { readHeader } from '../etcd/header.ts';
import { toId, toLong, toNumber } from '../etcd/int64.ts';
import { type ByteString, fromByteString } from '../model/bytes.ts';
import type { ErrorLog } from '../ops/error-log.ts';
import { SyncerError, toSyncerError } from '../ops/errors.ts';
import type { Logger } from '../ops/logger.ts';
import { orAborted } from '../ops/or-aborted.ts';
import { withTimeout } from '../ops/pause.ts';
import { retry } from '../ops/retry.ts';
import { faultsOf, type ReleaseFaults } from './release-faults.ts';

const MAX_DELAY_MS = 2_000;

export interface QuestionsOptions {
  readonly client: EtcdClient;
  readonly clusterId: bigint;
  /** A key that our user may read, whether it exists or not. */
  readonly readable: ByteString;
  readonly errors: ErrorLog;
  readonly logger: Logger;
  /** Ends retries. */
  readonly signal: AbortSignal;
}

/** Asks the source about itself: its revision, what it has compacted, and the known faults of its watches. */
export class Questions {
  readonly #options: QuestionsOptions;
  #version: string | undefined;
  /** The endpoint of the member that was asked for its version. */
  #versionOf: string | undefined;
  #heardMs: number | undefined;

  constructor(options: QuestionsOptions) {
    this.#options = options;
  }

  /** Milliseconds since the source said anything; undefined = it has said nothing yet. */
  get silentMs(): number | undefined {
    return this.#heardMs === undefined ? undefined : performance.now() - this.#heardMs;
  }

  /** Notes that the source said something, asked or not. */
  heard(): void {
    this.#heardMs = performance.now();
  }

  /** Release of the member that is asked; undefined = it does not tell our user. */
  get version(): string | undefined {
    return this.#version;
  }

  /** The known faults of that release; undefined = the member was not asked yet. */
  get faults(): ReleaseFaults | undefined {
    return this.#versionOf === undefined ? undefined : faultsOf(this.#version);
  }

  /** Asks the current member for its release; one that refuses counts as free of faults. Errors: those of a connection. */
  async learnVersion(): Promise<void> {
    const { client } = this.#options;
    const { endpoint } = client;
    if (endpoint === this.#versionOf) return;
    try {
      this.#version = (await client.status()).version ?? undefined;
    } catch (error) {
      if (toSyncerError(error).code !== 'SOURCE_PERMISSION') throw error;
      this.#version = undefined;
    }
    this.#versionOf = endpoint;
  }

  /** Returns the source's current revision. Errors: those of the client, SOURCE_CLUSTER_MISMATCH. */
  async revision(): Promise<number> {
    const { client, clusterId, readable } = this.#options;
    const header = await readHeader(client, readable);
    const answering = toId(header.cluster_id);
    if (answering !== clusterId) {
      const text = `cluster ${answering.toString(16)} answers, not ${clusterId.toString(16)}`;
      throw new SyncerError('SOURCE_CLUSTER_MISMATCH', text);
    }
    this.heard();
    return toNumber(header.revision);
  }

  /** Returns true when the source has compacted this revision. Errors: those of the client. */
  async isCompacted(revision: number): Promise<boolean> {
    const { client, readable } = this.#options;
    const key = fromByteString(readable);
    try {
      await client.range({ key, revision: toLong(BigInt(revision)), count_only: true });
      return false;
    } catch (error) {
      if (isEtcdError(error, 'has been compacted')) return true;
      throw error;
    }
  }

  /** Repeats a question for the source's revision until the time is over; undefined then. Errors: permanent ones. */
  async within(
    timeoutMs: number,
    signal: AbortSignal,
    ask: (late: AbortSignal) => Promise<number>,
  ): Promise<number | undefined> {
    const late = withTimeout(signal, timeoutMs);
    try {
      return await this.retry(
        'ask the source where it stands',
        () => orAborted(ask(late), late),
        late,
      );
    } catch (error) {
      if (late.aborted) return undefined;
      throw error;
    }
  }

  /** Repeats an attempt while the source is away. Errors: permanent ones, the signal's reason. */
  async retry<T>(
    what: string,
    attempt: () => Promise<T>,
    signal = this.#options.signal,
  ): Promise<T> {
    const { logger, errors } = this.#options;
    return await retry(attempt, {
      logger,
      signal,
      what,
      maxDelayMs: MAX_DELAY_MS,
      onRetry: error => errors.note(error),
    });
  }
}
