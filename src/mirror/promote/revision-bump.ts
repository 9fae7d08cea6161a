import { SyncerError } from '../../base/errors/errors.ts';
import { type ByteString, EMPTY_BYTES, utf8ToByteString } from '../../base/model/bytes.ts';
import type { ClusterWriter } from '../../etcd/client/cluster-writer.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { toNumber } from '../../etcd/client/int64.ts';
import { compactAt } from '../../etcd/client/is-compacted.ts';
import { Writer } from '../../etcd/wire/cursor.ts';
import { writeCreateCompare, writePutOp, writeVersionCompare } from '../../etcd/wire/txn-encode.ts';

/**
 * Limits on the number and size of writes in flight. They are high enough for the server to batch
 * its fsyncs.
 */
const IN_FLIGHT = 128;
const BYTES_IN_FLIGHT = 1024 * 1024;
const MEASURE_MS = 500;
/**
 * Bytes written between two compactions. The destination keeps every write until then, and has a
 * quota.
 */
const BYTES_PER_COMPACTION = 16 * 1024 * 1024;

interface BumpOptions {
  readonly client: Pick<EtcdClient, 'txn' | 'range' | 'deleteRange'>;
  readonly checkpointKey: ByteString;
  /** True if the destination user has permission to compact. */
  readonly mayCompact: boolean;
  /** Set with --skip-compaction, which leaves only the compactions that the quota demands. */
  readonly isNearQuota?: (() => Promise<boolean>) | undefined;
  /** Called with the number of revisions written so far, and the total. */
  readonly onProgress: (done: number, total: number) => void;
  readonly retry: <T>(what: string, attempt: () => Promise<T>) => Promise<T>;
  readonly signal: AbortSignal;
}

/**
 * Raises the destination's revision above the source's, so that clients which switch over never see
 * it go backwards. A running etcd cannot skip revisions, so this repeatedly writes a scratch key,
 * one revision per write. Each write is conditional on etcd-syncer's checkpoint key not having been
 * deleted or recreated since the start.
 */
export class RevisionBump {
  readonly #options: BumpOptions;
  readonly #scratchKey: ByteString;
  #revision = 0;
  /**
   * The revision at which the last call of `raise` started, and the revision that it had to exceed.
   */
  #startRevision = 0;
  #target = 0;

  constructor(options: BumpOptions) {
    this.#options = options;
    this.#scratchKey = (options.checkpointKey + utf8ToByteString('/revision')) as ByteString;
  }

  get keepsHistory(): boolean {
    return this.#options.isNearQuota !== undefined;
  }

  /** The latest destination revision seen in a response. */
  get revision(): number {
    return this.#revision;
  }

