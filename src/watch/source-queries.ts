import { type SyncerError, Timeout, toSyncerError } from '../base/errors/errors.ts';
import { fromByteString } from '../base/model/bytes.ts';
import { orAborted } from '../base/util/or-aborted.ts';
import { retry } from '../base/util/retry.ts';
import { whileAdvancing } from '../base/util/while-advancing.ts';
import type { Context } from '../config/context.ts';
import { failsWith } from '../etcd/client/grpc-errors.ts';
import { isGrpcProxy } from '../etcd/client/grpc-proxy.ts';
import { readHeader } from '../etcd/client/header.ts';
import { toId, toNumber } from '../etcd/client/int64.ts';
import type { RaftPosition, SourceHeader } from './history-evidence.ts';
import type { WatchedCluster } from './watched-cluster.ts';
import { type WatchBugs, watchBugsOf } from './watch-bugs.ts';

const MAX_DELAY_MS = 2_000;

interface QueryResources extends Pick<WatchedCluster, 'client' | 'readableKey'> {
  /** A command other than `run` keeps no list of errors. */
  readonly context: Pick<Context, 'logger'> & {
    readonly errors?: { record(error: SyncerError): void };
  };
}

/**
 * Queries the source about itself: its revision, what it has compacted, and its version with its
 * known watch bugs.
 */
export class SourceQueries {
  readonly #resources: QueryResources;
  readonly #signal: AbortSignal;
  #version: string | undefined;
  /** undefined until Status has been tried. */
  #mayCallStatus: boolean | undefined;
  #isProxy = false;
  #lastContactMs: number | undefined;
  #progress = 0;

  /** @param signal cancels retries */
  constructor(resources: QueryResources, signal: AbortSignal) {
    this.#resources = resources;
    this.#signal = signal;
  }

  /** Milliseconds since the last response or message from the source; undefined = none yet. */
  get silentMs(): number | undefined {
    return this.#lastContactMs === undefined ? undefined : performance.now() - this.#lastContactMs;
  }

  /** Records that a response or a watch message has arrived. */
  recordContact(): void {
    this.#lastContactMs = performance.now();
  }

  /** The etcd version of the member that answers; undefined = the source user may not read it. */
  get version(): string | undefined {
    return this.#version;
  }

  /** The known watch bugs of that version; undefined until Status has been tried. */
  get watchBugs(): WatchBugs | undefined {
    return this.#mayCallStatus === undefined ? undefined : watchBugsOf(this.#version);
  }

  /** True when the source is reached through `etcd grpc-proxy`. */
  get isProxy(): boolean {
    return this.#isProxy;
  }

  /**
   * Detects the kind and version of the server on a new connection, since one address may lead to
   * several servers. Returns the same as `raftPosition`.
   */
  async detectServer(): Promise<RaftPosition | undefined> {
    this.#isProxy = await isGrpcProxy(this.#resources.client);
    return await this.#status();
  }

  /**
   * Returns the answering member's revision and commit index; undefined = the source user may not
   * call Status.
   */
  async raftPosition(): Promise<RaftPosition | undefined> {
    return this.#mayCallStatus === false ? undefined : await this.#status();
  }

  async #status(): Promise<RaftPosition | undefined> {
    try {
      const { header, version, raftIndex } = await this.#resources.client.status();
      [this.#version, this.#mayCallStatus] = [version ?? undefined, true];
      const memberId = toId(header?.member_id).toString(16);
      return { revision: toNumber(header?.revision), index: toNumber(raftIndex), memberId };
    } catch (error) {
      if (toSyncerError(error).code !== 'SOURCE_PERMISSION') throw error;
      // Only versions without known watch bugs deny Status.
      [this.#version, this.#mayCallStatus] = [undefined, false];
      return undefined;
    }
  }

  /** Makes a linearizable read, and returns its header. */
  async header(): Promise<SourceHeader> {
    const { client, readableKey } = this.#resources;
    const { revision, term, memberId } = await readHeader(client, readableKey);
    this.recordContact();
    return { revision, term, memberId: memberId.toString(16) };
  }

  /** Returns true when the source has compacted this revision. */
  async isCompacted(revision: number): Promise<boolean> {
    const { client, readableKey } = this.#resources;
    const key = fromByteString(readableKey);
    return await failsWith('has been compacted', client.range({ key, revision, count_only: true }));
  }

  /** Records that a long read has advanced, for which `revisionWithin` may be waiting. */
  recordProgress(): void {
    this.#progress += 1;
  }

  /**
   * Retries a query for the source's revision. Returns undefined after `timeoutMs` without progress,
   * and rejects on permanent errors.
   */
  async revisionWithin(
    timeoutMs: number,
    signal: AbortSignal,
    query: (deadline: AbortSignal) => Promise<number>,
  ): Promise<number | undefined> {
    const before = this.#progress;
    const progress = () => (this.#progress > before ? this.#progress : undefined);
    try {
      return await whileAdvancing({ progress, stallMs: timeoutMs, signal }, until =>
        this.retry("read the primary's revision", () => orAborted(query(until), until), until),
      );
    } catch (error) {
      if (error instanceof Timeout || signal.aborted) return undefined;
      throw error;
    }
  }

  /** Retries an attempt while the source is unavailable. Rejects on permanent errors. */
  async retry<T>(what: string, attempt: () => Promise<T>, signal = this.#signal): Promise<T> {
    const { logger, errors } = this.#resources.context;
    return await retry(attempt, {
      logger,
      signal,
      what,
      maxDelayMs: MAX_DELAY_MS,
      onRetry: error => errors?.record(error),
    });
  }
}
