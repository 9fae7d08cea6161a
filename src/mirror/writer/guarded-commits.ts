import { isRetried } from '../../base/errors/error-codes.ts';
import { errorText, SyncerError } from '../../base/errors/errors.ts';
import type { ByteString } from '../../base/model/bytes.ts';
import { type RetryOptions, retry } from '../../base/util/retry.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { isEtcdError } from '../../etcd/client/grpc-errors.ts';
import { toNumber } from '../../etcd/client/int64.ts';
import type { Fence } from '../../etcd/client/write-gate.ts';
import { Writer } from '../../etcd/wire/cursor.ts';
import type { etcdserverpb as pb } from '../../etcd/wire/generated/rpc.js';
import { writeDeleteOp, writeVersionCompare } from '../../etcd/wire/txn-encode.ts';
import { encodeCheckpoint, readCheckpoint } from './checkpoint.ts';
import { countLanded } from './commit-outcome.ts';
import type { DestinationParts } from './parts.ts';
import { encodeTxn } from './planner/encode.ts';
import type { KeyOp, TxnOp } from './planner/key-op.ts';
import { refuseSource } from './refuse-source.ts';
import type { Checkpoint } from './types.ts';
import {
  checkpointFor,
  judgeCheckpoint,
  type LocalPosition,
  refusePromoted,
  toCompare,
} from './validate-checkpoint.ts';

const MAX_RETRY_DELAY_MS = 2_000;
/** Largest multiple of the usual deadline that a batch gets. */
const MAX_PATIENCE = 16;
/** An answer within this time resets the deadline to the usual one. */
const QUICK_MS = 2_000;

/** Counters for metrics and status; they only grow. */
export interface CommitStats {
  batches: number;
  operations: number;
  bytes: number;
  guardFailures: number;
  retries: number;
}

/** The parts of a destination that transactions need. */
export interface CommitParts
  extends Pick<
    DestinationParts,
    'limits' | 'clusterId' | 'checkpointKey' | 'writerName' | 'logger'
  > {
  readonly client: Pick<EtcdClient, 'txn' | 'range' | 'memberList'>;
}

export interface CommitOptions {
  readonly signal: AbortSignal;
  /** A transaction was refused because a lease of it is gone; resolves when it has been granted again. */
  readonly onLeaseMissing: (ops: ReadonlyMap<ByteString, TxnOp>) => Promise<void>;
  /** Writes a value that is too large for a transaction of ours; undefined = that is an error. */
  readonly onTooLarge?: (checkpoint: Checkpoint, key: ByteString, op: PutOp) => Promise<void>;
  readonly onCommitted: (checkpoint: Checkpoint, destinationRevision: number) => void;
  /** Called with the operations of each transaction that is known to be at the destination. */
  readonly onWritten?: (ops: ReadonlyMap<ByteString, TxnOp>) => void;
  /** Returns the key that proves at this moment that we lead; undefined = one replica, nobody else may lead. */
  readonly fence?: (() => Fence) | undefined;
  /** Told of every failure that is followed by another attempt. */
  readonly onRetry?: ((error: SyncerError) => void) | undefined;
  /** Told when an attempt succeeds after one that failed. */
  readonly onRecovered?: (() => void) | undefined;
  /** Waits between attempts; by the clock unless given. */
  readonly sleep?: RetryOptions['sleep'];
}

/** Checkpoint fields that do not depend on the position: the claim sets them, and every later checkpoint has them. */
export type Scope = Pick<Checkpoint, 'filter' | 'skipsAuth' | 'keepsForeign' | 'upstream'>;

/** Checkpoint fields that a claim carries over from the checkpoint that it finds. */
type Lineage = Pick<Checkpoint, 'source' | 'history' | 'diverged' | 'seat'>;

type PutOp = Extract<KeyOp, { readonly kind: 'put' }>;

/** The result of a transaction request. */
type Answer =
  | { readonly kind: 'succeeded'; readonly revision: number; readonly bytes: number }
  | { readonly kind: 'guard-failed'; readonly revision: number }
  | { readonly kind: 'error'; readonly error: unknown };