  /**
   * Measures how many revisions per second the destination can write, by sending `count`
   * transactions or as many as fit into half a second. They pass through its raft log, but change
   * nothing.
   */
  async measure(count: number): Promise<number> {
    const writer = new Writer(256);
    writeVersionCompare(writer, this.#scratchKey, Number.MAX_SAFE_INTEGER);
    writePutOp(writer, this.#scratchKey, EMPTY_BYTES, 0n);
    const request = writer.finish();
    const { client, retry } = this.#options;
    const startedMs = performance.now();
    let done = 0;
    await this.#runConcurrently(
      request,
      () => done < count && performance.now() - startedMs < MEASURE_MS,
      async () => {
        await retry("measure the standby's write rate", () => client.txn(request));
        done += 1;
      },
    );
    return (done * 1_000) / (performance.now() - startedMs);
  }

  /**
   * Raises the revision above `target`, deletes the scratch key, and compacts. A client that
   * resumes from a source revision then gets a compaction error, and lists again. Idempotent.
   * Throws DEST_CHECKPOINT_LOST if the checkpoint is deleted or recreated.
   */
  async raise(writer: ClusterWriter, target: number): Promise<void> {
    const request = await this.#prepareRequest();
    const writesPerCompaction = Math.ceil(BYTES_PER_COMPACTION / request.length);
    this.#startRevision = this.#revision;
    this.#target = target;
    while (this.#revision <= target) {
      await this.#write(request, Math.min(target, this.#revision + writesPerCompaction));
      if (this.#revision <= target) await this.makeRoom(writer);
    }
    await this.#deleteScratchKey();
    if (!this.keepsHistory) await this.#compact(writer);
  }

  async #deleteScratchKey(): Promise<void> {
    const { client, retry } = this.#options;
    const { header } = await retry('delete the scratch key that raised the revision', () =>
      client.deleteRange({ key: Buffer.from(this.#scratchKey, 'latin1') }),
    );
    this.#revision = Math.max(this.#revision, toNumber(header?.revision));
  }

  /** Compacts in the middle of a long series of writes. */
  async makeRoom(writer: ClusterWriter): Promise<void> {
    const { mayCompact, isNearQuota, retry } = this.#options;
    if (!mayCompact) return;
    if (isNearQuota === undefined || (await retry('check the quota', isNearQuota)))
      await this.compact(writer);
  }

  /** Compacts the destination up to its current revision. */
  async compact(writer: ClusterWriter): Promise<void> {
    const { client, checkpointKey, retry } = this.#options;
    const { header } = await retry('read the revision', () =>
      client.range({ key: Buffer.from(checkpointKey, 'latin1') }),
    );
    this.#revision = Math.max(this.#revision, toNumber(header?.revision));
    await this.#compact(writer);
  }

  async #compact(writer: ClusterWriter): Promise<void> {
    const { mayCompact, retry } = this.#options;
    if (mayCompact) await retry('compact', () => compactAt(writer, this.#revision));
  }

  /** Reads the current revision, and returns the conditional transaction that raises it by one. */
  async #prepareRequest(): Promise<Uint8Array> {
    const { client, checkpointKey, retry } = this.#options;
    const { kvs, header } = await retry('read the checkpoint', () =>
      client.range({ key: Buffer.from(checkpointKey, 'latin1') }),
    );
    const found = kvs?.[0];
    if (found === undefined) {
      throw new SyncerError('DEST_CHECKPOINT_LOST', 'the standby has no checkpoint');
    }
    const writer = new Writer(256);
    writeCreateCompare(writer, checkpointKey, toNumber(found.create_revision));
    writePutOp(writer, this.#scratchKey, EMPTY_BYTES, 0n);
    this.#revision = toNumber(header?.revision);
    return writer.finish();
  }

  async #write(request: Uint8Array, target: number): Promise<void> {
    const { client, onProgress, retry } = this.#options;
    let unsent = target + 1 - this.#revision;
    await this.#runConcurrently(
      request,
      () => unsent > 0 && this.#revision <= target,
      async () => {
        unsent -= 1;
        const { succeeded, header } = await retry('raise the revision', () => client.txn(request));
        if (!succeeded) {
          throw new SyncerError('DEST_CHECKPOINT_LOST', 'the checkpoint was deleted or recreated');
        }
        this.#revision = Math.max(this.#revision, toNumber(header?.revision));
        const total = this.#target + 1 - this.#startRevision;
        onProgress(Math.min(total, this.#revision - this.#startRevision), total);
      },
    );
  }

  /**
   * Runs `work` repeatedly and concurrently while `shouldContinue` returns true. The size of
   * `request`, which `work` sends, limits the concurrency.
   */
  async #runConcurrently(
    request: Uint8Array,
    shouldContinue: () => boolean,
    work: () => Promise<void>,
  ): Promise<void> {
    const { signal } = this.#options;
    let failed = false;
    const worker = async (): Promise<void> => {
      while (!failed && shouldContinue()) {
        signal.throwIfAborted();
        try {
          await work();
        } catch (error) {
          failed = true;
          throw error;
        }
      }
    };
    const length = Math.min(IN_FLIGHT, Math.ceil(BYTES_IN_FLIGHT / request.length));
    await Promise.all(Array.from({ length }, worker));
  }
}
