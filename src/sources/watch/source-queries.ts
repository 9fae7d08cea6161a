import { toSyncerError } from '../../base/errors/errors.ts';
import { fromByteString } from '../../base/model/bytes.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { withTimeout } from '../../base/util/pause.ts';
import { retry } from '../../base/util/retry.ts';
import { isEtcdError } from '../../etcd/client/grpc-errors.ts';
import { isGrpcProxy } from '../../etcd/client/grpc-proxy.ts';
import { readHeader } from '../../etcd/client/header.ts';
import { toId, toNumber } from '../../etcd/client/int64.ts';
import type { RaftPosition, SourceHeader } from './history-evidence.ts';
import { faultsOf, type ReleaseFaults } from './release-faults.ts';
import type { WatchResources } from './resources.ts';

const MAX_DELAY_MS = 2_000;

/** Asks the source about itself: its revision, what it has compacted, and the known faults of its watches. */
export class Questions {
  readonly #resources: WatchResources;
  readonly #signal: AbortSignal;
  #version: string | undefined;
  /** undefined until the source has been asked. */
  #mayCallStatus: boolean | undefined;
  #isProxy = false;
  #heardMs: number | undefined;

  /** @param signal ends retries */
  constructor(resources: WatchResources, signal: AbortSignal) {
    this.#resources = resources;
    this.#signal = signal;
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
    return this.#mayCallStatus === undefined ? undefined : faultsOf(this.#version);
  }

  /** True when the source is reached through `etcd grpc-proxy`. */
  get isProxy(): boolean {
    return this.#isProxy;
  }

  /** Finds out what answers on a new connection, since one address may lead to several servers. Returns `raftPosition`. */
  async learnServer(): Promise<RaftPosition | undefined> {
    this.#isProxy = await isGrpcProxy(this.#resources.client);
    return await this.#status();
  }

  /** The answering member's revision and commit index; undefined = our user may not call Status. */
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
      // Only releases without known watch faults refuse it.
      [this.#version, this.#mayCallStatus] = [undefined, false];
      return undefined;
    }
  }

  /** Makes a linearizable read, and returns its header. */
  async header(): Promise<SourceHeader> {
    const { client, readable } = this.#resources;
    const { revision, term, memberId } = await readHeader(client, readable);
    this.heard();
    return { revision, term, memberId: memberId.toString(16) };
  }

  /** Returns true when the source has compacted this revision. Errors: those of the client. */
  async isCompacted(revision: number): Promise<boolean> {
    const { client, readable } = this.#resources;
    const key = fromByteString(readable);
    try {
      await client.range({ key, revision, count_only: true });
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
  async retry<T>(what: string, attempt: () => Promise<T>, signal = this.#signal): Promise<T> {
    const { logger, errors } = this.#resources.context;
    return await retry(attempt, {
      logger,
      signal,
      what,
      maxDelayMs: MAX_DELAY_MS,
      onRetry: error => errors.note(error),
    });
  }
}
