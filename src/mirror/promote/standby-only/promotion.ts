import { freeQuota, WOULD_FREE_QUOTA } from '../../../client-apps/free-quota.ts';
import { remainingGrace } from '../../../client-apps/inherited-leases/grace.ts';
import { LeaseWatch } from '../../../client-apps/inherited-leases/lease-watch.ts';
import {
  errorText,
  SyncerError,
  toOperationError,
  toSyncerError,
} from '../../../base/errors/errors.ts';
import { type ByteString, utf8ToByteString } from '../../../base/model/bytes.ts';
import { pause } from '../../../base/util/pause.ts';
import { undoOnError } from '../../../base/util/undo-on-error.ts';
import { required } from '../../../base/util/required.ts';
import { RehearsalMarker } from '../../../checkpoint/rehearsal-marker.ts';
import { isOpened, promotionOf, promotionRecordOf, seedingOf } from '../../../checkpoint/stage.ts';
import type { Checkpoint, OpenedCheckpoint, Policy, Promoted } from '../../../checkpoint/types.ts';
import { destinationCluster } from '../../../clusters/cluster.ts';
import { requestPermit } from '../../../clusters/overwrite/gate.ts';
import type { Context } from '../../../config/context.ts';
import { requireEndpoints } from '../../../config/required.ts';
import type { StandbyOnlyOptions } from '../../../modes/definition.ts';
import { issueOf } from '../../../promotion/issues.ts';
import type { Promotion } from '../../../server/operations/promotion-queue.ts';
import {
  PromotionRun,
  type PromotionSteps,
  type Step,
} from '../../../server/operations/promotion-run.ts';
import {
  type PromotionRequest,
  type PromotionStatus,
  seenRevisionAt,
} from '../../../promotion/types.ts';
import type { EtcdClient } from '../../../etcd/client/etcd-client.ts';
import { LastCheckpoint } from '../../guards/last-checkpoint.ts';
import { refuseForKubernetes } from '../../guards/refuse-kubernetes.ts';
import { hasRevisions } from '../../guards/revisions.ts';
import { newWriterName } from '../../guards/roll-call.ts';
import { leaderKey } from '../../ha/leader-key.ts';
import { StandbyKeys } from '../../rehearsal/standby-keys.ts';
import { LeaseScope, mayHaveTenants } from '../../writer/leases/lease-scope.ts';
import { deletePages, type Ttls } from '../../writer/leases/ttl-pages.ts';
import { policyUnder } from '../../writer/seeding/on-nonempty.ts';
import { announcePrimary, predictClosed } from '../announce-primary.ts';
import { checkDestinationCompaction } from '../compaction-check.ts';
import { warnIfCompacted } from '../kept-history.ts';
import { readLockKeys } from '../lock-keys.ts';
import { newRecord, optionsIn } from '../promotion-record-store.ts';
import type { PromotionRevisions } from '../promotion-revisions.ts';
import { raiseIndex } from '../raise-index.ts';
import { PromotionReadiness } from '../readiness.ts';
import { highestRevision, revisionTarget } from '../revisions.ts';
import { findDifferingEndpoints } from '../differing-endpoints.ts';
import { checkEndpoints } from '../serving-endpoints.ts';
import { findAlarm } from '../standby-facts.ts';
import { outcomeForClients } from '../verdict.ts';
import { warnOfLogins } from './auth-check.ts';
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

export class StandbyOnlyPromotion {
  readonly #context: Context;
  readonly #request: PromotionRequest;
  readonly #options: StandbyOnlyOptions;
  readonly #prefix: ByteString;
  readonly #readiness: PromotionReadiness;
  readonly #run: PromotionRun;
  /** The checkpoint key as last read. */
  #stored: StoredRecord | undefined;
  #knowsKeys = true;
  /** The pair's leases, as they were listed before replication ended. */
  #leases: readonly bigint[] = [];
  /** The checkpoint that is to end replication; undefined if another command has ended it. */
  #draft: OpenedCheckpoint | undefined;
  #leftovers: readonly string[] = [];
  #compactionWarnings: Promise<readonly string[]> | undefined;
  /** The time in the promotion record that this process has written, if it has. */
  #ownRecordMs: number | undefined;
  #wasOpen = false;
  #sourceTtls: Ttls = new Map();
  #watch: LeaseWatch | undefined;
  #sideWarnings: readonly string[] = [];
  #recordWarnings: PromotionStatus['warnings'] = [];