/** A transaction that was sent before those in front of it were answered. */
interface Ahead {
  readonly checkpoint: Checkpoint;
  /** The checkpoint as it is written. */
  readonly value: Uint8Array;
  readonly ops: ReadonlyMap<ByteString, TxnOp>;
  /** Never rejects. */
  readonly answer: Promise<Answer>;
  /** Another transaction was still unanswered when this one was sent. */
  readonly isOnTop: boolean;
}

/**
 * The chain of transactions on the checkpoint key: each succeeds only on top of the last one, so a lost
 * answer, a late request or a second writer can change nothing twice.
 */
export class GuardedCommits {
  readonly stats: CommitStats = {
    batches: 0,
    operations: 0,
    bytes: 0,
    guardFailures: 0,
    retries: 0,
  };
  readonly #parts: CommitParts;
  readonly #options: CommitOptions;
  #version = 0;
  #scope: Scope & Lineage = {};
  #checkpoint: Checkpoint | undefined;
  #checkpointAtMs = 0;
  /** Destination revision of the last settled transaction; 0 = not known. */
  #predecessorRevision: number | 'refused' = 0;
  /** Transactions sent ahead and not settled yet, oldest first. */
  readonly #ahead: Ahead[] = [];
  #lastAhead: Promise<unknown> = Promise.resolve();
  #isRepeating = false;
  /** How many times the usual deadline a batch has: more than one where the link is slow. */
  #patience = 1;

  constructor(parts: CommitParts, options: CommitOptions) {
    this.#parts = parts;
    this.#options = options;
  }

  /** The last checkpoint known to be at the destination. */
  get checkpoint(): Checkpoint | undefined {
    return this.#checkpoint;
  }

  /** The number of transactions that were sent ahead and are not settled. */
  get underWay(): number {
    return this.#ahead.length;
  }

  /** A transaction sent ahead has failed. Until all of them are settled, sending more is useless. */
  get isRepeating(): boolean {
    return this.#isRepeating;
  }

  /** Age of the last checkpoint. */
  get ageMs(): number {
    return performance.now() - this.#checkpointAtMs;
  }

  /**
   * Reads the checkpoint, decides whether it is ours to go on with, and claims it, after which no late
   * request of an older process can succeed. Unreachable is retried.
   *
   * @param prepare called with the checkpoint found, before anything is written; returns the scope from now on, and
   *   `seeding` when the destination has to be compared first
   *
   * Errors: those of refuseSource, judgeCheckpoint, `local` and `prepare`, permanent ones of the client.
   */
  async claim(
    local: LocalPosition,
    prepare: (found: Checkpoint | undefined) => Promise<Scope & Pick<Checkpoint, 'seeding'>>,
  ): Promise<Checkpoint> {
    const { refuseReversed = async () => undefined } = local;
    return await this.retry('meet the destination', async () => {
      const { client, checkpointKey, clusterId, writerName } = this.#parts;
      const found = await readCheckpoint(client, checkpointKey);
      // Only who follows a source may give up another kind's position: a backup would take the destination back.
      const there = local.source ? checkpointFor(found.checkpoint, local.source) : found.checkpoint;
      const isFirst = there === undefined;
      await refuseSource(client, found.answeredBy, local);
      judgeCheckpoint(there, local);
      if (isFirst) await refuseReversed();
      const { seeding, ...terms } = await prepare(there);
      const source = local.source === 'raft' ? undefined : local.source;
      const scope = { ...terms, source };
      const { history, diverged, seat, upstream = [] } = there ?? {};
      this.#scope = { ...scope, upstream, history, diverged, seat };
      const claimed: Checkpoint = {
        ...(there ?? { clusterId, index: 0, term: 0, revision: 1, partsDone: 0 }),
        ...scope,
        seeding: seeding ?? there?.seeding,
        writer: writerName,
      };
      this.#version = found.version;
      const { succeeded, header } = await client.txn(
        this.#encode(encodeCheckpoint(claimed), new Map(), this.#version),
      );
      if (!succeeded) {
        // The claim of another process came first, or our own landed late: look again.
        throw new SyncerError('DEST_UNREACHABLE', 'the checkpoint moved while it was claimed');
      }
      this.#committed(claimed, toNumber(header?.revision));
      if (isFirst) await this.#keepFirstClaim(refuseReversed);
      return claimed;
    });
  }

