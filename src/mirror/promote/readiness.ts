import { isSourceFailure } from '../../base/errors/error-codes.ts';
import { errorText, SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import { utf8ToByteString } from '../../base/model/bytes.ts';
import { startTask } from '../../base/tasks.ts';
import { pause } from '../../base/util/pause.ts';
import type { Checkpoint } from '../../checkpoint/types.ts';
import type { DestinationConfig } from '../../config/options/destination.ts';
import { SOURCE_TIMEOUT_MS } from '../../promotion/source-wait.ts';
import { refuseOtherId } from '../../promotion/standby-id.ts';
import {
  type PromotionRequest,
  type PromotionVerdict,
  seenRevisionAt,
} from '../../promotion/types.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { readHeader } from '../../etcd/client/header.ts';
import { visibleLeaseIds } from '../../etcd/client/leases.ts';
import { findEphemeralKeys } from './ephemeral-keys.ts';
import type { LockKeys, ReadinessFacts } from './facts.ts';
import { findLockKeys, readLockKeys } from './lock-keys.ts';
import type { PromotionPipeline } from './promotion-pipeline.ts';
import { SourceDeadline, type SourceProbe } from './source-deadline.ts';
import {
  assessCopy,
  assessSource,
  assessUndo,
  findAlarm,
  readStandby,
  sampleCopy,
} from './standby-facts.ts';
import { evaluatePromotion } from './verdict.ts';

/** How long the source is observed for client writes. */
const OBSERVE_MS = 1_000;
/**
 * If the source's last response is older than this, it is queried again before the promotion record
 * is written.
 */
const MAX_RESPONSE_AGE_MS = 10_000;
const POLL_MS = 20;

const INITIAL_FACTS: ReadinessFacts = {
  isSourceAnswering: false,
  isWriting: false,
  lateWrites: 0,
  silentMs: undefined,
  msSinceCaughtUp: undefined,
  sourceCommitted: 0,
  received: 0,
  committed: 0,
  endedAt: undefined,
  missed: undefined,
  confirmed: 0,
  revision: 0,
  destinationRevision: 0,
  isConsistent: true,
  differences: undefined,
  held: [],
  leasesRaised: 0,
  leasesCutShort: 0,
};

interface PromotionReadinessContext {
  readonly config: Pick<DestinationConfig, 'checkpointPrefix'>;
  readonly logger: Logger;
}

interface PromotionReadinessOptions {
  readonly request: PromotionRequest;
  /**
   * True if the request had to wait for a connection to the source. The source then counts as
   * having been down when --accept-loss was given: see `evaluate`.
   */
  readonly isLate?: boolean;
  readonly clusterId: bigint;
  /** Without it, requests to the source always get their full timeouts. */
  readonly probe?: SourceProbe;
  /** Retries a request while the destination is down. */
  readonly retry: <T>(what: string, attempt: () => Promise<T>, signal: AbortSignal) => Promise<T>;
}

/**
 * Collects the facts about both clusters that decide whether a promotion can proceed. It queries
 * and waits, but writes nothing. verdict.ts turns the facts into blockers (`hindrances`) and
 * warnings.
 *
 * A "barrier" is the source's commit index at the time of a query. "Late writes" are client writes
 * that the source committed after it, which show that its clients have not been stopped.
 * ReadinessFacts describes the other facts.
 */
export class PromotionReadiness {
  readonly #context: PromotionReadinessContext;
  readonly #options: PromotionReadinessOptions;
  /** --skip-compaction, as requested or, for a resumed promotion, as recorded. */
  keepsHistory: boolean;
  #facts: ReadinessFacts = INITIAL_FACTS;
  /**
   * When the source was last queried, and the index after which all entries are newer than that
   * query.
   */
  #lastQuery = { atMs: 0, index: 0 };
  /** Whether the source responded to the first query. Undefined until it is queried. */
  #answeredFirstQuery: boolean | undefined;
  /** The deadline of the last query, with --accept-loss. */
  #deadline: SourceDeadline | undefined;

  constructor(context: PromotionReadinessContext, options: PromotionReadinessOptions) {
    this.#context = context;
    this.#options = options;
    this.keepsHistory = options.request.skipCompaction === true;
    this.record({ seenRevision: seenRevisionAt(options.clusterId, options.request) });
    if (options.isLate === true) this.#answeredFirstQuery = false;
  }

  get facts(): ReadinessFacts {
    return this.#facts;
  }

  /**
   * Decides whether the promotion can proceed. --accept-loss applies to the source as the operator
   * saw it: down, or still receiving writes. A source that has come back since may have clients
   * that the operator did not know of, so the flag is then ignored.
   */
  evaluate(): PromotionVerdict {
    const { request } = this.#options;
    const hasSourceReturned = this.#answeredFirstQuery === false && this.#facts.isSourceAnswering;
    const acceptLoss = request.acceptLoss && !hasSourceReturned;
    return evaluatePromotion(this.#facts, {
      ...request,
      acceptLoss,
      skipCompaction: this.keepsHistory,
    });
  }

  /** Throws if there are blockers, with the code of the first one. */
  requireReady(): void {
    const { hindrances } = this.evaluate();
    const [first] = hindrances;
    if (first === undefined) return;
    const text = hindrances.map(blocker => blocker.text).join('; ');
    throw new SyncerError(first.code ?? 'INTERNAL', text);
  }

  /** Records facts that were established elsewhere. */
  record(change: Partial<ReadinessFacts>): void {
    this.#facts = { ...this.#facts, ...change };
  }

  /** Records the pipeline's current positions. */
  sample(replication: PromotionPipeline, change: Partial<ReadinessFacts> = {}): void {
    const { state } = replication.storage;
    const { checkpoint } = replication.destination.writer;
    this.record({
      silentMs: replication.silentMs,
      msSinceCaughtUp: replication.msSinceCaughtUp,
      sourceRate: replication.sourceRate,
      received: replication.received,
      committed: replication.committed,
      ...sampleCopy(replication),
      revision: Math.max(state.confirmedReader.revision, checkpoint?.revision ?? 0),
      isWriting: checkpoint !== undefined,
      changedKeys: replication.audits?.changedKeys,
      isContradicted: replication.isContradicted,
      ...(checkpoint && { doubt: replication.destination.writer.doubt }),
      ...change,
    });
  }

  /** Reads the source's current commit index. Returns undefined on timeout. */
  async query(replication: PromotionPipeline, signal: AbortSignal): Promise<number | undefined> {
    // The indexes of a diverged source are not comparable with the local ones.
    const isDiverged = this.#facts.diverged !== undefined;
    const barrier = isDiverged ? undefined : await this.#readIndex(replication, signal);
    this.#lastQuery = { atMs: performance.now(), index: barrier ?? replication.committed };
    this.#answeredFirstQuery ??= barrier !== undefined;
    const sourceCommitted = barrier ?? replication.sourceCommitted;
    this.sample(replication, { isSourceAnswering: barrier !== undefined, sourceCommitted });
    return barrier;
  }

  /** With --accept-loss, a source that rejects the request counts as unresponsive. */
  async #readIndex(
    replication: PromotionPipeline,
    signal: AbortSignal,
  ): Promise<number | undefined> {
    const { logger } = this.#context;
    const { request, probe } = this.#options;
    if (!request.acceptLoss) return await replication.readIndex(SOURCE_TIMEOUT_MS, signal);
    const query = new AbortController();
    const until = AbortSignal.any([signal, query.signal]);
    this.#deadline = probe && new SourceDeadline(replication, probe, signal);
    try {
      const response = replication.readIndex(SOURCE_TIMEOUT_MS, until);
      return await (this.#deadline?.limit(response, query) ?? response);
    } catch (error) {
      const { code, message } = toSyncerError(error);
      if (!isSourceFailure(code)) throw error;
      logger.warn({ code, reason: message }, 'promoting without a response from the primary');
      return undefined;
    }
  }

  /** Returns the deadline for further requests, or undefined if the source answered the last query. */
  sourceDeadline(replication: PromotionPipeline, signal: AbortSignal): SourceDeadline | undefined {
    const { probe } = this.#options;
    if (probe === undefined || this.#facts.isSourceAnswering) return undefined;
    return this.#deadline ?? new SourceDeadline(replication, probe, signal);
  }

  /**
   * Waits until the destination has everything that the source had when it was queried, then checks
   * whether clients are still writing to the source.
   *
   * @param barrier the index that `query` returned
   */
  async drain(
    replication: PromotionPipeline,
    barrier: number | undefined,
    limitMs: number,
    signal: AbortSignal,
  ): Promise<void> {
    const { acceptLoss, dryRun } = this.#options.request;
    using _ = acceptLoss && !dryRun ? replication.audits?.suspendRepairs() : undefined;
    await this.#drainTo(replication, barrier ?? replication.committed, limitMs, signal);
    if (barrier === undefined) return;
    const writesBefore = replication.writes;
    const observed = new AbortController();
    const refutation = replication.findRefutation?.(observed.signal);
    await pause(OBSERVE_MS, signal).finally(() => observed.abort());
    this.record({ refutation: await refutation });
    const target = await this.query(replication, signal);
    const hasSentAll = await this.#drainTo(
      replication,
      target ?? replication.committed,
      limitMs,
      signal,
    );
    // A source that died after responding may not have sent all entries up to that index.
    const isSourceAnswering = target !== undefined && hasSentAll;
    const lateWrites = replication.writes - writesBefore;
    const lateKeys = lateWrites === 0 ? [] : replication.writtenKeys(lateWrites);
    this.sample(replication, { isSourceAnswering, lateWrites, lateKeys });
  }

  /**
   * Queries the source again if its last response is stale. Waiting for the destination can take
   * hours.
   */
  async recheckSource(replication: PromotionPipeline, signal: AbortSignal): Promise<void> {
    const { atMs, index } = this.#lastQuery;
    if (performance.now() - atMs < MAX_RESPONSE_AGE_MS) return;
    const barrier = await this.query(replication, signal);
    if (barrier === undefined) return;
    // Committed entries may still be in flight.
    const untilMs = performance.now() + MISSING_MS;
    while (replication.committed < barrier && performance.now() < untilMs) {
      await pause(POLL_MS, signal);
    }
    // If the entries can no longer be counted, so many were committed that a snapshot replaced
    // them. Assume that one was a client write.
    const lateWrites = (await replication.writesAfter(index).catch(() => undefined)) ?? 1;
    this.sample(replication, { lateWrites, lateKeys: [] });
  }

  /**
   * Waits until the destination has everything up to `target`, or everything received from a source
   * that has stopped sending. Keeps the facts up to date while it waits. Returns false if the
   * source went silent before it had sent everything.
   */
  async #drainTo(
    replication: PromotionPipeline,
    target: number,
    limitMs: number,
    signal: AbortSignal,
  ): Promise<boolean> {
    // A dry run in a standalone process has not started the writer.
    if (replication.destination.writer.checkpoint === undefined) return true;
    const untilMs = performance.now() + limitMs;
    // After a crash, the destination may be ahead of the local state, which then never reaches the
    // target.
    const destinationIndex = (): number => sampleCopy(replication).confirmed;
    const hasArrived = (): boolean => destinationIndex() >= target && replication.isReady;
    const isSourceGone = (): boolean =>
      replication.isDrained && (replication.silentMs ?? SOURCE_TIMEOUT_MS) >= SOURCE_TIMEOUT_MS;
    const arrivals = new ArrivalMonitor(replication, performance.now());
    const isMissing = (): boolean => arrivals.hasStalled(replication, target, performance.now());
    const isFutile = (): boolean =>
      isSourceGone() || isMissing() || replication.destination.writer.access?.isWaiting === true;
    const from = destinationIndex();
    using task = startTask('writing the backlog', 'entries', target - from);
    while (!hasArrived() && !isFutile() && performance.now() < untilMs) {
      task.report(destinationIndex() - from);
      this.sample(replication);
      await pause(POLL_MS, signal);
    }
    this.sample(replication);
    return hasArrived() || !isSourceGone();
  }

  /**
   * Reads the checkpoint. The writer's copy cannot be used, since a dry run may not have started
   * the writer. Throws DEST_CHECKPOINT_LOST or DEST_NOT_EMPTY if the destination is not a copy of
   * this source.
   *
   * @param rehearsal takes the place of the key, which a test may have destroyed
   */
  async readCheckpoint(
    replication: PromotionPipeline,
    signal: AbortSignal,
    rehearsal?: Checkpoint,
  ): Promise<void> {
    const { client, filter } = replication.destination;
    const { clusterId, retry } = this.#options;
    const read = () => readStandby(client, filter, clusterId);
    const checkpoint = rehearsal ?? (await retry('read the checkpoint', read, signal));
    const mismatch = refuseOtherId(client.clusterId ?? 0n, this.#options.request.standbyId);
    if (mismatch !== undefined) throw mismatch;
    this.record({
      ...assessCopy(checkpoint, this.#facts),
      ...assessUndo(checkpoint, replication.committed),
      ...assessSource(replication, this.#context.config.checkpointPrefix, checkpoint),
      doubt: replication.destination.writer.doubt ?? checkpoint.doubt,
      isInRehearsal: checkpoint.stage.kind === 'rehearsing',
      revision: Math.max(this.#facts.revision, checkpoint.revision),
    });
  }

  /**
   * A failover is never refused for an alarm: its writes are retried until the alarm is disarmed.
   * Only a dry run fails if the destination is down.
   */
  async isBlockedByAlarm(client: EtcdClient, signal: AbortSignal): Promise<boolean> {
    const { request, retry } = this.#options;
    if (request.acceptLoss && !request.dryRun) return false;
    const read = () => findAlarm(client, this.#context.config.checkpointPrefix);
    const alarm = await (request.dryRun
      ? read()
      : retry("read the standby's alarms", read, signal));
    if (alarm !== undefined) this.record({ alarm });
    return alarm !== undefined;
  }

  /**
   * Checks whether the destination user may compact. Later steps need that, so it must be known
   * before the promotion record is written.
   */
  async readPermissions(client: EtcdClient, signal: AbortSignal): Promise<void> {
    const query = (): Promise<boolean> => client.mayCompact();
    this.record({
      mayCompact: await this.#options.retry('check the permission to compact', query, signal),
    });
  }

  /** True if the standby has data that the local state lacks. */
  isAheadOfState({ storage }: PromotionPipeline): boolean {
    return storage.state.confirmed.index < this.#facts.confirmed;
  }

  /** A failure must not fail the promotion, so it never rejects. */
  async readLeasedKeys(replication: PromotionPipeline): Promise<void> {
    const { destination, storage } = replication;
    const { client, filter } = destination;
    await this.readLocks(async () => {
      const state = storage.state.confirmedReader;
      if (!this.isAheadOfState(replication)) return await findLockKeys(state, filter);
      const leases = await visibleLeaseIds(client, () => [...state.leases()].map(([id]) => id));
      return await readLockKeys(client, [...leases], filter);
    });
    if (this.#facts.hasRevisions !== false) return;
    try {
      const ephemeralKeys = await findEphemeralKeys(storage.state.confirmedReader, destination);
      this.record({ ephemeralKeys });
    } catch (error) {
      this.#context.logger.warn({ reason: errorText(error) }, 'could not search the leased keys');
    }
  }

  /** Never rejects. ZooKeeper's clients have no locks that etcd orders. */
  async readLocks(search: () => Promise<LockKeys | undefined>): Promise<void> {
    if (this.#facts.hasRevisions === false) return;
    try {
      this.record({ lockKeys: await search(), areLocksUnknown: false });
    } catch (error) {
      this.record({ areLocksUnknown: true });
      const text = 'could not search for locks, so assuming that one has waiters';
      this.#context.logger.warn({ reason: errorText(error) }, text);
    }
  }

  async readRevision(client: EtcdClient, signal: AbortSignal): Promise<void> {
    const { config } = this.#context;
    const { retry } = this.#options;
    const prefix = utf8ToByteString(config.checkpointPrefix);
    const query = (): ReturnType<typeof readHeader> => readHeader(client, prefix);
    const { revision } = await retry("read the standby's revision", query, signal);
    this.record({ destinationRevision: revision });
  }
}

/**
 * Entries that have not arrived within this time are not expected to arrive without intervention.
 */
const MISSING_MS = 10_000;

type ArrivalState = Pick<PromotionPipeline, 'committed' | 'isSnapshotComing' | 'isDrained'>;

/** Detects that entries which the source has committed have stopped arriving. */
export class ArrivalMonitor {
  #committed: number;
  #sinceMs: number;

  constructor({ committed }: ArrivalState, nowMs: number) {
    this.#committed = committed;
    this.#sinceMs = nowMs;
  }

  /** @param target an index that the source has committed */
  hasStalled(replication: ArrivalState, target: number, nowMs: number): boolean {
    const { committed, isSnapshotComing, isDrained } = replication;
    // While the destination is behind, the local log may be full. More entries arrive once it
    // drains.
    if (committed > this.#committed || committed >= target || isSnapshotComing || !isDrained) {
      this.#committed = committed;
      this.#sinceMs = nowMs;
    }
    return nowMs - this.#sinceMs >= MISSING_MS;
  }
}