  /** Throws CONFIG_INVALID. */
  constructor(context: Context, request: PromotionRequest, options: StandbyOnlyOptions) {
    requireEndpoints('dest', context.config);
    if (request.keepWatches)
      throw new SyncerError('CONFIG_INVALID', '--keep-watches applies only to --mode=replica');
    this.#context = context;
    this.#request = request;
    this.#options = options;
    this.#run = new PromotionRun(request, { firstStep: 'checking' });
    this.#prefix = utf8ToByteString(context.config.checkpointPrefix);
    const { clusterId = 0n } = options;
    this.#readiness = new PromotionReadiness(context, { request, clusterId, retry: this.#retry });
  }

  get mirror(): Promotion['mirror'] {
    return outcomeForClients(this.#readiness.facts, this.#request);
  }

  get effective(): PromotionRequest {
    return this.#run.effective;
  }

  get status(): PromotionStatus | undefined {
    if (this.#stored === undefined) return undefined;
    const { clusterId, checkpoint, stage } = this.#stored;
    const { learnerId, index = 0 } = checkpoint ?? {};
    const promotionRecord = promotionRecordOf(checkpoint);
    const { facts } = this.#readiness;
    const { hindrances, warnings } = evaluateStandby(
      {
        knowsKeys: this.#knowsKeys,
        leases: this.#leases.length,
        ...this.#options,
        checkpoint,
        stage,
      },
      facts,
      { ...this.#request, skipCompaction: this.#readiness.keepsHistory },
    );
    const isWorking = !this.#wasOpen && this.#run.step !== 'refused';
    const found = isWorking ? [...warnings, ...this.#sideWarnings.map(issueOf)] : [];
    return this.#run.status({
      cluster_id: clusterId.toString(16),
      destination: this.#context.config.destEndpoints.join(),
      hindrances,
      warnings: [...found, ...this.#recordWarnings],
      received: index,
      committed: index,
      confirmed: index,
      revision: facts.revision,
      highest_revision: highestRevision(facts),
      destination_revision: facts.destinationRevision,
      promoted_at: promotionRecord && new Date(promotionRecord.atMs).toISOString(),
      ...(this.#isAnnounced && {
        complete: promotionRecord?.isComplete,
        promoted_before: this.#wasOpen,
      }),
      seat:
        learnerId !== undefined && isWorking
          ? `${learnerId.toString(16)} stays a member of the old primary until a failback, which needs the options of both clusters (docs/4-recover/failback.md)`
          : undefined,
      ...this.#watch?.report,
    });
  }

  cancel(): boolean {
    return this.#run.cancel();
  }

  /** Rejects if the source cannot be identified. Later failures are reported in `status`. */
  async run(stopped: AbortSignal): Promise<void> {
    using client = await this.#connect(stopped);
    this.#observe(await findRecord(client, this.#prefix, this.#options.clusterId));
    this.#wasOpen = this.#isOpen;
    try {
      await this.#run.take(this.#steps(client, stopped), stopped);
      this.#run.enter('done');
    } catch (thrown) {
      const error = toOperationError(thrown);
      // This error follows a read of the checkpoint, which has shown whether it has the record.
      this.#run.fail(error, error.code === 'PROMOTE_STANDBY_SERVED' ? this.#isRecorded : undefined);
    }
  }

  #steps(client: EtcdClient, stopped: AbortSignal): PromotionSteps {
    const { dryRun } = this.#request;
    const announce: Step = signal => this.#announce(client, signal);
    if (this.#wasOpen) return { resumed: [announce, signal => this.#settle(client, signal)] };
    const search: Step = () => this.#search(client, stopped);
    const warn: Step = signal => this.#findWarnings(client, signal);
    if (dryRun) return { reversible: [search, signal => this.#predict(client, signal), warn] };
    return {
      reversible: [
        search,
        signal => this.#makeRoom(client, signal),
        signal => this.#assess(client, signal),
        () => this.#draftRecord(),
      ],
      endReplication: signal => this.#writeRecord(client, signal),
      final: [
        signal => this.#openOrAwait(client, signal),
        announce,
        async signal => {
          this.#run.open();
          await Promise.all([warn(signal), this.#settle(client, signal, this.#leases)]);
        },
      ],
    };
  }

  /** A member that has lost a write has an old checkpoint, and a record based on that would reach no other member. */
  async #connect(signal: AbortSignal): Promise<EtcdClient> {
    const cluster = destinationCluster(this.#context);
    const connect = (): Promise<EtcdClient> => cluster.connect({ expectsCheckpoint: true });
    const avoidDiffering = async (
      client: EtcdClient,
      checkpoint?: Checkpoint,
    ): Promise<EtcdClient> => {
      this.#run.differing = await findDifferingEndpoints(this.#context, client, signal, checkpoint);
      if (this.#run.differing.length === 0) return client;
      client.close();
      cluster.avoid(this.#run.differing.flatMap(({ client_urls }) => client_urls));
      return await connect();
    };
    const client = await avoidDiffering(await connect());
    const { checkpoint } = await undoOnError(
      () => findRecord(client, this.#prefix, this.#options.clusterId),
      async () => client.close(),
    );
    return checkpoint?.differingMembers ? await avoidDiffering(client, checkpoint) : client;
  }

  /** Looks for data that rules the request out, or deserves a warning. Writes nothing. */
  async #search(client: EtcdClient, signal: AbortSignal): Promise<void> {
    if (!this.#isRecorded) await refuseForKubernetes(this.#context, client, this.#request, true);
    const search = new LeftoverSearch(client, this.#record, this.#prefix);
    this.#leftovers = await search.run(this.#request, signal);
    this.#compactionWarnings = checkDestinationCompaction(this.#context, undefined, signal);
  }

  async #predict(client: EtcdClient, signal: AbortSignal): Promise<void> {
    if (!(await this.#makeRoom(client, signal))) return;
    await this.#assess(client, signal);
    await this.#raiseIndex(client, signal);
    await this.#readLocks(client, signal, this.#leases);
    const { facts } = this.#readiness;
    const planned = { client, facts, request: this.#request, isStandbyOnly: true };
    this.#recordWarnings = await predictClosed(this.#context, planned);
  }

  async #findWarnings(client: EtcdClient, signal: AbortSignal): Promise<void> {
    const found = [
      ...(await this.#inspect(client, this.#leases, signal)),
      ...this.#leftovers,
      ...(await warnOfLogins(client, this.#context.config).then(
        found => found.map(({ text }) => text),
        describeUnchecked,
      )),
      ...((await this.#compactionWarnings) ?? []),
      ...(await this.#checkHistory(client, signal)),
    ];
    this.#sideWarnings = [...this.#sideWarnings, ...found];
  }

  /** Two commands may run at once. The one that has the lock opens the standby, and the other waits. */
  async #openOrAwait(client: EtcdClient, signal: AbortSignal): Promise<void> {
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
  }

  /** Removes the keys that only the promotion needed, and gives the leases their grace, or what a repeated command finds left of it. */
  async #settle(client: EtcdClient, signal: AbortSignal, known?: readonly bigint[]): Promise<void> {
    const { checkpoint, key } = this.#record;
    const promotionRecord = promotionOf(checkpoint);
    if (this.#request.dryRun || promotionRecord?.openMs === undefined) return;
    using data = this.#data(client, signal);
    await data.restorer.clear();
    await this.#retry("delete the primary's TTLs", () => deletePages(client, key), signal);
    const grace = remainingGrace(this.effective, promotionRecord.openMs);
    // An instance that is settling the leases would mistake these keepalives for their owners'.
    if (grace.leaseGrace === 0 || !promotionRecord.areLeasesSettled) return;
    this.#run.enter('settling leases');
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
    const recordedPromotion = this.#record.rehearsal && 'same';
    const clusterId = this.#record.standbyId;
    const { permit } = requestPermit({
      kind: 'undo',
      clusterId,
      undoes: 'rehearsal',
      recordedPromotion,
    });
    const text = await freeQuota([client], data.testKeys, permit, { rewritesKeys: true });
    // The promotion may still be refused, and then reports no warnings.
    this.#context.logger.warn(text);
    this.#sideWarnings = [text];
    return true;
  }

  async #announce(client: EtcdClient, signal: AbortSignal): Promise<void> {
    if (this.#request.dryRun) return;
    // Another command has opened the standby, and may have ended before it wrote the record.
    if (this.#readiness.facts.areLocksUnknown === undefined) await this.#readLocks(client, signal);
    await this.#readiness.readRevision(client, signal);
    const checkpoint = required(this.#record.checkpoint, 'the checkpoint');
    const [{ facts }, { differing }] = [this.#readiness, this.#run];
    const [request, wasOpen] = [this.#request, this.#wasOpen];
    const opened = { client, checkpoint, facts, request, wasOpen, differing, isStandbyOnly: true };
    this.#recordWarnings = await announcePrimary(this.#context, opened, signal);
  }

  async #readLocks(
    client: EtcdClient,
    signal: AbortSignal,
    known?: readonly bigint[],
  ): Promise<void> {
    using data = this.#data(client, signal);
    await this.#readiness.readLocks(async () => {
      const leases = known ?? (await data.listLeases());
      const search = () => readLockKeys(client, leases, data.filter);
      return await this.#retry('search for locks', search, signal);
    });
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
      this.#readiness.record({ ephemeralKeys });
      return found.warnings;
    } catch (error) {
      return [`could not search for leases with a raised TTL: ${errorText(error)}`];
    }
  }

  async #requireNoInstance(client: EtcdClient, signal: AbortSignal): Promise<void> {
    const search = { client, prefix: this.#prefix, signal };
    const find = (): Promise<string | undefined> => findInstance(this.#record, search);
    const name = await this.#retry('look for a running etcd-syncer', find, signal);
    if (name !== undefined)
      throw served(`the instance ${JSON.stringify(name)} serves this standby`);
    await this.#reread(client, signal);
  }

  async #assess(client: EtcdClient, signal: AbortSignal): Promise<void> {
    if (!this.#hasEndedReplication) await this.#requireNoInstance(client, signal);
    using data = this.#data(client, signal);
    this.#run.mayHaveTenants = mayHaveTenants(data.filter, this.#record.checkpoint);
    this.#run.enter('measuring');
    this.#leases = await data.listLeases();
    this.#knowsKeys = data.knowsKeys;
    this.#sourceTtls = await data.readSourceTtls();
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

  /** Throws the first blocker, if there is one. */
  async #draftRecord(): Promise<void> {
    this.#requireReady();
    this.#run.enter('ending replication');
    if (this.#hasEndedReplication) return;
    const { facts } = this.#readiness;
    const { clusterId, checkpoint } = this.#record;
    // An interrupted ordinary promotion knew more about the source, so its decisions stand.
    const promotionRecord = promotionOf(checkpoint) ?? {
      ...newRecord(facts, this.#request),
      interrupted: seedingOf(checkpoint),
    };
    const position = checkpoint ?? {
      clusterId,
      index: 0,
      term: 0,
      revision: 0,
      partsDone: 0,
      policy: await this.#lostPolicy(),
    };
    this.#draft = { ...position, writer: newWriterName(), stage: promotionRecord };
    this.#ownRecordMs = promotionOf(checkpoint) ? undefined : promotionRecord.atMs;
  }

  async #writeRecord(client: EtcdClient, signal: AbortSignal): Promise<void> {
    const next = this.#draft;
    if (next === undefined) return;
    await this.#retry(
      'write the promotion record',
      () => replaceRecord(client, this.#record, next),
      signal,
    );
    await this.#reread(client, signal);
  }

  /** An undo goes by this policy, so it must keep a merge that the options no longer mention. */
  async #lostPolicy(): Promise<Policy> {
    const remembered = await new LastCheckpoint(this.#context).read(this.#record.clusterId);
    return policyUnder(remembered, this.#context.config);
  }

  async #openToClients({ client, leaseId }: PromotionLock, signal: AbortSignal): Promise<void> {
    const checkpoint = required(this.#record.checkpoint, 'the checkpoint');
    const promotionRecord = required(promotionOf(checkpoint), 'the promotion record');
    using data = this.#data(client, signal);
    const marker = new RehearsalMarker(client, this.#record.key);
    await this.#retry("remove a rehearsal's marker", () => marker.remove(), signal);
    await data.restorer.recover();
    const leases = (await data.listLeases()).filter(id => id !== leaseId);
    await data.renewLeases(leases);
    await this.#readLocks(client, signal, leases);
    if (promotionRecord.bumpTo !== undefined) {
      this.#run.enter('raising the revision');
      const revisions = await this.#revisions(data);
      await revisions.raise(data.permit, promotionRecord.bumpTo);
      this.#run.enter('writing keys once more');
      if (data.knowsKeys) await revisions.rewriteKeys(data.permit, promotionRecord.bumpTo);
    }
    await this.#raiseIndex(client, signal);
    this.#run.notServing = await checkEndpoints(this.#context, client, signal);
    this.#run.enter('giving leases their own lifetimes');
    const restored = await data.restoreTtls(
      this.#sourceTtls,
      this.#request.leaseLimit,
      this.#run.onProgress,
    );
    // etcd raises a TTL that is below its minimum.
    this.#sourceTtls = new Map([...this.#sourceTtls, ...restored]);
    this.#run.enter('ending our keepalives');
    await data.renewLeases(leases);
    const { selection: keys } = new LeaseScope(data.filter, checkpoint);
    await this.#readiness.readRevision(client, signal);
    const openRevision = this.#readiness.facts.destinationRevision;
    // With the leases marked as settled, an instance that returns has nothing left to do.
    const { leaseGrace, leaseGracePrefixes } = this.effective;
    const progress = { keys, openMs: Date.now(), openRevision, areLeasesSettled: true };
    const open = {
      ...checkpoint,
      stage: { ...promotionRecord, leaseGrace, leaseGracePrefixes, ...progress },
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
      if (done === 0) this.#run.enter('raising the raft index');
      this.#run.onProgress(done, total);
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
    if (this.#record.version !== version && !this.#hasEndedReplication)
      throw served('an instance is writing to this standby');
  }

  #observe(record: StoredRecord): void {
    const { source = 'raft', index = 0, revision = 0, diverged } = record.checkpoint ?? {};
    const promotionRecord = promotionRecordOf(record.checkpoint);
    this.#stored = record;
    if (promotionRecord !== undefined)
      this.#readiness.keepsHistory = promotionRecord.keepsHistory === true;
    const promoted = promotionOf(record.checkpoint);
    if (promoted !== undefined && promoted.atMs !== this.#ownRecordMs) this.#continue(promoted);
    if (this.#isRecorded) this.#run.noteRecord();
    this.#readiness.record({
      hasRevisions: hasRevisions(source),
      received: index,
      committed: index,
      confirmed: index,
      revision,
      seenRevision: seenRevisionAt(record.clusterId, this.#request),
      diverged,
      endedAt: promotionRecord && index,
      recordedHighestRevision: promotionRecord?.highestRevision,
      isRaised: promotionRecord?.bumpTo !== undefined,
    });
  }

  /** Takes the options of another process's promotion, apart from those that can still apply. */
  #continue(promoted: Promoted): void {
    const { openMs, areLeasesSettled } = promoted;
    if (this.#run.isRecorded) return;
    const { leaseLimit } = this.#request;
    this.#run.resume({ ...optionsIn(promoted), ...(openMs === undefined && { leaseLimit }) });
    if (openMs === undefined || areLeasesSettled) this.#run.takeGrace(this.#request, openMs);
  }

  get #record(): StoredRecord {
    return required(this.#stored, 'the checkpoint key');
  }

  get #isRecorded(): boolean {
    return isOpened(this.#stored?.checkpoint);
  }

  /** False for an unfinished ordinary promotion, which an instance may still be carrying out. */
  get #hasEndedReplication(): boolean {
    return this.#record.isWrapped || this.#isOpen;
  }

  /** Clients are not invited until it is known whether the primary record is closed. */
  get #isAnnounced(): boolean {
    return this.#isOpen && (this.#wasOpen || this.#run.seconds !== undefined);
  }

  get #isOpen(): boolean {
    return promotionRecordOf(this.#record.checkpoint)?.openMs !== undefined;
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
    return data.revisions(facts.mayCompact === true, keepsHistory, this.#run.onProgress);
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

function describeUnchecked(error: unknown): string[] {
  return [`could not check whether auth is enabled: ${errorText(error)}`];
}

function served(reason: string): SyncerError {
  const text = `${reason}: promote through it, without --standby-only, or stop it first`;
  return new SyncerError('PROMOTE_STANDBY_SERVED', text);
}
