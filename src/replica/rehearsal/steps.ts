import { rm } from 'node:fs/promises';
import type { AskGate } from '../../client-apps/test-keys.ts';
import { errorText, SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import type { Member } from '../../base/model/changes.ts';
import { startTask, type Task } from '../../base/tasks.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { pause, startRepeating } from '../../base/util/pause.ts';
import { required } from '../../base/util/required.ts';
import { retry } from '../../base/util/retry.ts';
import {
  findObjection,
  type Objection,
  type Permit,
  requestPermit,
  requirePermit,
} from '../../clusters/overwrite/gate.ts';
import type { Roles } from '../../clusters/primary/record.ts';
import type { RunContext } from '../../config/context.ts';
import { transferPolicyOf } from '../../download/transfer-policy.ts';
import { requestId } from '../../learner/membership/request-id.ts';
import { type SavedChanges, saveChanges } from '../../old-source/save.ts';
import { describeSave, saveRehearsal } from '../../old-source/save-rehearsal.ts';
import { reopenOldSource } from '../../old-source/write-fence/reopen.ts';
import { readDivergence } from '../../storage/data-dir/divergence.ts';
import { MemberClients } from '../virtual-members/member-clients.ts';
import { confirmationOf, recordRemovedId } from '../virtual-members/removed-ids.ts';
import { type FencedMember, RunningCluster } from '../virtual-members/running-cluster.ts';
import type { EndReason } from '../core/end-reason.ts';
import { compactAsRoot } from '../core/skip-revisions.ts';
import type { Operation, OperationOutcome } from '../../server/operations/step-runner.ts';
import type { UndoStep } from '../core/undo.ts';
import type { ReportedOperation } from '../../server/operations/attempt.ts';
import type { OperationHost } from '../operation/host.ts';
import { awaitSeeded } from '../peer/catching-up.ts';
import { openPeerClient, type PeerClient, standbyPeerSettings } from '../peer/peer-client.ts';
import { PeerPorts } from '../peer/peer-ports.ts';
import { countLastingWatchers } from '../promote/lasting-watchers.ts';
import { nextStandbyEpoch } from '../promote/primary-entry.ts';
import { isMarkedPromoted, markStandbyPromoted } from '../records/end-markers.ts';
import { readRecordSummary } from '../records/leader-record.ts';
import {
  changed,
  endReasonOf,
  type PendingUndo,
  type PromotionToUndo,
  type UndoRecord,
} from '../records/undo-record.ts';
import { namesOf } from '../standby-only/members.ts';
import { allowSeeding } from '../seeding/allow-seeding.ts';
import { logInAtDestination } from '../adopt/destination.ts';
import { announceUndo } from './announce-undo.ts';
import { forgetPromotion, reopen } from './ended-promotion.ts';
import { describeObjection, readUndoEvidence, undoTargetOf } from './evidence.ts';
import { adviseOnReplacedStandby, describeExtra, removeExtras, requireMembers } from './members.ts';
import { describeOpenWatches, proveSource } from './plan.ts';
import { describeAbsent, findFull, shrink } from './shrink.ts';
import { doubtSourceData } from './source-doubt.ts';

const POLL_MS = 100;
const GUARD_RETRY_MS = 500;

interface UndoOptions {
  readonly promotion: PromotionToUndo;
  readonly pending: PendingUndo;
  /** The folder for the standby's data. */
  readonly folder: string;
  /** True if the operator has given this process the standby's ID, in place of its proof. */
  readonly isConfirmed: boolean;
  /** True while `promote --accept-loss` is waiting. */
  readonly isFailoverRequested: () => boolean;
  /** Aborted when this process must stop working on the undo. */
  readonly halt: AbortSignal;
}

/**
 * Makes a promoted cluster the standby again. The steps are a failback's, applied to the other
 * cluster. Its data is untouched until it has been saved.
 */
export class UndoSteps implements ReportedOperation<UndoStep> {
  readonly name = 'undo';
  readonly failureCode = 'ADOPTION_FAILED';
  readonly reversibleSteps: Operation<UndoStep>['reversibleSteps'] = [
    { name: 'adopting', run: signal => this.#adopt(signal) },
    { name: 'fencing', run: signal => this.#fence(signal) },
    { name: 'saving', run: signal => this.#save(signal) },
  ];
  readonly finalSteps: Operation<UndoStep>['finalSteps'] = [
    { name: 'seeding', run: () => this.#seed() },
  ];
  readonly afterCrash = 'start-again';

  readonly plan: ReportedOperation<UndoStep>['plan'];
  readonly startedAt: Date;
  readonly undoes: EndReason['kind'];
  waitingFor: () => string | undefined = () => this.#cluster?.waitingFor();
  readonly #host: OperationHost;
  readonly #options: UndoOptions;
  readonly #context: RunContext;
  #peers: PeerClient | undefined;
  #cluster: RunningCluster | undefined;
  /** Names the members that a failover does without. */
  #task: Task | undefined;
  #fenced: FencedMember | undefined;
  #saved: SavedChanges | undefined;
  #unsaved: string | undefined;
  /** Why a failover has no login. A later attempt, behind the fence, would only report "no leader". */
  #loginFailure: string | undefined;
  #warning: string | undefined;
  #revision: number | undefined;
  #objection: Objection | undefined;
  /** Set if the guard has found another cluster in the standby's place. */
  #replacement: string | undefined;
  #permit: Permit<'undo'> | undefined;
  /** True if the standby listed this undo's virtual members when the guard ran. */
  #wasHeld = false;
  #epoch: number | undefined;
  #isOffline: boolean | undefined;
  /** True if the standby's clients did not have to leave first. */
  #mayHaveClients: boolean;
  /** True once the saved copy may have keys that the standby no longer has. */
  #mayHaveShrunk: boolean;

  constructor(host: OperationHost, options: UndoOptions) {
    const { promotion, pending } = options;
    this.#host = host;
    this.#options = options;
    this.#context = host.store.current;
    this.plan = {
      source: { clusterId: promotion.source },
      standby: { clusterId: promotion.standby },
    };
    this.startedAt = new Date(pending.startedMs);
    this.undoes = endReasonOf(host.store.record.undo).kind;
    this.#saved = pending.saved;
    this.#unsaved = pending.unsaved;
    this.#warning = pending.warning;
    this.#mayHaveShrunk =
      this.undoes === 'rehearsal' && (pending.saved ?? pending.unsaved) !== undefined;
    this.#epoch = pending.epoch;
    this.#revision = pending.revision;
    this.#isOffline = pending.isOffline;
    this.#mayHaveClients = host.store.record.undo?.seenRevision !== undefined;
  }

  get saved(): SavedChanges | undefined {
    return this.#saved;
  }

  get unsaved(): string | undefined {
    return this.#unsaved;
  }

  get warning(): string | undefined {
    return this.#warning;
  }

  async open(): Promise<void> {
    const { config, logger } = this.#context;
    this.#peers = await openPeerClient(standbyPeerSettings(config), logger);
    if (this.#options.pending.step !== 'seeding')
      await this.#host.dispatch({ kind: 'undo-changed', isNewOwner: false });
    await this.#guard();
  }

  async record(step: PendingUndo['step']): Promise<void> {
    const [saved, revision, isOffline] = [this.#saved, this.#revision, this.#isOffline];
    const seenRevision = this.#mayHaveClients ? revision : undefined;
    const pending = {
      ...this.#options.pending,
      step,
      revision,
      saved,
      unsaved: this.#unsaved,
      warning: this.#warning,
      isOffline,
      epoch: this.#epoch,
    };
    await this.#write({ pending, seenRevision, notes: notesOn(pending) });
    if (step === 'seeding') {
      this.#options.halt.throwIfAborted();
      await this.#write({ pending: { ...pending, isAnnounced: true } });
    }
    this.#context.logger.info({ step }, 'undoing the promotion');
  }

  async discard(): Promise<void> {
    this.#revision = this.#isOffline = undefined;
    if (this.#mayHaveShrunk) {
      const text = "the rollback cannot restore the test's keys that the undo has deleted";
      return this.#context.logger.warn({ copy: this.#saved?.folder }, text);
    }
    this.#saved = this.#unsaved = undefined;
    // Another instance may have overwritten the standby, which makes this the only copy.
    if (this.#isOvertaken) return;
    await rm(this.#options.folder, { recursive: true, force: true });
  }

  async rollBack(): Promise<void> {
    const { dataDir } = this.#context.config;
    await dataDir.standbySaved.remove();
    if (!(await isMarkedPromoted(dataDir))) await markStandbyPromoted(dataDir);
    await this.#host.dispatch({ kind: 'undo-changed', isNewOwner: false });
    if (this.#isOvertaken) return;
    this.#cluster ??= this.#connect(0);
    this.waitingFor = () => this.#cluster?.waitingFor();
    await this.#cluster.release(this.#options.halt);
  }

  async finish(outcome: OperationOutcome): Promise<void> {
    await this.close();
    const { attempts, undone, rehearsal } = required(this.#host.store.record.undo, 'the record');
    const ended = { attempts: attempts + 1, pending: undefined };
    if (outcome === 'rolled-back')
      return await this.#write({
        ...ended,
        ...(this.undoes === 'promotion' && { promotion: undefined }),
      });
    await forgetPromotion(this.#context.config.dataDir);
    await this.#write({
      ...ended,
      undone: undone + 1,
      promotion: undefined,
      rehearsal: rehearsal && { ...rehearsal, endedMs: rehearsal.endedMs ?? Date.now() },
    });
  }

  /** Leaves an adopted cluster without a quorum. */
  async close(): Promise<void> {
    this.#cluster?.[Symbol.dispose]();
    this.#peers?.[Symbol.dispose]();
    this.#task?.[Symbol.dispose]();
    this.#cluster = this.#peers = undefined;
  }

  logCompletion(): void {
    const { logger } = this.#context;
    logger.info(this.#saved, 'the promotion is undone');
    if (this.#mayHaveClients && !this.#options.isFailoverRequested())
      logger.warn(
        "a failover was interrupted after it had discarded the rehearsal's writes: repeat it, or restart the standby's clients",
      );
  }

  logInterruption(): void {
    this.#context.logger.warn(
      `the undo of the ${this.undoes} is unfinished, and resumes at the next start`,
    );
  }

  /** A failover ends a rehearsal, but wants a real promotion to stand. */
  get #isFailover(): boolean {
    return this.undoes === 'rehearsal' && this.#options.isFailoverRequested();
  }

  /** A source that does not feed the learner may have been restored, which would stop the seeding. */
  get #lacksSource(): boolean {
    const { isReceiving, hasBase = false } = this.#host;
    if (this.#isFailover) return !isReceiving;
    return hasBase && (!isReceiving || this.#options.pending.isOffline === true);
  }

  get #roles(): Roles {
    const { source, standby } = this.#options.promotion;
    return { primary: source, standby };
  }

  get #adopted(): RunningCluster {
    return required(this.#cluster, 'the connection to the standby');
  }

  get #permitted(): Permit<'undo'> {
    return required(this.#permit, 'the permit');
  }

  /** The standby is gone, or has moved on without this undo, so not even a rollback may change it. */
  get #isOvertaken(): boolean {
    if (this.#replacement !== undefined) return true;
    return this.#objection !== undefined && this.#objection.kind !== 'unproven';
  }

  /**
   * Runs before any step, because a resumed undo may be of any age. If another instance has completed
   * it, its virtual members must be neither played nor removed, so this waits for that one's record.
   */
  async #guard(): Promise<void> {
    const { promotion, pending, isConfirmed, halt: signal } = this.#options;
    const target = undoTargetOf(promotion, this.#host.store.record.undo);
    const proof = "the standby to prove that it holds the promotion's data";
    const showFailure = (error: unknown): never => {
      this.waitingFor = () => `${proof}, but ${errorText(error)}`;
      throw error;
    };
    const ask = async (): Promise<void> => {
      const reading = readUndoEvidence(this.#context, target);
      const evidence = await orAborted(reading, signal).catch(showFailure);
      this.#objection = findObjection(evidence, isConfirmed);
      // Past the point of no return, the standby's data is saved, and only a contradiction counts.
      this.#permit = requestPermit(evidence, isConfirmed || pending.step === 'seeding').permit;
      this.#wasHeld = evidence.heldBy === 'this-undo';
      if (this.#wasHeld) requirePermit(evidence, 'ADOPTION_WAITING');
    };
    const { logger } = this.#context;
    this.waitingFor = () => proof;
    const isReplaced = ({ code }: SyncerError): boolean => code === 'PEER_CLUSTER_MISMATCH';
    await retry(ask, {
      logger,
      signal,
      what: 'identify the standby',
      maxDelayMs: GUARD_RETRY_MS,
      isPermanent: isReplaced,
    }).catch((error: unknown) => {
      if (!isReplaced(toSyncerError(error))) throw error;
      this.#permit = undefined;
      this.#replacement = `${errorText(error)}. ${adviseOnReplacedStandby(promotion.standby)}`;
    });
    this.waitingFor = () => this.#cluster?.waitingFor();
  }

  #refuseIfObjected(): void {
    if (this.#replacement !== undefined)
      throw new SyncerError('ADOPTION_REFUSED', this.#replacement);
    if (this.#objection === undefined) return;
    const { promotion } = this.#options;
    const text = describeObjection(this.#objection, promotion, this.undoes === 'promotion');
    throw new SyncerError('ADOPTION_REFUSED', text);
  }

  #connect(absentCount: number): RunningCluster {
    const { promotion, pending } = this.#options;
    const { http, tls: peerTls } = required(this.#peers, "the standby's peer client");
    const cluster = { ...pending, clusterId: promotion.standby };
    const options = { cluster, termLimit: pending.termLimit, absentCount, http, peerTls };
    return new RunningCluster('the standby', this.#context, options);
  }

  async #adopt(signal: AbortSignal): Promise<void> {
    const { promotion, pending } = this.#options;
    this.#refuseIfObjected();
    // A failback since the plan would have left the promoted cluster as it was.
    if (this.undoes === 'promotion' && !this.#wasHeld) {
      await orAborted(proveSource(this.#context, { promotion, signal }), signal);
      await orAborted(reopenOldSource(this.#context, promotion.source), signal);
    }
    const { http, tls: peerTls } = required(this.#peers, "the standby's peer client");
    const ports = new PeerPorts(http, promotion.standby, this.#context.logger);
    const members = await requireMembers(ports, pending.real, !this.#isFailover);
    const silent = pending.real.filter(member => !members.includes(member));
    if (silent.length > 0)
      this.#task ??= startTask(`ending the rehearsal without a response from ${namesOf(silent)}`);
    this.#cluster = this.#connect(silent.length);
    if (!this.#wasHeld)
      await this.#cluster.within(
        () => 'the standby to remove the members that the rehearsal has added',
        signal,
        until => removeExtras(ports, members, pending, this.#context.logger, until),
      );
    if (!this.#wasHeld) await this.#recordConfirmation(ports, members);
    if (this.undoes === 'rehearsal' && promotion.keepsHistory) await this.#compact(members);
    await this.#cluster.addVirtualMembers(signal);
    await this.#cluster.adopter.proposeNames(members);
    const options = { members, http, peerTls };
    const logIn = (): Promise<MemberClients> =>
      logInAtDestination(this.#context, options).catch((error: unknown) => {
        if (!this.#isFailover) throw error;
        this.#loginFailure = errorText(error);
        return MemberClients.openUnchecked(this.#context, options);
      });
    await this.#cluster.logIn(logIn, signal);
    if (this.undoes === 'promotion')
      this.#epoch = await nextStandbyEpoch(this.#context, options, this.#roles);
  }

  /**
   * The fence ends watches that require a leader, and the members have one again before they have
   * installed the snapshot. A watch that resumed then would catch up with the rehearsal's revision,
   * and miss the source's changes. After this compaction its client lists again, which waits for the
   * snapshot. Open watches are not affected, and the snapshot brings the history back.
   */
  async #compact(members: readonly Member[]): Promise<void> {
    const compaction = compactAsRoot(this.#options.promotion.openRevision, requestId(0n));
    await this.#adopted.adopter.proposeToAll(members, [compaction]);
  }

  /** Once it is fenced, an erased standby would look like one that another instance has seeded. */
  async #recordConfirmation(ports: PeerPorts, [member]: readonly Member[]): Promise<void> {
    const { isConfirmed, pending } = this.#options;
    if (!isConfirmed || this.undoes !== 'rehearsal') return;
    const { peerUrls } = required(pending.virtual[0], 'a virtual member');
    const id = confirmationOf(pending.startedMs);
    await recordRemovedId(ports, required(member, 'a member'), id, peerUrls).catch(
      (cause: unknown) => {
        const text = 'the standby did not record the confirmation: repeat the command';
        throw new SyncerError('STANDBY_UNREACHABLE', text, {}, { cause });
      },
    );
  }

  async #fence(signal: AbortSignal): Promise<void> {
    this.#fenced = await this.#adopted.fence(this.#permitted, signal);
  }

  async #save(signal: AbortSignal): Promise<void> {
    const from = required(this.#fenced, 'the fenced member');
    if (!this.#mayHaveShrunk) await this.#copy(from, signal);
    this.#revision = Math.max(this.#saved?.revision ?? 0, from.revision);
    const watchers =
      this.#isFailover || this.#options.promotion.keepsHistory
        ? 0
        : await countLastingWatchers(this.#context, this.#adopted.clientPorts, signal);
    this.#mayHaveClients = this.#isFailover;
    this.#isOffline = this.#lacksSource;
    if (watchers > 0 && !this.#mayHaveClients)
      throw new SyncerError('ADOPTION_REFUSED', describeOpenWatches(watchers));
    if (this.undoes !== 'rehearsal') return;
    await this.#shrink(signal);
    const { promotion } = this.#options;
    // Without `endedAt`, as after a lost data directory, any base passes for the first.
    if (this.#host.hasFirstBase && promotion.endedAt !== undefined) return;
    const doubt = await doubtSourceData(this.#context, promotion, this.#saved?.folder);
    this.#warning = [this.#warning, doubt].filter(Boolean).join('; ') || undefined;
  }

  async #copy(from: FencedMember, signal: AbortSignal): Promise<void> {
    const { promotion, folder, isConfirmed } = this.#options;
    const options = {
      config: this.#context.config,
      from: { ...from, name: from.member.name },
      policy: transferPolicyOf(this.#context, () => true),
      folder,
      commonRevision: promotion.openRevision,
      origin: {
        kind: this.undoes === 'rehearsal' ? 'rehearsal' : 'failback',
        primary_id: promotion.source.toString(16),
        primary_revision: promotion.commonRevision,
      } as const,
      signal,
    };
    const { memberId } = (await this.#context.config.dataDir.identity.read()) ?? {};
    const isUnproven = isConfirmed || !(this.#host.hasFirstBase && memberId === promotion.learner);
    const outcome =
      this.undoes === 'rehearsal'
        ? await saveRehearsal({ ...options, isUnproven }, () => this.#isFailover)
        : await saveChanges(options);
    this.#saved = 'unsaved' in outcome ? undefined : outcome;
    this.#unsaved = 'unsaved' in outcome ? (this.#loginFailure ?? outcome.unsaved) : undefined;
  }

  async #shrink(signal: AbortSignal): Promise<void> {
    const cluster = this.#adopted;
    const full = await findFull(cluster.clients);
    const { pending, promotion } = this.#options;
    const absent = pending.real.filter(
      ({ id }) => !cluster.clients.some(({ member }) => member.id === id),
    );
    const ofAbsent = describeAbsent(absent, full.length > 0);
    this.#warning ??= ofAbsent;
    if (full.length === 0) return;
    await this.record('saving');
    await cluster.unfence(signal);
    this.#mayHaveShrunk = true;
    cluster.waitingFor = () => "the standby to free the space that the rehearsal's writes take";
    // Without the fence, another process can promote the standby, and its new keys are then real.
    const askGate: AskGate = () => this.#guard().then(() => this.#permit);
    const ofFull = await shrink(askGate, this.#context, full, promotion.openRevision, signal);
    if ((await askGate()) === undefined) this.#refuseIfObjected();
    this.#warning = [ofFull, ofAbsent].filter(Boolean).join('; ') || undefined;
    this.#revision = (await cluster.fence(this.#permitted, signal)).revision;
  }

  async #seed(): Promise<'refused' | undefined> {
    if (this.#isOvertaken) return 'refused';
    const { promotion, pending, halt } = this.#options;
    const { dataDir } = this.#context.config;
    this.#cluster?.[Symbol.dispose]();
    this.#cluster = undefined;
    this.waitingFor = () => "a majority of the standby's members to install a snapshot";
    // An earlier process has met a restored source in this step.
    if (this.undoes === 'rehearsal' && !this.#isOffline && (await readDivergence(dataDir))) {
      this.#isOffline = true;
      await this.record('seeding');
    }
    await this.#host.dispatch({ kind: 'promotion-undone' });
    await dataDir.ballast.release();
    // The marker goes last, so a restart keeps the record of a session that has begun to seed.
    if (await isMarkedPromoted(dataDir)) {
      await allowSeeding(
        this.#permitted,
        dataDir,
        required(this.#revision, "the standby's revision"),
      );
      await reopen(dataDir, promotion, pending.termLimit);
    }
    await this.#host.dispatch({ kind: 'undo-changed', isNewOwner: false });
    // ../seeding/snapshot-supply.ts deletes the file.
    while ((await dataDir.standbySaved.read()) !== undefined) {
      // An operator has removed the virtual members again.
      if (await isMarkedPromoted(dataDir)) return 'refused';
      if (await this.#yieldToFailover()) return 'refused';
      await pause(POLL_MS, halt);
    }
    await (this.#isOffline ? this.#awaitBacklog() : this.#awaitLoaded());
    if (this.undoes === 'rehearsal') return undefined;
    this.waitingFor = () => 'the primary to record its role';
    const epoch = this.#epoch ?? pending.startedMs;
    const record = { ...this.#roles, epoch, cause: 'undo', isOpen: true } as const;
    await announceUndo(this.#context, record, this.#options);
    return undefined;
  }

  /** The next join may stop the process, and the log's entries would then never reach the standby. */
  async #awaitBacklog(): Promise<void> {
    const { isFailoverRequested, halt } = this.#options;
    this.waitingFor = () => "the standby's members to store the entries that were received";
    for (; !isFailoverRequested(); await pause(POLL_MS, halt)) {
      const { node, log } = this.#host.sessionIn('current')?.session ?? {};
      if (node && log && node.leader.confirmed >= Math.min(log.hardState.commit, log.durableIndex))
        return;
    }
  }

  /** A failover does not wait here, because the members' reads need the source. */
  async #awaitLoaded(): Promise<void> {
    const { promotion, pending, isFailoverRequested, halt } = this.#options;
    if (isFailoverRequested()) return;
    this.waitingFor = () => "the standby's members to load their snapshot";
    const failover = new AbortController();
    await using _ = startRepeating(async () => isFailoverRequested() && failover.abort(), POLL_MS);
    const standby = { clusterId: promotion.standby, real: pending.real };
    try {
      const until = AbortSignal.any([halt, failover.signal]);
      const notServing = await awaitSeeded(this.#context, standby, until);
      this.#warning = [this.#warning, notServing].filter(Boolean).join('; ') || undefined;
    } catch (error) {
      if (!failover.signal.aborted) throw error;
    }
  }

  /** Without a base, a failover needs the standby's own data. Returns true if that is untouched. */
  async #yieldToFailover(): Promise<boolean> {
    if (this.undoes === 'rehearsal' || !this.#options.isFailoverRequested()) return false;
    const isUntouched = async (): Promise<boolean> =>
      (await readRecordSummary(this.#context.config.dataDir.standby))?.lastTerm === 0;
    if (!(await isUntouched())) return false;
    await this.#host.dispatch({ kind: 'promotion-undone' });
    if (await isUntouched()) return true;
    await this.#host.dispatch({ kind: 'undo-changed', isNewOwner: false });
    return false;
  }

  async #write(change: Partial<UndoRecord>): Promise<void> {
    const { store, sync } = this.#host;
    await store.write({ ...store.record, undo: changed(store.record.undo, change) });
    await sync?.share();
  }
}

function notesOn({ extras = [], saved, unsaved, warning }: PendingUndo): string[] {
  return [
    ...extras.map(extra => `${describeExtra(extra)} was removed from the standby`),
    saved && describeSave(saved),
    unsaved && describeSave({ unsaved }),
    warning,
  ].filter(text => text !== undefined);
}
