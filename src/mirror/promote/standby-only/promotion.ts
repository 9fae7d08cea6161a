import {
  errorText,
  SyncerError,
  toOperationError,
  toSyncerError,
} from '../../../base/errors/errors.ts';
import { type ByteString, utf8ToByteString } from '../../../base/model/bytes.ts';
import type { PromotionStep } from '../../../base/model/promotion-step.ts';
import { pause } from '../../../base/util/pause.ts';
import { required } from '../../../base/util/required.ts';
import { promotionOf } from '../../../checkpoint/opening.ts';
import { destinationCluster } from '../../../clusters/cluster.ts';
import { freeQuota, WOULD_FREE_QUOTA } from '../../../clusters/free-quota.ts';
import { remainingGrace } from '../../../clusters/inherited-leases/grace.ts';
import { LeaseWatch } from '../../../clusters/inherited-leases/lease-watch.ts';
import type { NotServing } from '../../../clusters/serving.ts';
import type { Context } from '../../../config/context.ts';
import type { EtcdClient } from '../../../etcd/client/etcd-client.ts';
import type { Promotion } from '../../../server/promotion/queue.ts';
import {
  type PromotionRequest,
  type PromotionStatus,
  withNotServing,
} from '../../../server/promotion/types.ts';
import { refuseForKubernetes } from '../../guards/refuse-kubernetes.ts';
import { hasRevisions } from '../../guards/revisions.ts';
import { newWriterName } from '../../guards/roll-call.ts';
import { leaderKey } from '../../ha/leader-key.ts';
import { RehearsalMarker } from '../../rehearsal/marker.ts';
import { StandbyKeys } from '../../rehearsal/standby-keys.ts';
import { LeaseScope } from '../../writer/leases/lease-scope.ts';
import { deletePages, type Ttls } from '../../writer/leases/ttl-pages.ts';
import { announcePrimary, predictClosed } from '../announce-primary.ts';
import { checkDestinationCompaction } from '../compaction-check.ts';
import { warnIfCompacted } from '../kept-history.ts';
import type { PromotionRevisions } from '../promotion-revisions.ts';
import { raiseIndex } from '../raise-index.ts';
import { PromotionReadiness } from '../readiness.ts';
import { highestRevision, revisionTarget, shouldRaiseRevision } from '../revisions.ts';
import { checkEndpoints } from '../serving-endpoints.ts';
import { findAlarm } from '../standby-facts.ts';
import { StepMeter } from '../step-meter.ts';
import { outcomeForClients } from '../verdict.ts';
import { findInstance } from './find-instance.ts';
import { LeftoverSearch } from './leftovers.ts';
import { type PromotionLock, tryLock } from './lock.ts';
import { findRecord, readRecord, replaceRecord, type StoredRecord } from './record.ts';
import { retryStep } from './retry-step.ts';
import { findSignOfLife } from './signs-of-life.ts';
import { StandbyData } from './standby-data.ts';
import { inspectLeases } from './standby-leases.ts';
import { evaluateStandby } from './verdict.ts';

/*
 * `promote --standby-only` in mirror mode, which knows only what the destination holds.
 *
 * It verifies that no instance is running, and replaces the checkpoint with a promotion record.
 * That is the point of no return: the next transaction of any instance fails. It then takes a lock,
 * renews the leases, raises the revision, restores the leases' TTLs, and opens the destination. Those
 * steps are idempotent, so a later command simply repeats them.
 */

const LOCK_POLL_MS = 200;

export interface StandbyOnlyOptions {
  /** The source. It may be omitted if the destination has only one. */
  readonly clusterId?: bigint;
  readonly acceptIncomplete?: boolean;
}