  /**
   * One guarded transaction, repeated until it is known to be there.
   *
   * Errors: DEST_FENCED; DEST_CHECKPOINT_OLDER and DEST_CHECKPOINT_LOST when the destination was put back; those of
   * judgeHistory when somebody has decided meanwhile how the source is followed; DEST_PROMOTED when the last checkpoint
   * ended replication; DEST_TOO_LARGE for a single operation over the destination's limit; permanent ones of the
   * client; the signal's reason, after which the outcome is not known.
   */
  async commit(checkpoint: Checkpoint, ops: ReadonlyMap<ByteString, TxnOp>): Promise<void> {
    try {
      await this.#write({ ...checkpoint, ...this.#scope }, ops, false);
    } catch (error) {
      const { onTooLarge } = this.#options;
      const isTooLarge = error instanceof SyncerError && error.code === 'DEST_TOO_LARGE';
      const [[key, op] = []] = ops;
      if (!isTooLarge || onTooLarge === undefined || key === undefined || op?.kind !== 'put') {
        throw error;
      }
      await onTooLarge(checkpoint, key, op).catch((reason: unknown) => {
        throw tooLarge(reason, ops) ?? reason;
      });
    }
  }

  /**
   * Commits without waiting for earlier transactions, which must have been sent by this method, too. Each is applied on
   * top of its predecessor or not at all: its guard compares the value of the predecessor's checkpoint and not only the
   * version, which the claim of another writer would have as well.
   *
   * Resolves with `refused` when the transaction has overtaken an earlier one, or an earlier one was refused; later
   * ones are refused as well. A refusal is certain, so their entries may be batched anew. A transaction whose answer
   * was lost is sent again unchanged, since the first copy may still arrive late.
   *
   * Errors: those of `commit`; when a transaction fails for good, all later ones fail with it.
   */
  commitAhead(next: Checkpoint, ops: ReadonlyMap<ByteString, TxnOp>): Promise<'there' | 'refused'> {
    const before = this.#ahead.at(-1)?.value;
    const checkpoint = { ...next, ...this.#scope };
    const value = encodeCheckpoint(checkpoint);
    const version = this.#version + this.#ahead.length;
    const answer = this.#ask(() => this.#encode(value, ops, version, before));
    const ahead = { checkpoint, value, ops, answer, isOnTop: before !== undefined };
    this.#ahead.push(ahead);
    const known = this.#lastAhead.then(() => this.#finishOldest(ahead));
    this.#lastAhead = known;
    return known;
  }

  /**
   * Does work during which the destination lacks keys or their leases. Until it is done, the checkpoint says that
   * everything has to be compared: after a crash nobody could tell what is missing. A failure leaves that mark.
   */
  async whileIncomplete<T>(work: () => Promise<T>): Promise<T> {
    const before = this.#checkpoint as Checkpoint;
    await this.commit({ ...before, seeding: toCompare(before) }, new Map());
    const result = await work();
    await this.commit(before, new Map());
    return result;
  }

  /**
   * Takes back a claim that was a mistake: it would keep the etcd-syncer that goes the other way from starting again. Nothing
   * may be under way, nor be committed after it.
   */
  async withdraw(): Promise<void> {
    const { client, checkpointKey, logger } = this.#parts;
    const writer = new Writer(256);
    writeVersionCompare(writer, checkpointKey, this.#version);
    writeDeleteOp(writer, checkpointKey, '' as ByteString);
    try {
      const { succeeded } = await client.txn(writer.finish());
      if (!succeeded) logger.warn('the new checkpoint has moved, and stays');
    } catch (error) {
      logger.warn({ reason: errorText(error) }, 'could not delete the new checkpoint again');
    }
  }

  /** Has every checkpoint name these clusters (see upstreamOf). When they change, a checkpoint is due at once. */
  nameUpstream(upstream: readonly bigint[]): void {
    if (upstream.join() === this.#scope.upstream?.join()) return;
    this.#scope = { ...this.#scope, upstream };
    this.#checkpointAtMs = Number.NEGATIVE_INFINITY;
  }

  /** Has every checkpoint name our seat, or none. When the seat changes, a checkpoint is due at once. */
  nameSeat(seat: bigint | undefined): void {
    if (seat === this.#scope.seat) return;
    this.#scope = { ...this.#scope, seat };
    this.#checkpointAtMs = Number.NEGATIVE_INFINITY;
  }

  /** Repeats an attempt while the destination is down or full. Errors: permanent ones, the signal's reason. */
  retry<T>(what: string, attempt: () => Promise<T>): Promise<T> {
    const { logger } = this.#parts;
    const { signal, sleep, onRetry, onRecovered } = this.#options;
    let hasFailed = false;
    const attemptAndTell = async (): Promise<T> => {
      const result = await attempt();
      if (hasFailed) onRecovered?.();
      return result;
    };
    return retry(attemptAndTell, {
      logger,
      signal,
      ...(sleep === undefined ? {} : { sleep }),
      what,
      // A batch goes out anew when the lease that it names was granted again.
      isPermanent: ({ code }) => code !== 'DEST_LEASE_LOST' && !isRetried(code),
      maxDelayMs: MAX_RETRY_DELAY_MS,
      onRetry: error => {
        this.stats.retries += 1;
        hasFailed = true;
        onRetry?.(error);
      },
    });
  }

  /**
   * Checks the direction again after the first claim: of two etcd-syncers that start in opposite directions at one
   * moment, at least one sees the other's claim. It withdraws its own, or every later start of either would be refused.
   */
  async #keepFirstClaim(refuseReversed: () => Promise<void>): Promise<void> {
    try {
      await refuseReversed();
    } catch (error) {
      await this.withdraw();
      throw error;
    }
  }

  async #finishOldest({ checkpoint, ops, answer, isOnTop }: Ahead): Promise<'there' | 'refused'> {
    const answered = await answer;
    this.#options.signal.throwIfAborted();
    if (answered.kind === 'succeeded') {
      this.#committed(checkpoint, answered.revision);
      this.#count(ops, answered.bytes);
      this.#ahead.shift();
      this.#isRepeating &&= this.#ahead.length > 0;
      return 'there';
    }
    this.#isRepeating = true;
    // Nothing may be under way when we look at what is there and send again.
    const answers = await Promise.all(this.#ahead.map(behind => behind.answer));
    const areRefused = answers.every(({ kind }) => kind === 'guard-failed');
    const isRefused = isOnTop && areRefused && this.#hasOvertaken(answered);
    if (isRefused) {
      this.stats.guardFailures += 1;
      this.#predecessorRevision = 'refused';
    } else await this.#write(checkpoint, ops, true);
    this.#ahead.shift();
    this.#isRepeating = this.#ahead.length > 0;
    return isRefused ? 'refused' : 'there';
  }

  /**
   * Returns true when the server refused a transaction before its predecessor was applied: it has then certainly done
   * nothing. A later refusal may be that of a proxy's second try after the first succeeded.
   */
  #hasOvertaken(answer: Answer): boolean {
    if (answer.kind !== 'guard-failed') return false;
    return this.#predecessorRevision === 'refused' || answer.revision < this.#predecessorRevision;
  }

  async #ask(encode: () => Uint8Array): Promise<Answer> {
    try {
      const request = encode();
      const { succeeded, header } = await this.#send(request);
      const revision = toNumber(header?.revision);
      if (!succeeded) return { kind: 'guard-failed', revision };
      return { kind: 'succeeded', revision, bytes: request.length };
    } catch (error) {
      return { kind: 'error', error };
    }
  }

  async #send(request: Uint8Array): Promise<pb.TxnResponse> {
    const { client } = this.#parts;
    const { signal } = this.#options;
    const sentMs = performance.now();
    const response = await client.txn(request, this.#patience, signal);
    if (performance.now() - sentMs < QUICK_MS) this.#patience = 1;
    return response;
  }

  /** @param wasSent the transaction was sent before, and may be at the destination already */
  async #write(
    checkpoint: Checkpoint,
    ops: ReadonlyMap<ByteString, TxnOp>,
    wasSent: boolean,
  ): Promise<void> {
    let isUncertain = wasSent;
    let bytes = 0;
    await this.retry('write a batch', async () => {
      if (isUncertain) {
        if (await this.#landed(checkpoint)) return;
        // The destination answers but has not got the batch: the link may be too slow for so many bytes.
        this.#patience = Math.min(MAX_PATIENCE, 2 * this.#patience);
      }
      // Encoded at every attempt: the recovery of a lease may have moved the guard's version in between.
      const request = this.#encode(encodeCheckpoint(checkpoint), ops, this.#version);
      bytes = request.length;
      try {
        const { succeeded, header } = await this.#send(request);
        if (succeeded) {
          this.#committed(checkpoint, toNumber(header?.revision));
          return;
        }
      } catch (error) {
        if (isEtcdError(error, 'requested lease not found')) {
          await this.#options.onLeaseMissing(ops);
          const text = 'the batch names a lease that was lost';
          throw new SyncerError('DEST_LEASE_LOST', text, {}, { cause: error });
        }
        isUncertain = true;
        throw tooLarge(error, ops) ?? error;
      }
      this.stats.guardFailures += 1;
      if (!(await this.#landed(checkpoint))) {
        // Our checkpoint is unchanged, so the leader's key must be gone. Retry: `Leadership` decides what follows.
        throw new SyncerError('DEST_UNREACHABLE', 'the guard failed on an unchanged checkpoint');
      }
    });
    this.#options.signal.throwIfAborted();
    this.#count(ops, bytes);
  }

  #count(ops: ReadonlyMap<ByteString, TxnOp>, bytes: number): void {
    this.stats.batches += 1;
    this.stats.operations += ops.size;
    this.stats.bytes += bytes;
    this.#options.onWritten?.(ops);
  }

  /**
   * Returns true when our transaction is at the destination though its answer was lost; those that were sent after it
   * may be there, too. Errors: those of countLanded and the client.
   */
  async #landed(checkpoint: Checkpoint): Promise<boolean> {
    const { client, checkpointKey, writerName } = this.#parts;
    const found = await readCheckpoint(client, checkpointKey);
    const isFirst = this.#ahead[0]?.checkpoint === checkpoint;
    const { history = 0, diverged } = this.#scope;
    const steps = countLanded(found, {
      writerName,
      version: this.#version,
      index: this.#checkpoint?.index ?? 0,
      sent: isFirst ? this.#ahead.map(ahead => ahead.checkpoint) : [checkpoint],
      lineage: { history, isGone: diverged !== undefined },
    });
    if (steps === 0) return false;
    // The revision that was read is that of the last transaction. Those of earlier ones are unknown.
    this.#committed(checkpoint, steps === 1 ? found.revision : 0);
    return true;
  }

