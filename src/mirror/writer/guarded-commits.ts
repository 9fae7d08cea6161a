import { isDeepStrictEqual } from 'node:util';
import { isRetried } from '../../base/errors/error-codes.ts';
import { errorText, SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import type { ByteString } from '../../base/model/bytes.ts';
import { required } from '../../base/util/required.ts';
import { type RetryOptions, retry } from '../../base/util/retry.ts';
import { readCheckpoint } from '../../checkpoint/checkpoint.ts';
import { refuseReplacedDestination } from '../../checkpoint/replaced-destination.ts';
import { REPLICATING, withSeedingProgress } from '../../checkpoint/stage.ts';
import type {
  AuditPosition,
  Checkpoint,
  Policy,
  Progress,
  SeedingProgress,
} from '../../checkpoint/types.ts';
import type { ForeignKeysEvidence } from '../../clusters/overwrite/evidence.ts';
import { requirePermit } from '../../clusters/overwrite/gate.ts';
import { transition } from '../../clusters/overwrite/transition.ts';
import type { ClusterWriter } from '../../etcd/client/cluster-writer.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { isEtcdError } from '../../etcd/client/grpc-errors.ts';
import { toNumber } from '../../etcd/client/int64.ts';
import type { Fence } from '../../etcd/client/write-gate.ts';
import { Writer } from '../../etcd/wire/cursor.ts';
import type { etcdserverpb as pb } from '../../etcd/wire/generated/rpc.js';
import { writeDeleteOp, writeVersionCompare } from '../../etcd/wire/txn-encode.ts';
import { countCommitted } from './commit-outcome.ts';
import type { DestinationParts } from './parts.ts';
import { encodeTxn } from './planner/encode.ts';
import type { KeyOp, TxnOp } from './planner/key-op.ts';
import { refuseSource } from './refuse-source.ts';
import {
  convertCheckpoint,
  type LocalPosition,
  refusePromoted,
  startOfFullComparison,
  validateCheckpoint,
} from './validate-checkpoint.ts';

const MAX_RETRY_DELAY_MS = 2_000;
/** The longest deadline for a batch, as a multiple of the default. */
const MAX_DEADLINE_FACTOR = 16;
/** A response within this time resets the deadline to the default. */
const FAST_RESPONSE_MS = 2_000;

/** Monotonic counters for metrics and status. */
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
  readonly client: EtcdClient;
}

export interface CommitOptions {
  readonly signal: AbortSignal;
  /**
   * Called when a transaction was refused because one of its leases is missing. Resolves when the
   * lease is granted again.
   */
  readonly onLeaseMissing: (ops: ReadonlyMap<ByteString, TxnOp>) => Promise<void>;
  /**
   * Writes a value that is too large for a guarded transaction. Without this callback, such a value
   * is an error.
   */
  readonly onTooLarge?: (progress: Progress, key: ByteString, op: PutOp) => Promise<void>;
  readonly onCommitted: (checkpoint: Checkpoint, destinationRevision: number) => void;
  /** Called with the operations of each transaction that is known to be committed. */
  readonly onWritten?: (ops: ReadonlyMap<ByteString, TxnOp>) => void;
  /**
   * With --ha: returns the leader key that proves that this instance is the active one. Every guard
   * also checks that key.
   */
  readonly fence?: (() => Fence) | undefined;
  /** Called for every failure that will be retried. */
  readonly onRetry?: ((error: SyncerError) => void) | undefined;
  /** Called when an attempt succeeds after a failure. */
  readonly onRecovered?: (() => void) | undefined;
  /** Replaces the real timer between attempts. */
  readonly sleep?: RetryOptions['sleep'];
}

/** What a process decides before it acquires the checkpoint. */
export interface AcquirePlan {
  /** For the gate; see `AcquireEvidence`. */
  readonly foreignKeys: ForeignKeysEvidence | undefined;
  readonly policy: Policy;
  /** Set if all keys at the destination must first be compared with the source's. */
  readonly seeding: SeedingProgress | undefined;
}