export class StandbyOnlyPromotion {
  readonly #context: Context;
  readonly #request: PromotionRequest;
  readonly #options: StandbyOnlyOptions;
  readonly #prefix: ByteString;
  readonly #readiness: PromotionReadiness;
  readonly #cancelled = new AbortController();
  readonly #startedMs = performance.now();
  #step: PromotionStep = 'checking';
  #meter = new StepMeter();
  /** The checkpoint key as last read. */
  #stored: StoredRecord | undefined;
  #found = { knowsKeys: true, leases: 0 };
  /** True while it is unknown whether the promotion record has been written. */
  #isRecording = false;
  #wasOpen = false;
  #sourceTtls: Ttls = new Map();
  #watch: LeaseWatch | undefined;
  #seconds: number | undefined;
  #sideWarnings: readonly string[] = [];
  #recordWarnings: PromotionStatus['warnings'] = [];
  #notServing: readonly NotServing[] = [];
  #error: SyncerError | undefined;

  constructor(context: Context, request: PromotionRequest, options: StandbyOnlyOptions) {
    this.#context = context;
    this.#request = request;
    this.#options = options;
    this.#prefix = utf8ToByteString(context.config.checkpointPrefix);
    const { clusterId = 0n } = options;
    this.#readiness = new PromotionReadiness(context, { request, clusterId, retry: this.#retry });
  }

