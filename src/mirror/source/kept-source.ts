import type { SourceKind } from '../../base/model/position.ts';
import type { RunContext } from '../../config/context.ts';
import type { DataDir } from '../../storage/data-dir/data-dir.ts';
import { closeKeptState, type KeptState, openKeptState } from '../../storage/data-dir/storage.ts';
import type { SourceConsumer, SourceStream } from './stream.ts';

const RECORD_MS = 1_100;

/** A source's open files and clients. */
export interface Connection {
  readonly open: (consumer: SourceConsumer) => SourceStream;
  readonly close: () => void;
}

export type OpenConnection = (
  context: RunContext,
  clusterId: bigint,
  kept: KeptState,
) => Promise<Connection>;

/**
 * An open source together with its local data. It can serve two consumers in turn without receiving
 * anything twice: first the follower of a passive instance, then the pipeline after a takeover.
 */
export class KeptSource {
  readonly kind: SourceKind;
  readonly kept: KeptState;
  readonly #opened: Connection;
  readonly #recording: NodeJS.Timeout;
  #relay: SourceRelay | undefined;
  #stream: SourceStream | undefined;
  #isFollowed = false;

  private constructor(kind: SourceKind, kept: KeptState, opened: Connection, dataDir: DataDir) {
    this.kind = kind;
    this.kept = kept;
    this.#opened = opened;
    // An offline promotion uses these files to estimate how much data may be missing.
    const { sourceHeard, sourceLevel } = dataDir;
    this.#recording = setInterval(() => {
      if (this.#stream === undefined) return;
      const {
        contact: { silentMs },
        progress: stand,
      } = this.#stream;
      if (silentMs !== undefined) sourceHeard.note(silentMs);
      if (stand.sinceLevelMs !== undefined) sourceLevel.note(stand.sinceLevelMs, stand.rate);
    }, RECORD_MS).unref();
  }

  /** Leaves nothing open if it throws. */
  static async open(
    context: RunContext,
    connect: OpenConnection,
    clusterId: bigint,
  ): Promise<KeptSource> {
    const { dataDir, source } = context.config;
    const kept = await openKeptState(dataDir, clusterId, source);
    try {
      return new KeptSource(source, kept, await connect(context, clusterId, kept), dataDir);
    } catch (error) {
      await closeKeptState(kept);
      throw error;
    }
  }

  /**
   * True if a follower has already started the stream, so the pipeline that takes it over only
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
  readonly open = (context: SourceConsumer): SourceStream => {
    if (this.#relay === undefined) this.#relay = new SourceRelay(context);
    else this.#relay.handTo(context);
    this.#stream ??= this.#opened.open(this.#relay);
    return this.#stream;
  };

  /** Starts the stream for a passive instance. If that throws, the source counts as failed. */
  async follow(context: SourceConsumer, signal: AbortSignal): Promise<SourceStream> {
    const stream = this.open(context);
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
    clearInterval(this.#recording);
    try {
      await this.unfollow();
    } finally {
      this.#opened.close();
      await closeKeptState(this.kept);
    }
  }
}

/**
 * Forwards a stream's calls to the current consumer, because a stream is bound to one consumer for
 * its whole life.
 */
class SourceRelay implements SourceConsumer {
  readonly #ended = new AbortController();
  #context: SourceConsumer;
  #hasFailed = false;

  constructor(context: SourceConsumer) {
    this.#context = context;
    this.handTo(context);
  }

  get hasFailed(): boolean {
    return this.#hasFailed;
  }

  handTo(context: SourceConsumer): void {
    this.#context.signal.removeEventListener('abort', this.end);
    this.#context = context;
    if (context.signal.aborted) this.end();
    else context.signal.addEventListener('abort', this.end);
  }

  readonly end = (): void => this.#ended.abort();

  get signal(): AbortSignal {
    return this.#ended.signal;
  }

  readonly isStandingBy = (): boolean => this.#context.isStandingBy();
  readonly isCaughtUp = (): boolean => this.#context.isCaughtUp();
  readonly checkpoint: SourceConsumer['checkpoint'] = () => this.#context.checkpoint();
  readonly held: SourceConsumer['held'] = () => this.#context.held();
  readonly onCommitted = (index: number): void => this.#context.onCommitted(index);
  readonly onStand = (): void => this.#context.onStand();
  readonly onPicture = (): void => this.#context.onPicture();
  readonly onFailed: SourceConsumer['onFailed'] = error => {
    this.fail();
    this.#context.onFailed(error);
  };

  fail(): void {
    this.#hasFailed = true;
  }
}