/** The fields that `acquire` sets, and that every later checkpoint of the process repeats. */
type RepeatedFields = Omit<Checkpoint, keyof Progress>;

type SettableField =
  | 'upstream'
  | 'learnerId'
  | 'doubt'
  | 'differingMembers'
  | 'hasOtherWriters'
  | 'hasOtherTenants'
  | 'leaseSeries';

/** The progress of a destination that has never been written. */
const NO_PROGRESS: Progress = { index: 0, term: 0, revision: 1, partsDone: 0, stage: REPLICATING };

type PutOp = Extract<KeyOp, { readonly kind: 'put' }>;

/** The result of a transaction request. */
type TxnResult =
  | { readonly kind: 'succeeded'; readonly revision: number; readonly bytes: number }
  | { readonly kind: 'guard-failed'; readonly revision: number }
  | { readonly kind: 'error'; readonly error: unknown };

/** A transaction that was sent without waiting for the responses to earlier ones. */
interface PipelinedTxn {
  readonly checkpoint: Checkpoint;
  /** The encoded checkpoint. */
  readonly value: Uint8Array;
  readonly ops: ReadonlyMap<ByteString, TxnOp>;
  /** Never rejects. */
  readonly result: Promise<TxnResult>;
  /** True if another transaction was in flight when this one was sent. */
  readonly hasPredecessor: boolean;
}

/**
 * Commits transactions at the destination exactly once. Each one also puts the checkpoint, and has
 * a "guard": compares that succeed only if that key is as the previous transaction left it. A lost
 * response, a delayed request or a second writer therefore cannot apply anything twice. A process
 * starts its chain by acquiring the checkpoint, that is, rewriting it under its own name.
 */
export class GuardedCommits {
  readonly stats: CommitStats = {
    batches: 0,
    operations: 0,
    bytes: 0,
    guardFailures: 0,
    retries: 0,
  };
  readonly #destination: CommitParts;
  readonly #options: CommitOptions;
  /** The checkpoint key's etcd version after the last transaction that is known to be committed. */
  #checkpointVersion = 0;
  /** Undefined until the checkpoint is acquired. */
  #repeatedFields: RepeatedFields | undefined;
  #writer: ClusterWriter | undefined;
  #checkpoint: Checkpoint | undefined;
  #checkpointAtMs = 0;
  /**
   * Destination revision of the last finished transaction; 0 if unknown, and `refused` if its guard
   * failed.
   */
  #predecessorRevision: number | 'refused' = 0;
  /** Pipelined transactions that have not finished, oldest first. */
  readonly #inFlight: PipelinedTxn[] = [];
  #lastPipelined: Promise<unknown> = Promise.resolve();
  #isRetrying = false;
  /** A batch's deadline as a multiple of the default. It grows on a slow link. */
  #deadlineFactor = 1;

  constructor(parts: CommitParts, options: CommitOptions) {
    this.#destination = parts;
    this.#options = options;
  }

  /** The last checkpoint that is known to be committed. */
  get checkpoint(): Checkpoint | undefined {
    return this.#checkpoint;
  }