  get mirror(): Promotion['mirror'] {
    return outcomeForClients(this.#readiness.facts, this.#request);
  }

  get status(): PromotionStatus | undefined {
    if (this.#stored === undefined) return undefined;
    const { clusterId, checkpoint, stage } = this.#stored;
    const { opening, learnerId, index = 0 } = checkpoint ?? {};
    const { facts } = this.#readiness;
    const error = this.#error;
    const verdict = evaluateStandby(
      { ...this.#found, ...this.#options, checkpoint, stage },
      facts,
      { ...this.#request, skipCompaction: this.#readiness.keepsHistory },
    );
    const refusal = error &&
      !opening && {
        ready: false,
        hindrances: [{ code: error.code, text: error.message }],
        warnings: [],
      };
    const status: PromotionStatus = {
      step: this.#step,
      progress: this.#meter.progress,
      dry_run: this.#request.dryRun,
      cluster_id: clusterId.toString(16),
      destination: this.#context.config.destEndpoints.join(),
      ...verdict,
      warnings: [
        ...verdict.warnings,
        ...this.#sideWarnings.map(text => ({ text })),
        ...this.#recordWarnings,
      ],
      ...refusal,
      ...(this.#wasOpen && { warnings: this.#recordWarnings }),
      source_answers: false,
      received: index,
      committed: index,
      confirmed: index,
      unapplied: 0,
      revision: facts.revision,
      highest_revision: highestRevision(facts),
      destination_revision: facts.destinationRevision,
      promoted_at: opening && new Date(opening.atMs).toISOString(),
      ...(this.#isAnnounced && { complete: opening?.isComplete, promoted_before: this.#wasOpen }),
      seat:
        learnerId === undefined || this.#wasOpen || refusal
          ? undefined
          : `${learnerId.toString(16)} stays a member of the old primary until a failback, which needs the options of both clusters (docs/4-recover/failback.md)`,
      seconds: this.#seconds,
      ...this.#watch?.report,
      error: error && { code: error.code, message: error.message },
    };
    return withNotServing(status, this.#notServing);
  }

  /** Returns false if the promotion record may already exist. */
  cancel(): boolean {
    if (this.#isRecording || this.#isRecorded) return false;
    const text = 'cancelled before the promotion record was written';
    this.#cancelled.abort(new SyncerError('PROMOTE_CALLED_OFF', text));
    return true;
  }

  /** Rejects if the source cannot be identified. Later failures are reported in `status`. */
  async run(stopped: AbortSignal): Promise<void> {
    using client = await destinationCluster(this.#context).connect({ expectsCheckpoint: true });
    const stored = await findRecord(client, this.#prefix, this.#options.clusterId);
    this.#observe(stored);
    this.#wasOpen = this.#isOpen;
    try {
      if (!this.#wasOpen) {
        if (!this.#isRecorded)
          await refuseForKubernetes(this.#context, client, this.#request, true);
        const search = new LeftoverSearch(client, stored, this.#prefix);
        const leftovers = await search.run(this.#request, stopped);
        const checking = checkDestinationCompaction(this.#context, undefined, stopped);
        const signal = AbortSignal.any([stopped, this.#cancelled.signal]);
        const leases = await this.#promote(client, signal);
        const warn = async (): Promise<void> => {
          const found = [
            ...(await this.#inspect(client, leases, signal)),
            ...leftovers,
            ...(await checking),
            ...(await this.#checkHistory(client, signal)),
          ];
          this.#sideWarnings = [...this.#sideWarnings, ...found];
        };
        await Promise.all([warn(), this.#settle(client, signal, leases)]);
      } else if (!this.#request.dryRun) {
        await this.#announce(client, stopped);
        await this.#settle(client, stopped);
      }
      this.#enter('done');
    } catch (thrown) {
      const error = toOperationError(thrown);
      const text = `the promotion record may or may not have been written (${error.message})`;
      this.#error = this.#isRecording ? new SyncerError('INTERRUPTED', text) : error;
      if (!this.#isRecorded) this.#enter('refused');
    }
  }

  /** Returns the pair's leases. */
  async #promote(client: EtcdClient, signal: AbortSignal): Promise<readonly bigint[]> {
    if (!(await this.#makeRoom(client, signal))) return [];
    if (!this.#hasEndedReplication) await this.#requireNoInstance(client, signal);
    using data = this.#data(client, signal);
    this.#enter('measuring');
    const leases = await data.listLeases();
    this.#found = { knowsKeys: data.knowsKeys, leases: leases.length };
    this.#sourceTtls = await data.readSourceTtls();
    await this.#assess(client, data, signal);
    if (this.#request.dryRun) {
      await this.#raiseIndex(client, signal);
      const { facts } = this.#readiness;
      const planned = { client, facts, request: this.#request, isStandbyOnly: true };
      this.#recordWarnings = await predictClosed(this.#context, planned);
      return leases;
    }
    this.#requireReady();
    this.#enter('ending replication');
    if (!this.#hasEndedReplication) await this.#endReplication(client, signal);
    const key = leaderKey(this.#prefix, this.#record.clusterId);
    const keys = new StandbyKeys(
      client,
      this.#context.config.checkpointPrefix,
      this.#record.clusterId,
    );
    while (!this.#isOpen) {
      await using lock = await this.#retry(
        'lock the promotion',
        () => keys.clearMalformedLeader().then(() => tryLock(this.#context, client, key)),
        signal,
      );
      if (lock === undefined) await pause(LOCK_POLL_MS, signal);
      await this.#reread(client, signal);
      if (lock === undefined || this.#isOpen) continue;
      await this.#openToClients(lock, AbortSignal.any([signal, lock.lost])).catch(error => {
        if (toSyncerError(error).code !== 'DEST_FENCED') throw error;
        this.#context.logger.warn('another command has taken over the promotion: waiting for it');
      });
    }
    await this.#announce(client, signal);
    this.#seconds = Math.round(performance.now() - this.#startedMs) / 1_000;
    return leases;
  }

  /** Removes the keys that only the promotion needed, and gives the leases their grace, or what a repeated command finds left of it. */
  async #settle(client: EtcdClient, signal: AbortSignal, known?: readonly bigint[]): Promise<void> {
    const { checkpoint, key } = this.#record;
    const opening = promotionOf(checkpoint);
    if (this.#request.dryRun || opening?.openMs === undefined) return;
    using data = this.#data(client, signal);
    await data.restorer.clear();
    await this.#retry("delete the primary's TTLs", () => deletePages(client, key), signal);
    const grace = remainingGrace(opening, opening.openMs);
    // An instance that is settling the leases would mistake these keepalives for their owners'.
    if (grace.leaseGrace === 0 || !opening.areLeasesSettled) return;
    this.#enter('settling leases');
    const ttlOf = (id: bigint): number => this.#sourceTtls.get(id) ?? 0;
    const leases = (known ?? (await data.listLeases())).toSorted((a, b) => ttlOf(a) - ttlOf(b));
    this.#watch = new LeaseWatch(client, this.#context.logger, signal);
    await this.#watch.run(leases, grace);
  }

  async #checkHistory(client: EtcdClient, signal: AbortSignal): Promise<string[]> {
    const { keepsHistory, facts } = this.#readiness;
    if (!(keepsHistory && facts.hasRevisions)) return [];
    const check = () => warnIfCompacted(this.#context, client, facts.revision + 1);
    return await this.#retry("check the standby's history", check, signal);
  }

  #requireReady(): void {
    const [blocker] = this.status?.hindrances ?? [];
    if (blocker !== undefined) throw new SyncerError(blocker.code ?? 'INTERNAL', blocker.text);
  }

  /**
   * Even the roll call writes. Making room destroys data, so every check that needs no write comes
   * first. Returns false if a dry run has to end here.
   */
  async #makeRoom(client: EtcdClient, signal: AbortSignal): Promise<boolean> {
    const { rehearsal, stage } = this.#record;
    if (rehearsal === undefined && stage !== 'unclaimed') return true;
    const alarm = await findAlarm(client, this.#context.config.checkpointPrefix);
    if (alarm?.code !== 'DEST_NOSPACE') return true;
    const find = () => findSignOfLife(this.#context, client, this.#record, signal);
    const instance = await this.#retry('look for a running etcd-syncer', find, signal);
    await this.#reread(client, signal);
    if (this.#hasEndedReplication) return true;
    if (instance !== undefined) throw served(`${instance} serves this standby`);
    await this.#readiness.readPermissions(client, signal);
    this.#sideWarnings = [WOULD_FREE_QUOTA];
    if (this.#request.dryRun) return false;
    this.#requireReady();
    using data = this.#data(client, signal);
    const text = await freeQuota([client], data.testKeys);
    // The promotion may still be refused, and then reports no warnings.
    this.#context.logger.warn(text);
    this.#sideWarnings = [text];
    return true;
  }

  async #announce(client: EtcdClient, signal: AbortSignal): Promise<void> {
    await this.#readiness.readRevision(client, signal);
    const checkpoint = required(this.#record.checkpoint, 'the checkpoint');
    const { facts } = this.#readiness;
    const [request, wasOpen] = [this.#request, this.#wasOpen];
    const opened = { client, checkpoint, facts, request, wasOpen, isStandbyOnly: true };
    this.#recordWarnings = await announcePrimary(this.#context, opened, signal);
  }

  /** The result is only a warning, so this must neither delay clients nor fail the promotion. */
  async #inspect(
    client: EtcdClient,
    leases: readonly bigint[],
    signal: AbortSignal,
  ): Promise<string[]> {
    const willRestore = this.#request.dryRun && this.#request.leaseLimit > 0;
    const mayStayRaised = (id: bigint, granted: number): boolean =>
      willRestore ? !this.#sourceTtls.has(id) : granted > (this.#sourceTtls.get(id) ?? 0);
    using data = this.#data(client, signal);
    try {
      const found = await inspectLeases(leases, {
        client,
        filter: data.filter,
        mayStayRaised,
        signal,
      });
      const ephemeralKeys = this.#readiness.facts.hasRevisions ? undefined : found.leased;
      this.#readiness.record({ lockKeys: found.lockKeys, ephemeralKeys });
      return found.warnings;
    } catch (error) {
      return [
        `could not search for lock keys, or for leases with a raised TTL: ${errorText(error)}`,
      ];
    }
  }

  async #requireNoInstance(client: EtcdClient, signal: AbortSignal): Promise<void> {
    const search = { client, prefix: this.#prefix, logger: this.#context.logger, signal };
    const find = (): Promise<string | undefined> => findInstance(this.#record, search);
    const name = await this.#retry('look for a running etcd-syncer', find, signal);
    if (name !== undefined)
      throw served(`the instance ${JSON.stringify(name)} serves this standby`);
    await this.#reread(client, signal);
  }

  async #assess(client: EtcdClient, data: StandbyData, signal: AbortSignal): Promise<void> {
    const readiness = this.#readiness;
    const { bumpMargin, bumpLimit } = this.#request;
    await readiness.readRevision(client, signal);
    await readiness.readPermissions(client, signal);
    const mayRaise = bumpMargin !== undefined || (bumpLimit > 0 && readiness.facts.hasRevisions);
    if (this.#isRecorded || !mayRaise) return;
    const revisions = await this.#revisions(data);
    const work = await revisions.estimate(
      revisionTarget(readiness.facts, this.#request),
      bumpLimit,
    );
    readiness.record({ work: data.knowsKeys ? work : { ...work, keys: 0 } });
  }

  async #endReplication(client: EtcdClient, signal: AbortSignal): Promise<void> {
    const { facts } = this.#readiness;
    const { clusterId, checkpoint } = this.#record;
    const isRaised = shouldRaiseRevision(facts, this.#request);
    // An interrupted ordinary promotion knew more about the source, so its decisions stand.
    const opening = promotionOf(checkpoint) ?? {
      kind: 'promoted' as const,
      atMs: Date.now(),
      isComplete: false,
      highestRevision: highestRevision(facts),
      bumpTo: isRaised ? revisionTarget(facts, this.#request) : undefined,
      keepsHistory: this.#request.skipCompaction || undefined,
      openMs: undefined,
      leaseGrace: this.#request.leaseGrace,
      leaseGracePrefixes: this.#request.leaseGracePrefixes,
      areLeasesSettled: false,
    };
    const position = checkpoint ?? { clusterId, index: 0, term: 0, revision: 0, partsDone: 0 };
    const next = { ...position, writer: newWriterName(), opening };
    signal.throwIfAborted();
    this.#isRecording = true;
    await this.#retry(
      'write the promotion record',
      () => replaceRecord(client, this.#record, next),
      signal,
    );
    await this.#reread(client, signal);
  }

  async #openToClients({ client, leaseId }: PromotionLock, signal: AbortSignal): Promise<void> {
    const checkpoint = required(this.#record.checkpoint, 'the checkpoint');
    const opening = required(promotionOf(checkpoint), 'the promotion record');
    using data = this.#data(client, signal);
    const marker = new RehearsalMarker(client, this.#record.key);
    await this.#retry("remove a rehearsal's marker", () => marker.remove(), signal);
    await data.restorer.recover();
    const leases = (await data.listLeases()).filter(id => id !== leaseId);
    await data.renewLeases(leases);
    if (opening.bumpTo !== undefined) {
      this.#enter('raising the revision');
      const revisions = await this.#revisions(data);
      await revisions.raise(opening.bumpTo);
      this.#enter('writing keys once more');
      if (data.knowsKeys) await revisions.rewriteKeys(opening.bumpTo);
    }
    await this.#raiseIndex(client, signal);
    this.#notServing = await checkEndpoints(this.#context, client, signal);
    this.#enter('giving leases their own lifetimes');
    const restored = await data.restoreTtls(
      this.#sourceTtls,
      this.#request.leaseLimit,
      this.#onProgress,
    );
    // etcd raises a TTL that is below its minimum.
    this.#sourceTtls = new Map([...this.#sourceTtls, ...restored]);
    this.#enter('ending our keepalives');
    await data.renewLeases(leases);
    const { selection: keys } = new LeaseScope(data.filter, checkpoint);
    await this.#readiness.readRevision(client, signal);
    const openRevision = this.#readiness.facts.destinationRevision;
    // With the leases marked as settled, an instance that returns has nothing left to do.
    const open = {
      ...checkpoint,
      opening: { ...opening, keys, openMs: Date.now(), openRevision, areLeasesSettled: true },
    };
    await this.#retry(
      'open the standby to clients',
      () => replaceRecord(client, this.#record, open),
      signal,
    );
    await this.#reread(client, signal);
  }

  async #raiseIndex(client: EtcdClient, signal: AbortSignal): Promise<void> {
    const { clusterId: sourceId, checkpoint } = this.#record;
    const onProgress = (done: number, total: number): void => {
      if (done === 0) this.#enter('raising the raft index');
      this.#meter.report(done, total);
    };
    const { facts } = this.#readiness;
    const isRaft = (checkpoint?.source ?? 'raft') === 'raft';
    const promotion = {
      client,
      sourceId,
      isRaft,
      facts,
      request: this.#request,
      onProgress,
      signal,
    };
    this.#readiness.record({ tokens: await raiseIndex(this.#context, promotion) });
  }

  /** Throws PROMOTE_STANDBY_SERVED if anything but a promotion has changed the checkpoint. */
  async #reread(client: EtcdClient, signal: AbortSignal): Promise<void> {
    const { clusterId, version } = this.#record;
    const read = (): Promise<StoredRecord> => readRecord(client, this.#prefix, clusterId);
    const current = await this.#retry('read the checkpoint', read, signal);
    // A deleted checkpoint has been read from an earlier revision.
    if (current.checkpoint || current.version !== version) this.#observe(current);
    this.#isRecording = false;
    if (this.#record.version !== version && !this.#hasEndedReplication)
      throw served('an instance is writing to this standby');
  }

  #observe(record: StoredRecord): void {
    const { source = 'raft', index = 0, revision = 0, diverged, opening } = record.checkpoint ?? {};
    this.#stored = record;
    if (opening !== undefined) this.#readiness.keepsHistory = opening.keepsHistory === true;
    this.#readiness.record({
      hasRevisions: hasRevisions(source),
      received: index,
      committed: index,
      confirmed: index,
      revision,
      diverged,
      endedAt: opening && index,
      recordedHighestRevision: opening?.highestRevision,
      isRaised: opening?.bumpTo !== undefined,
    });
  }

  get #record(): StoredRecord {
    return required(this.#stored, 'the checkpoint key');
  }

  get #isRecorded(): boolean {
    return this.#stored?.checkpoint?.opening !== undefined;
  }

  /** False for an unfinished ordinary promotion, which an instance may still be carrying out. */
  get #hasEndedReplication(): boolean {
    return this.#record.isWrapped || this.#isOpen;
  }

  /** Clients are not invited until it is known whether the primary record is closed. */
  get #isAnnounced(): boolean {
    return this.#isOpen && (this.#wasOpen || this.#seconds !== undefined);
  }

  get #isOpen(): boolean {
    return this.#record.checkpoint?.opening?.openMs !== undefined;
  }

  #data(client: EtcdClient, signal: AbortSignal): StandbyData {
    return new StandbyData(this.#context, {
      client,
      record: this.#record,
      retry: (what, attempt) => this.#retry(what, attempt, signal),
      signal,
    });
  }

  #revisions(data: StandbyData): Promise<PromotionRevisions> {
    const { facts, keepsHistory } = this.#readiness;
    return data.revisions(facts.mayCompact === true, keepsHistory, this.#onProgress);
  }

  readonly #onProgress = (done: number, total: number): void => {
    this.#meter.report(done, total);
  };

  #enter(step: PromotionStep): void {
    this.#step = step;
    this.#meter = new StepMeter();
  }

  /** A promotion waits for a destination that is down or full. A dry run reports that instead. */
  readonly #retry = <T>(
    what: string,
    attempt: () => Promise<T>,
    signal: AbortSignal,
  ): Promise<T> => {
    if (this.#request.dryRun) return attempt();
    return retryStep(this.#context, what, attempt, signal);
  };
}

function served(reason: string): SyncerError {
  const text = `${reason}: promote through it, without --standby-only, or stop it first`;
  return new SyncerError('PROMOTE_STANDBY_SERVED', text);
}
