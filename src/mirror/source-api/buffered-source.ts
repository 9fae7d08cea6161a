import type { SourceKind } from '../../base/model/position.ts';
import type { RunContext } from '../../config/context.ts';
import type { DataDir } from '../../storage/data-dir/data-dir.ts';
import {
  closeLocalState,
  type LocalState,
  openLocalState,
} from '../../storage/data-dir/storage.ts';
import type { SourceConsumer, SourceStream } from './stream.ts';

const RECORD_INTERVAL_MS = 1_100;

/** A source's open files and clients. `open` creates the stream that reads from the source. */
export interface Connection {
  readonly open: (consumer: SourceConsumer) => SourceStream;
  readonly close: () => Promise<void>;
}

export type OpenConnection = (
  context: RunContext,
  clusterId: bigint,
  local: LocalState,
) => Promise<Connection>;

/**
 * An open source together with its data in the data directory. It can serve two consumers in turn
 * without receiving anything twice. Under --ha, the first keeps the local data current while the
 * instance is passive (the follower), and the second writes to the destination after a takeover
 * (the pipeline).
 */
export class BufferedSource {
  readonly kind: SourceKind;
  readonly local: LocalState;
  readonly #connection: Connection;
  readonly #recordTimer: NodeJS.Timeout;
  #relay: SourceRelay | undefined;
  #stream: SourceStream | undefined;
  #isFollowed = false;
  #isDetached = false;

  private constructor(
    kind: SourceKind,
    local: LocalState,
    connection: Connection,
    dataDir: DataDir,
  ) {
    this.kind = kind;
    this.local = local;
    this.#connection = connection;
    // A promotion without the source reads these timestamps to estimate how much data may be
    // missing.
    const { lastContact, lastCaughtUp } = dataDir;
    this.#recordTimer = setInterval(() => {
      if (this.#stream === undefined) return;
      const {
        contact: { silentMs },
        progress: sourceProgress,
      } = this.#stream;
      if (silentMs !== undefined) lastContact.record(silentMs);
      const { msSinceCaughtUp, rate, rateIfLost = rate } = sourceProgress;
      if (msSinceCaughtUp !== undefined) lastCaughtUp.record(msSinceCaughtUp, rateIfLost);
    }, RECORD_INTERVAL_MS).unref();
  }

  /** Leaves nothing open if it throws. */
  static async open(
    context: RunContext,
    connect: OpenConnection,
    clusterId: bigint,
  ): Promise<BufferedSource> {
    const { dataDir, source } = context.config;
    const local = await openLocalState(dataDir, clusterId, source);
    try {
      return new BufferedSource(source, local, await connect(context, clusterId, local), dataDir);
    } catch (error) {
      await closeLocalState(local);
      throw error;
    }
  }

  /**
   * True if another consumer has started the stream, so the pipeline that takes it over only
   * needs its positions.
   */
  get isFollowed(): boolean {
    return this.#isFollowed;
  }

  /** True if no more entries will arrive. */
  get hasFailed(): boolean {
    return this.#relay?.hasFailed === true;
  }

  /** Returns the stream, and sends its events to the given consumer from now on. */
  readonly open = (consumer: SourceConsumer): SourceStream => {
    this.#isDetached = false;
    if (this.#relay === undefined) this.#relay = new SourceRelay(consumer);
    else this.#relay.switchTo(consumer);
    this.#stream ??= this.#connection.open(this.#relay);
    return this.#stream;
  };

  /** True from `detach` until the stream has its next consumer. */
  get isDetached(): boolean {
    return this.#isDetached;
  }

  /** Lets the stream outlive its consumer. A failure in the meantime shows in `hasFailed`. */
  readonly detach = (): void => {
    this.#relay?.switchTo(idleConsumer());
    this.#isFollowed = true;
    this.#isDetached = true;
  };

  /** Starts the stream for a passive instance. If that throws, the source counts as failed. */
  async follow(consumer: SourceConsumer, signal: AbortSignal): Promise<SourceStream> {
    const stream = this.open(consumer);
    try {
      await stream.start(signal);
    } catch (error) {
      this.#relay?.fail();
      throw error;
    }
    this.#isFollowed = true;
    return stream;
  }

  /** Stops following the source for good. */
  async unfollow(): Promise<void> {
    this.#relay?.fail();
    this.#relay?.end();
    await this.#stream?.stop();
  }

  async close(): Promise<void> {
    clearInterval(this.#recordTimer);
    try {
      await this.unfollow();
    } finally {
      await this.#connection.close().finally(() => closeLocalState(this.local));
    }
  }
}

/** Ignores all events. Its signal never aborts, so that the stream can be handed to a pipeline. */
export function idleConsumer(): SourceConsumer {
  const ignore = (): undefined => undefined;
  return {
    signal: new AbortController().signal,
    isPassive: () => true,
    checkpoint: ignore,
    held: () => [],
    onCommitted: ignore,
    onSourceProgress: ignore,
    onSnapshotReady: ignore,
    onFailed: ignore,
  };
}

/**
 * Forwards a stream's calls to the current consumer, because a stream is bound to one consumer for
 * its whole life.
 */
class SourceRelay implements SourceConsumer {
  readonly #ended = new AbortController();
  #consumer: SourceConsumer;
  #hasFailed = false;

  constructor(consumer: SourceConsumer) {
    this.#consumer = consumer;
    this.switchTo(consumer);
  }

  get hasFailed(): boolean {
    return this.#hasFailed;
  }

  switchTo(consumer: SourceConsumer): void {
    this.#consumer.signal.removeEventListener('abort', this.end);
    this.#consumer = consumer;
    if (consumer.signal.aborted) this.end();
    else consumer.signal.addEventListener('abort', this.end);
  }

  readonly end = (): void => this.#ended.abort();

  get signal(): AbortSignal {
    return this.#ended.signal;
  }

  readonly isPassive = (): boolean => this.#consumer.isPassive();
  readonly checkpoint: SourceConsumer['checkpoint'] = () => this.#consumer.checkpoint();
  readonly held: SourceConsumer['held'] = () => this.#consumer.held();
  readonly onCommitted = (index: number): void => this.#consumer.onCommitted(index);
  readonly onSourceProgress = (): void => this.#consumer.onSourceProgress();
  readonly onSnapshotReady = (): void => this.#consumer.onSnapshotReady();
  readonly onAuthHidden = (): void => this.#consumer.onAuthHidden?.();
  readonly onFailed: SourceConsumer['onFailed'] = error => {
    this.fail();
    this.#consumer.onFailed(error);
  };

  fail(): void {
    this.#hasFailed = true;
  }
}