  /** For the requests that no transaction can carry: leases, users, roles and compactions. */
  get writer(): ClusterWriter {
    return required(this.#writer, 'the acquired checkpoint');
  }

  /** The doubt that the next checkpoint will carry. */
  get doubt(): string | undefined {
    return this.#repeatedFields?.doubt;
  }

  /** The members that the next checkpoint will name. */
  get differingMembers(): Checkpoint['differingMembers'] {
    return this.#repeatedFields?.differingMembers;
  }

  /** The number of pipelined transactions that have not finished. */
  get inFlight(): number {
    return this.#inFlight.length;
  }

  /**
   * True from the failure of a pipelined transaction until all of them have finished. Sending more
   * is pointless until then.
   */
  get isRetrying(): boolean {
    return this.#isRetrying;
  }

  /** Time since the last checkpoint was committed. */
  get ageMs(): number {
    return performance.now() - this.#checkpointAtMs;
  }

  /**
   * Reads the checkpoint, validates it, and acquires it for this process. From then on, no delayed
   * transaction from an earlier process can succeed. Retries while the destination is unreachable,
   * and rejects if refuseSource, validateCheckpoint, the check for a replication loop or `prepare`
   * does.
   *
   * @param prepare called with the existing checkpoint before anything is written
   */
  async acquire(
    local: LocalPosition,
    prepare: (found: Checkpoint | undefined) => Promise<AcquirePlan>,
  ): Promise<Checkpoint> {
    const { refuseReversed = async () => undefined } = local;
    return await this.retry('claim the checkpoint at the standby', async () => {
      const { client, checkpointKey, clusterId, writerName } = this.#destination;
      const facts = await local.followDestination?.();
      const found = await readCheckpoint(client, checkpointKey);
      // `local.source` is unset when the data comes from a backup file. Do not convert a checkpoint
      // of another --source then: that discards its position, and an old backup could roll the
      // destination back.
      const existing = local.source
        ? convertCheckpoint(found.checkpoint, local.source)
        : found.checkpoint;
      const isFirst = existing === undefined;
      await refuseSource(client, found.answeredBy, local);
      if (isFirst && local.checkpointIndex > 0) refuseReplacedDestination(client, found.answeredBy);
      validateCheckpoint(existing, local);
      if (isFirst) await refuseReversed();
      const { policy, seeding, foreignKeys } = await prepare(existing);
      const target = { clusterId: found.answeredBy, checkpoint: existing, foreignKeys };
      this.#writer = requirePermit({ kind: 'acquire', ...target }, 'DEST_PROMOTED').writer(client);
      const { revision, version } = found;
      const before = existing ?? { ...NO_PROGRESS, clusterId };
      const acquired: Checkpoint = {
        ...before,
        ...facts,
        source: local.source === 'raft' ? undefined : local.source,
        policy,
        stage: seeding === undefined ? before.stage : withSeedingProgress(before.stage, seeding),
        // Without `audited`, as from an older release, the audit begins at the last write.
        audited: existing && (existing.audited ?? { revision, version }),
        writer: writerName,
      };
      this.#repeatedFields = { ...acquired, upstream: acquired.upstream ?? [] };
      this.#checkpointVersion = found.version;
      const { succeeded, header } = await this.writer.txn(
        this.#encode(transition(existing, acquired), new Map(), this.#checkpointVersion),
      );
      if (!succeeded) {
        // Another process acquired it first, or an earlier attempt of this one was applied late. The
        // retry reads it again.
        throw new SyncerError(
          'DEST_UNREACHABLE',
          'the checkpoint changed while it was being claimed',
        );
      }
      this.#recordCommit(acquired, toNumber(header?.revision));
      if (isFirst) await this.#recheckLoop(refuseReversed);
      return acquired;
    });
  }

  /**
   * Commits one guarded transaction, and retries until it is known to be committed. If the signal
   * is aborted, the outcome is unknown.
   *
   * Throws:
   * - DEST_FENCED if another writer has changed the checkpoint
   * - DEST_CHECKPOINT_OLDER or DEST_CHECKPOINT_LOST if the destination was rolled back
   * - DEST_PROMOTED if the last checkpoint ended replication
   * - DEST_TOO_LARGE if a single operation exceeds the destination's limit
   * - the errors of validateHistory if the checkpoint's history has changed in the meantime
   */
  async commit(progress: Progress, ops: ReadonlyMap<ByteString, TxnOp>): Promise<void> {
    try {
      await this.#write(this.#checkpointAt(progress), ops, false);
    } catch (error) {
      const { onTooLarge } = this.#options;
      const isTooLarge = error instanceof SyncerError && error.code === 'DEST_TOO_LARGE';
      const [[key, op] = []] = ops;
      if (!isTooLarge || onTooLarge === undefined || key === undefined || op?.kind !== 'put') {
        throw error;
      }
      await onTooLarge(progress, key, op).catch((reason: unknown) => {
        throw asTooLargeError(reason, ops) ?? reason;
      });
    }
  }

  /**
   * Commits without waiting for earlier transactions, which must also have been sent by this
   * method. Each is applied directly after its predecessor or not at all. Its guard compares the
   * value of the predecessor's checkpoint as well as the version, because another writer's `acquire`
   * would produce the same version.
   *
   * Resolves with `committed` or `refused`. A transaction is refused if it overtook an
   * earlier one, or an earlier one was refused; all later ones are then refused too. A refusal is
   * definite, so their entries may be regrouped into new batches. A transaction whose response was
   * lost is resent unchanged, since the original request may still arrive.
   *
   * Throws like `commit`. If a transaction fails permanently, all later ones fail with it.
   */
  commitPipelined(
    progress: Progress,
    ops: ReadonlyMap<ByteString, TxnOp>,
  ): Promise<'committed' | 'refused'> {
    const predecessorValue = this.#inFlight.at(-1)?.value;
    const checkpoint = this.#checkpointAt(progress);
    const value = transition(this.#checkpoint, checkpoint);
    const version = this.#checkpointVersion + this.#inFlight.length;
    const result = this.#trySend(() => this.#encode(value, ops, version, predecessorValue));
    const txn = { checkpoint, value, ops, result, hasPredecessor: predecessorValue !== undefined };
    this.#inFlight.push(txn);
    const finished = this.#lastPipelined.then(() => this.#finishOldest(txn));
    this.#lastPipelined = finished;
    return finished;
  }

  /**
   * Runs work during which the destination lacks some keys or leases. Until the work succeeds, the
   * checkpoint demands a full comparison, because nothing else would show what is missing after a
   * crash. A failure leaves that mark in place.
   */
  async whileIncomplete<T>(work: () => Promise<T>): Promise<T> {
    const before = this.#checkpoint as Checkpoint;
    const stage = withSeedingProgress(before.stage, startOfFullComparison(before));
    await this.commit({ ...before, stage }, new Map());
    const result = await work();
    await this.commit(before, new Map());
    return result;
  }

  /**
   * Deletes the checkpoint after this process was found to close a replication loop. It would keep
   * the etcd-syncer for the opposite direction from restarting. No transaction may be in flight,
   * and none may follow.
   */
  async withdraw(): Promise<void> {
    const { client, checkpointKey, logger } = this.#destination;
    const writer = new Writer(256);
    writeVersionCompare(writer, checkpointKey, this.#checkpointVersion);
    writeDeleteOp(writer, checkpointKey, '' as ByteString);
    try {
      const { succeeded } = await client.txn(writer.finish());
      if (!succeeded) logger.warn('did not delete the new checkpoint because it has changed since');
    } catch (error) {
      logger.warn({ reason: errorText(error) }, 'could not delete the new checkpoint');
    }
  }

  /**
   * Sets a field for all later checkpoints. A change makes `ageMs` infinite, so that the writer
   * rewrites the checkpoint immediately.
   */
  setField<Name extends SettableField>(name: Name, value: Checkpoint[Name]): void {
    const fields = this.#repeatedFields;
    if (fields === undefined || isDeepStrictEqual(value, fields[name])) return;
    this.#repeatedFields = { ...fields, [name]: value };
    this.#checkpointAtMs = Number.NEGATIVE_INFINITY;
  }

  /** Sets `audited` for all later checkpoints. It is not worth a write of its own. */
  setAudited(audited: AuditPosition): void {
    this.#repeatedFields &&= { ...this.#repeatedFields, audited };
  }

  /** Clears `hasBacklog` for all later checkpoints. It is not worth a write of its own either. */
  noteBacklogWritten(): void {
    const fields = this.#repeatedFields;
    if (fields?.hasBacklog) this.#repeatedFields = { ...fields, hasBacklog: undefined };
  }

  /**
   * Retries an attempt while the destination is down or full. Rejects on a permanent error or an
   * abort.
   */
  retry<T>(what: string, attempt: () => Promise<T>): Promise<T> {
    const { logger } = this.#destination;
    const { signal, sleep, onRetry, onRecovered } = this.#options;
    let hasFailed = false;
    const attemptAndNotify = async (): Promise<T> => {
      const result = await attempt();
      if (hasFailed) onRecovered?.();
      return result;
    };
    return retry(attemptAndNotify, {
      logger,
      signal,
      ...(sleep === undefined ? {} : { sleep }),
      what,
      // DEST_LEASE_LOST is retried because the missing lease has been granted again by then.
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
   * Repeats the check for a replication loop once the first checkpoint is written. If two
   * etcd-syncers start in opposite directions at the same moment, at least one sees the other's
   * checkpoint. It deletes its own, or every later start of either would be refused.
   */
  async #recheckLoop(refuseReversed: () => Promise<void>): Promise<void> {
    try {
      await refuseReversed();
    } catch (error) {
      await this.withdraw();
      throw error;
    }
  }

  async #finishOldest({
    checkpoint,
    ops,
    result,
    hasPredecessor,
  }: PipelinedTxn): Promise<'committed' | 'refused'> {
    const outcome = await result;
    this.#options.signal.throwIfAborted();
    if (outcome.kind === 'succeeded') {
      this.#recordCommit(checkpoint, outcome.revision);
      this.#count(ops, outcome.bytes);
      this.#inFlight.shift();
      this.#isRetrying &&= this.#inFlight.length > 0;
      return 'committed';
    }
    this.#isRetrying = true;
    // Nothing may be in flight while the checkpoint is read and the transaction is resent.
    const results = await Promise.all(this.#inFlight.map(txn => txn.result));
    // A refusal lets the caller regroup entries, which is safe only if every guard in flight has
    // failed. A transaction without a response may still arrive.
    const haveAllGuardsFailed = results.every(({ kind }) => kind === 'guard-failed');
    const isRefused = hasPredecessor && haveAllGuardsFailed && this.#hasOvertaken(outcome);
    if (isRefused) {
      this.stats.guardFailures += 1;
      this.#predecessorRevision = 'refused';
    } else await this.#write(checkpoint, ops, true);
    this.#inFlight.shift();
    this.#isRetrying = this.#inFlight.length > 0;
    return isRefused ? 'refused' : 'committed';
  }

  /**
   * Returns true if the guard failed before the predecessor was applied, in which case the
   * transaction definitely had no effect. A later guard failure proves nothing: a proxy may have
   * retried a request that had succeeded.
   */
  #hasOvertaken(result: TxnResult): boolean {
    if (result.kind !== 'guard-failed') return false;
    return this.#predecessorRevision === 'refused' || result.revision < this.#predecessorRevision;
  }

  async #trySend(encode: () => Uint8Array): Promise<TxnResult> {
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
    const { signal } = this.#options;
    const sentMs = performance.now();
    const response = await this.writer.txn(request, this.#deadlineFactor, signal);
    if (performance.now() - sentMs < FAST_RESPONSE_MS) this.#deadlineFactor = 1;
    return response;
  }

  /** @param wasSent true if the transaction was sent before, and may already be committed */
  async #write(
    checkpoint: Checkpoint,
    ops: ReadonlyMap<ByteString, TxnOp>,
    wasSent: boolean,
  ): Promise<void> {
    let isUncertain = wasSent;
    let bytes = 0;
    await this.retry('write a batch', async () => {
      if (isUncertain) {
        if (await this.#wasCommitted(checkpoint)) return;
        // The destination responds but did not receive the batch, so the link may be too slow for
        // its size.
        this.#deadlineFactor = Math.min(MAX_DEADLINE_FACTOR, 2 * this.#deadlineFactor);
      }
      // Encode on every attempt, because a lease recovery may have advanced the guard's version.
      const value = transition(this.#checkpoint, checkpoint);
      const request = this.#encode(value, ops, this.#checkpointVersion);
      bytes = request.length;
      try {
        const { succeeded, header } = await this.#send(request);
        if (succeeded) {
          this.#recordCommit(checkpoint, toNumber(header?.revision));
          return;
        }
      } catch (error) {
        if (isEtcdError(error, 'requested lease not found')) {
          await this.#options.onLeaseMissing(ops);
          const text = 'the batch uses a lease that no longer exists at the standby';
          throw new SyncerError('DEST_LEASE_LOST', text, {}, { cause: error });
        }
        // Another cluster has taken the address. Its checkpoint may say more about what has happened.
        if (toSyncerError(error).code === 'DEST_CHECKPOINT_LOST')
          await this.#wasCommitted(checkpoint);
        isUncertain = true;
        throw asTooLargeError(error, ops) ?? error;
      }
      this.stats.guardFailures += 1;
      if (!(await this.#wasCommitted(checkpoint))) {
        // The checkpoint is unchanged, so the --ha leader key must be gone. Retry, and let
        // `Leadership` decide what happens next.
        throw new SyncerError(
          'DEST_UNREACHABLE',
          'the transaction guard failed although the checkpoint is unchanged',
        );
      }
    });
    this.#options.signal.throwIfAborted();
    this.#count(ops, bytes);
  }

  /** Only the progress is the caller's, so a commit cannot change what `acquire` has set. */
  #checkpointAt(progress: Progress): Checkpoint {
    const { index, term, revision, known, partsDone, isChangingAuth, stage } = progress;
    const fields = required(this.#repeatedFields, 'the acquired checkpoint');
    return { ...fields, index, term, revision, known, partsDone, isChangingAuth, stage };
  }

  #count(ops: ReadonlyMap<ByteString, TxnOp>, bytes: number): void {
    this.stats.batches += 1;
    this.stats.operations += ops.size;
    this.stats.bytes += bytes;
    this.#options.onWritten?.(ops);
  }

  /**
   * Reads the checkpoint to find out whether a transaction was committed although its response was
   * lost. Later transactions may have been committed too.
   */
  async #wasCommitted(checkpoint: Checkpoint): Promise<boolean> {
    const { client, checkpointKey, writerName } = this.#destination;
    const found = await readCheckpoint(client, checkpointKey);
    const isFirst = this.#inFlight[0]?.checkpoint === checkpoint;
    const { policy, diverged } = checkpoint;
    const committedCount = countCommitted(found, {
      writerName,
      version: this.#checkpointVersion,
      index: this.#checkpoint?.index ?? 0,
      sent: isFirst ? this.#inFlight.map(txn => txn.checkpoint) : [checkpoint],
      lineage: { history: policy.history ?? 0, isGone: diverged !== undefined },
    });
    if (committedCount === 0) return false;
    // The revision that was read belongs to the last committed transaction. Those of earlier ones
    // are unknown.
    this.#recordCommit(checkpoint, committedCount === 1 ? found.revision : 0);
    return true;
  }

  #recordCommit(checkpoint: Checkpoint, destinationRevision: number): void {
    this.#checkpointVersion += 1;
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
    const { checkpointKey, limits } = this.#destination;
    const { fence } = this.#options;
    const guard = { checkpointKey, guardVersion, guardValue, fence: fence?.() };
    return encodeTxn({ ...guard, checkpoint, ops }, limits);
  }
}

/**
 * Returns DEST_TOO_LARGE if a single put exceeds the destination's limit, where a smaller batch
 * would not help.
 */
function asTooLargeError(
  error: unknown,
  ops: ReadonlyMap<ByteString, TxnOp>,
): SyncerError | undefined {
  const [[key, op] = []] = ops;
  if (ops.size !== 1 || key === undefined || op?.kind !== 'put') return undefined;
  if (!(error instanceof SyncerError) || error.code !== 'DEST_LIMITS') return undefined;
  const sizeText = `the value of ${JSON.stringify(key)} is ${op.value.length} bytes`;
  // If a proxy or load balancer refused it, the client's message already says what to do.
  const text = isEtcdError(error, 'etcdserver: request is too large')
    ? `${sizeText}, more than ${String(error.details.endpoint)} accepts in one request: raise --max-request-bytes on the standby's members above the primary's value`
    : `${sizeText}: ${error.message}`;
  return new SyncerError('DEST_TOO_LARGE', text, error.details, { cause: error });
}