  #committed(checkpoint: Checkpoint, destinationRevision: number): void {
    this.#version += 1;
    this.#checkpoint = checkpoint;
    this.#predecessorRevision = destinationRevision;
    this.#checkpointAtMs = performance.now();
    this.#options.onCommitted(checkpoint, destinationRevision);
  }

  #encode(
    checkpoint: Uint8Array,
    ops: ReadonlyMap<ByteString, TxnOp>,
    guardVersion: number,
    guardValue?: Uint8Array | undefined,
  ): Uint8Array {
    if (this.#checkpoint !== undefined) refusePromoted(this.#checkpoint);
    const { checkpointKey, limits } = this.#parts;
    const { fence } = this.#options;
    const guard = { checkpointKey, guardVersion, guardValue, fence: fence?.() };
    return encodeTxn({ ...guard, checkpoint, ops }, limits);
  }
}

/** DEST_TOO_LARGE when a single put is over the destination's limit: a smaller batch would not help. */
function tooLarge(error: unknown, ops: ReadonlyMap<ByteString, TxnOp>): SyncerError | undefined {
  const [[key, op] = []] = ops;
  if (ops.size !== 1 || key === undefined || op?.kind !== 'put') return undefined;
  if (!(error instanceof SyncerError) || error.code !== 'DEST_LIMITS') return undefined;
  const its = `the value of ${JSON.stringify(key)} takes ${op.value.length} bytes`;
  // Where a proxy or a balancer refuses it, the client's message has the remedy.
  const text = isEtcdError(error, 'etcdserver: request is too large')
    ? `${its}, more than ${String(error.details.endpoint)} takes in one request: raise --max-request-bytes of the destination's members above the source's`
    : `${its}: ${error.message}`;
  return new SyncerError('DEST_TOO_LARGE', text, error.details, { cause: error });
}
