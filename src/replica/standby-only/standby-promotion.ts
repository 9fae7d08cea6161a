import { WOULD_FREE_QUOTA } from '../../client-apps/free-quota.ts';
import { remainingGrace, suggestGrace } from '../../client-apps/inherited-leases/grace.ts';
import { errorText, SyncerError, toOperationError } from '../../base/errors/errors.ts';
import { admitIn } from '../../base/errors/state-table.ts';
import type { Member } from '../../base/model/changes.ts';
import { keepingClusterId, STANDBY_AS_IT_IS, STANDBY_ONLY } from '../../base/model/commands.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { required } from '../../base/util/required.ts';
import { formatCount } from '../../base/util/units.ts';
import { findNotServing, waitLimitMs } from '../../clusters/serving.ts';
import type { Context } from '../../config/context.ts';
import type { StandbyOnlyOptions } from '../../modes/definition.ts';
import type { PromotionIssue } from '../../promotion/issues.ts';
import {
  alarmIssue,
  issueOf,
  MAY_KEEP_LOST_WRITES,
  wouldCloseIssues,
} from '../../promotion/issues.ts';
import {
  type PromotionFindings,
  PromotionRun,
  type Step,
} from '../../server/operations/promotion-run.ts';
import { kubernetesRefusal } from '../../promotion/skip-compaction.ts';
import {
  COST_OF_JUMP,
  MAX_JUMP,
  MIN_SKIPPED_REVISIONS,
  maxWrittenBump,
  planStandbyOnlySkip,
  type SkipEffect,
  warnOfEntries,
} from '../../promotion/skip-plan.ts';
import {
  optionFlags,
  type PromotionRequest,
  type PromotionStatus,
  seenRevisionAt,
} from '../../promotion/types.ts';
import { SOURCE_WAS_FULL } from '../../etcd/alarms.ts';
import type { Entry } from '../../etcd/wire/types.ts';
import { formatId } from '../../transport/peer-http.ts';
import {
  hasPromotionMark,
  type StandbyOnlyMark,
  standbyOnlyMarkIn,
} from '../member-lists/promotion-mark.ts';
import { describeUnstarted } from '../member-lists/standby-cluster.ts';
import { hasUndoMark } from '../member-lists/undo-mark.ts';
import { HeldRequests } from '../core/held-requests.ts';
import { STATES } from '../core/state-table.ts';
import { isStandbyLog } from '../core/terms.ts';
import { configuredStandbyPeers } from '../observe/locate-standby.ts';
import { CONFIRM_MS } from '../observe/standby-members.ts';
import { catchUpProgress, probesOf } from '../peer/catching-up.ts';
import { type ClientPortsOptions, loadStandbyLogin } from '../peer/client-ports.ts';
import { openPeerClient, type PeerClient, standbyPeerSettings } from '../peer/peer-client.ts';
import {
  closedReasonsOf,
  detectKubernetesOffline,
  warnIfClosed,
} from '../promote/primary-entry.ts';
import { PromotedLeases } from '../promote/promoted-leases.ts';
import { findDifferingMembers } from '../promote/differing-members.ts';
import { findStandbyAlarms } from '../promote/standby-alarms.ts';
import { checkStandbyCompaction } from '../promote/standby-compaction.ts';
import type { RehearsalKey } from '../records/promotion-key.ts';
import { effectOfJump } from '../seeding/watch-reset.ts';
import { repeatAfterSetbacks, Setback } from './attempts.ts';
import { Channel, hearLastTerms } from './channel.ts';
import { InterimLeader } from './interim-leader.ts';
import { isMajority, namesOf, sourceIn, withPlannedMembers } from './members.ts';
import { OwnData } from './own-data.ts';
import {
  createSnapshotFolder,
  type StandbyOnlySkip,
  StandbyPreparation,
} from './prepare-standby.ts';
import { confirmedSource, IF_REVERSED, notStandby, served } from './refusals.ts';
import { removeVirtualMembers, type Successor } from './remove-virtual.ts';
import { deferToOwnService, warnOfRunningInstance } from './running-instance.ts';
import { collectResults, findListener, hasLeader, type Survey, surveyCluster } from './survey.ts';
import { takeLead } from './take-lead.ts';

const WRITE_BATCH_BYTES = 32 * 1024;
const FINISHED_OTHER =
  'an earlier run did most of this promotion, and its warnings are not known here: if in doubt, restart all clients that cache revisions';
const OWN_WRITES =
  "the standby holds a rehearsal's writes, or those of a promotion that was being undone, and lacks the primary's since then";

/**
 * `promote --standby-only` in replica mode. Its progress is in the standby's member list, so each
 * attempt starts from there, in this process or another. See README.md.
 */
export class ReplicaStandbyPromotion {
  readonly #context: Context;
  readonly #request: PromotionRequest;
  readonly #options: StandbyOnlyOptions;
  readonly #run: PromotionRun;
  readonly #writes = new HeldRequests<Entry>();
  #survey: Survey | undefined;
  /** 0 until the virtual members have been seen. */
  #source = 0n;
  #mark: StandbyOnlyMark | undefined;
  #revision = 0;
  #isKubernetes: boolean | undefined;
  #isBelowSource = false;
  #hasPrepared = false;
  #ownData: OwnData | undefined;
  /** True once the standby is known to have had clients of its own. */
  #hasOwnData = false;
  /** Points out a promotion without loss. Unlike the other warnings, it outlasts a refusal. */
  #alternative: PromotionIssue | undefined;
  #wouldFreeQuota = false;
  /** False once this process is known to have written an open primary record. */
  #mayBeClosed = true;
  #skip: StandbyOnlySkip | undefined;
  #compaction: Promise<readonly string[]> | undefined;
  #hasLogin = true;
  #surprisedMs: number | undefined;
  #ledSinceMs: number | undefined;
  #leases: PromotedLeases | undefined;
  #stragglers: readonly Member[] = [];
  #outcome: PromotionFindings = {};

  /** Throws CONFIG_INVALID. */
  constructor(context: Context, request: PromotionRequest, options: StandbyOnlyOptions = {}) {
    this.#options = options;
    this.#context = context;
    this.#request = request;
    this.#run = new PromotionRun(request, { firstStep: 'checking' });
    const bump = request.bumpMargin || MIN_SKIPPED_REVISIONS;
    const maxBump = request.keepWatches ? maxWrittenBump(request) : MAX_JUMP;
    const problem = [
      context.config.standbyPeers.length + context.config.destEndpoints.length === 0 &&
        "set --standby-peers to a member's peer URL, or --dest-endpoints",
      request.check && '--check is not supported with --mode=replica',
      (bump < MIN_SKIPPED_REVISIONS || bump > maxBump) &&
        `--bump-revision must be between ${MIN_SKIPPED_REVISIONS} and ${maxBump}`,
    ].find(Boolean);
    if (problem) throw new SyncerError('CONFIG_INVALID', problem);
  }

  get effective(): PromotionRequest {
    return this.#run.effective;
  }

  get status(): PromotionStatus {
    const urls = this.#survey?.real.flatMap(({ peerUrls }) => peerUrls);
    const revision = this.#mark?.commonRevision ?? this.#revision;
    // The standby does not know the source's positions.
    const status = this.#run.status({
      cluster_id: formatId(this.#source),
      destination: (urls ?? this.#context.config.standbyPeers).join(),
      client_urls: this.#survey?.real.flatMap(({ clientUrls }) => clientUrls),
      warnings: this.#describeSkip().map(issueOf),
      revision,
      highest_revision: revision,
      ...this.#outcome,
    });
    const warnings = this.#run.step === 'refused' ? [] : status.warnings;
    const advised = { ...status, warnings: warnings.concat(this.#alternative ?? []) };
    return this.#leases?.addTo(advised) ?? advised;
  }

  get skipEffect(): SkipEffect | undefined {
    return this.#skip?.effect;
  }

  cancel(): boolean {
    return this.#run.cancel();
  }

  /** Reports a refusal or failure in `status`. */
  async run(until: AbortSignal): Promise<void> {
    const { config, logger } = this.#context;
    using peers = await openPeerClient(standbyPeerSettings(config), logger);
    // An attempt passes the point of no return when it writes or finds the first mark.
    const reversible: Step[] = [
      signal => repeatAfterSetbacks(() => this.#attempt(peers, signal), logger, signal),
      async signal => {
        this.#beginGrace();
        await Promise.all([this.#checkPrimaryRecord(peers), this.#checkAlarms(peers, signal)]);
      },
      signal => this.#finish(peers, signal),
    ];
    try {
      this.#checkLogin();
      await this.#run.take({ reversible }, until);
    } catch (thrown) {
      const error = toOperationError(thrown);
      const { code, message } = error;
      const isDown = code === 'PEER_UNREACHABLE' || code === 'STANDBY_UNREACHABLE';
      const mayBeReversed = isDown && this.#survey === undefined;
      const text = mayBeReversed ? `${message}. ${IF_REVERSED}` : message;
      this.#outcome = { hindrances: [{ code, text }] };
      this.#run.fail(error);
      if (this.#run.isRecorded)
        this.#run.warn('the promotion has begun: run the same command again to finish it');
    } finally {
      this.#leases?.[Symbol.dispose]();
    }
  }

  /** The promotion itself needs only the peer ports, but the grace needs a login. */
  #checkLogin(): void {
    const { config, environment } = this.#context;
    try {
      loadStandbyLogin(config, environment);
    } catch (error) {
      this.#hasLogin = false;
      const { leaseGrace } = this.#request;
      const effect = leaseGrace > 0 ? '--lease-grace has no effect' : 'its state is not checked';
      const text = `without a login at the standby, ${effect} (${errorText(error)}). The standby has the primary's users: repeat the command with --dest-user and --dest-password-file`;
      const flag = optionFlags(this.#request).find(each => each.startsWith('--lease-grace='));
      this.#run.warn(flag === undefined ? text : { kind: 'ignored-option', flag, text });
    }
  }

  /** A repeated command gives the rest of the grace. */
  #beginGrace(): void {
    const { promoted_at: at } = this.#outcome;
    const wanted = this.#hasLogin ? this.#request : { ...this.#request, leaseGrace: 0 };
    const grace = at === undefined ? wanted : remainingGrace(wanted, Date.parse(at));
    if (grace.leaseGrace === 0) this.#run.override({ leaseGrace: 0, leaseGracePrefixes: [] });
    if (this.#request.dryRun || grace.leaseGrace === 0) return;
    const { real, ports } = required(this.#survey, "the standby's members");
    this.#leases ??= new PromotedLeases(this.#context, { clusterId: ports.clusterId, real }, grace);
  }

  async #attempt({ http, tls: peerTls }: PeerClient, signal: AbortSignal): Promise<void> {
    const { logger } = this.#context;
    const urls =
      this.#survey?.real.flatMap(({ peerUrls }) => peerUrls) ??
      (await configuredStandbyPeers(this.#context));
    const survey = await surveyCluster(http, urls, logger, this.#survey);
    const { real, remaining, listed } = survey;
    const clientPorts = { members: real, http, peerTls };
    const mark = standbyOnlyMarkIn(listed);
    this.#survey = survey;
    this.#source ||= sourceIn(listed);
    if (this.#mark === undefined && hasPromotionMark(listed)) this.#noteEarlierAttempt();
    if (mark !== undefined) this.#observe(mark);
    this.#ownData = new OwnData(this.#context, survey, clientPorts, signal);
    const isUndoing = hasUndoMark(listed.filter(({ id }) => remaining.some(v => v.id === id)));

    this.#requireNamedSource();
    if (isUndoing || this.#hasOwnData) return await this.#promoteOwnData(survey, signal);
    if (mark?.step === 'releasing') {
      if (!this.#hasPrepared) this.#noteFinishedOther();
      return await this.#release(survey, signal);
    }
    if (remaining.length <= real.length) return await this.#finishOther(survey, signal);
    this.#compaction ??= checkStandbyCompaction(this.#context, clientPorts, signal);
    await this.#requireUnserved(survey, mark, signal);
    if (this.#request.skipCompaction) {
      this.#isKubernetes = await detectKubernetesOffline(this.#context, clientPorts, signal);
      if (this.#isKubernetes) throw kubernetesRefusal(this.#request, true);
      this.#run.warn(MAY_KEEP_LOST_WRITES);
    }
    this.#warnOfUnknowns(survey);
    if (this.#request.dryRun) return await this.#inspect(survey, clientPorts, signal);
    const successor = await this.#prepare(survey, clientPorts, signal);
    if (successor !== undefined) this.#beginGrace();
    if (successor === undefined) await this.#finishRemovals(survey, signal);
    else await this.#release(survey, signal, successor);
  }

  async #checkPrimaryRecord({ http, tls: peerTls }: PeerClient): Promise<void> {
    if (this.#request.dryRun || !this.#mayBeClosed) return;
    const { real: members, ports } = required(this.#survey, "the standby's members");
    const roles = { primary: ports.clusterId, standby: this.#source };
    const clientPorts = { members, http, peerTls };
    const [isKubernetes, isBelowSource] = [this.#isKubernetes, this.#isBelowSource];
    const hazards = { mayMislead: true, isKubernetes, isBelowSource };
    this.#run.warn(...(await warnIfClosed(this.#context, clientPorts, roles, hazards)));
  }

  async #checkAlarms({ http, tls: peerTls }: PeerClient, signal: AbortSignal): Promise<void> {
    if (this.#wouldFreeQuota) return;
    const { responding: members } = required(this.#survey, "the standby's members");
    const ports = { members, http, peerTls };
    const found = await findStandbyAlarms(this.#context, ports, !this.#request.dryRun, signal);
    if (found === undefined) return;
    if (found.alarms.includes('NOSPACE')) this.#run.withdraw(SOURCE_WAS_FULL);
    else if (found.isSourceFull) this.#run.warn(SOURCE_WAS_FULL);
    for (const alarm of found.alarms) this.#run.warn(alarmIssue(alarm, found.url));
  }

  async #finish(peers: PeerClient, signal: AbortSignal): Promise<void> {
    if (!this.#request.dryRun) await this.#complete(peers, signal);
    this.#run.warn(...((await this.#compaction) ?? []));
    this.#run.enter('done');
    if (this.#leases) await orAborted(this.#leases.done, signal);
  }

  /** Sets the outcome, which tells the operator to switch clients. */
  async #complete({ http, tls: peerTls }: PeerClient, signal: AbortSignal): Promise<void> {
    const { logger } = this.#context;
    const {
      responding,
      ports: { clusterId },
    } = required(this.#survey, "the standby's members");
    const probes = probesOf(this.#context, { clusterId, members: this.#stragglers, http, peerTls });
    const limitMs = waitLimitMs(this.#run.elapsedMs, this.#request.leaseGrace);
    [this.#run.notServing, this.#run.differing] = await Promise.all([
      findNotServing(probes, { limitMs, logger, signal }),
      findDifferingMembers(this.#context, { members: responding, http, peerTls }, signal),
    ]);
    this.#run.open();
    this.#outcome = { promoted_at: new Date().toISOString(), complete: false, ...this.#outcome };
  }

  /** Asks over HTTP, because a raft stream would displace that of a working instance. */
  async #requireUnserved(
    survey: Survey,
    mark: StandbyOnlyMark | undefined,
    signal: AbortSignal,
  ): Promise<void> {
    const [listener, isLed] = await Promise.all([
      // An instance that finds this mark waits for the promotion to end.
      mark === undefined ? findListener(survey, signal) : undefined,
      hasLeader(survey, signal),
    ]);
    if (listener !== undefined) throw served(`etcd-syncer is running at ${listener.peerUrls}`);
    if (isLed) throw this.#ledElsewhere();
  }

  async #inspect(
    survey: Survey,
    clientPorts: ClientPortsOptions,
    signal: AbortSignal,
  ): Promise<void> {
    const { ports, responding } = survey;
    await this.#requireStandbyLog(survey, signal);
    const { values } = await collectResults(
      responding.map(member => ports.revisionAt(member, signal)),
    );
    this.#revision = Math.max(0, ...values);
    const base = this.#mark?.commonRevision || this.#revision;
    const seenRevision = seenRevisionAt(this.#source, this.#request);
    const { written, jump } = planStandbyOnlySkip(base, this.#request, seenRevision);
    const effect = effectOfJump({ jump, keepsHistory: this.#request.skipCompaction === true }, {});
    this.#skip = { revisions: written + jump, hasSnapshot: jump > 0, effect };
    const cost = warnOfEntries(written);
    if (cost !== undefined) this.#run.warn(cost);
    if (jump > 0 || !this.#keepsWatches) await this.#checkSnapshotFolder();
    if (!this.#request.keepWatches) return;
    const reasons = closedReasonsOf({
      mayMislead: true,
      isKubernetes: await detectKubernetesOffline(this.#context, clientPorts, signal),
      isBelowSource: base + written < seenRevision,
    });
    this.#run.warn(...wouldCloseIssues(reasons, 'remove --keep-watches'));
  }

  async #requireStandbyLog(survey: Survey, signal: AbortSignal): Promise<void> {
    const terms = await hearLastTerms(survey, this.#context.logger, signal);
    if (!isMajority(terms.length, survey)) throw this.#ledElsewhere();
    if (!isStandbyLog(Math.max(...terms))) throw await this.#notStandby(survey);
  }

  async #prepare(
    survey: Survey,
    clientPorts: ClientPortsOptions,
    signal: AbortSignal,
  ): Promise<Successor | undefined> {
    const { logger } = this.#context;
    this.#run.enter('ending replication');
    using channel = new Channel(
      survey,
      logger,
      signal,
      catchUpProgress(this.#context, clientPorts),
    );
    const lead = await takeLead(channel, () => {
      this.#ledSinceMs = undefined;
    });
    if (lead === 'led') throw this.#ledElsewhere();
    if (lead === 'own-log') {
      this.#awaitStableLists('a member has led the standby');
      if (!hasPromotionMark(survey.listed)) throw await this.#notStandby(survey);
      this.#noteFinishedOther();
      return undefined;
    }
    using leader = new InterimLeader(channel, lead, this.#writes);
    const preparation = new StandbyPreparation(this.#context, {
      leader,
      clientPorts,
      request: this.#request,
      onMark: mark => {
        this.#observe(mark);
        this.#hasPrepared = mark.step === 'releasing';
        this.#run.enter('raising the revision');
        logger.info({ step: mark.step }, 'recording the promotion at the standby');
      },
      onSkipped: skip => {
        this.#skip = skip;
      },
      warn: text => this.#run.warn(text),
    });
    const member = await preparation.run();
    this.#isBelowSource = preparation.isBelowSource;
    this.#mayBeClosed = preparation.mayMislead || this.#isBelowSource || !this.#hasPrepared;
    return { member, from: channel.self.id, term: lead.term };
  }

  /** The real members are no longer outnumbered, so another process has done all but the removals. */
  async #finishOther(survey: Survey, signal: AbortSignal): Promise<void> {
    const isFree = survey.remaining.length === 0;
    const key = isFree ? await this.#own.findKey() : undefined;
    if (key !== undefined) {
      if (key.kind === 'promotion' && this.#source === 0n)
        this.#outcome = { promoted_before: true, promoted_at: key.promotedAt, complete: false };
      if (key.kind === 'promotion' && !this.#hasPrepared) this.#keepOnlyGrace();
      this.#source = key.source;
      this.#revision = key.commonRevision;
      this.#requireNamedSource();
      if (key.kind === 'promotion') return await this.#release(survey, signal);
      const willPromote = !this.#request.dryRun && this.#options.acceptIncomplete === true;
      const text = await warnOfRunningInstance(key, willPromote, signal);
      this.#alternative = text === undefined ? undefined : { text };
      return await this.#promoteOwnData(survey, signal);
    }
    this.#awaitStableLists('the members list too few virtual members');
    if (isFree && this.#source === 0n) {
      this.#source = confirmedSource(survey, this.#options);
      return await this.#promoteOwnData(survey, signal);
    }
    if (this.#mark === undefined) {
      // Older releases may promote without a mark, but a partly adopted primary looks the same.
      if (!(isFree || hasPromotionMark(survey.listed))) {
        if (await hasLeader(survey, signal)) throw await this.#notStandby(survey);
        await this.#requireStandbyLog(survey, signal);
      }
      this.#noteFinishedOther();
    }
    await this.#finishRemovals(survey, signal);
  }

  /** Finishes another process's promotion. If that was to begin a rehearsal, no test has run yet. */
  async #finishRemovals(survey: Survey, signal: AbortSignal): Promise<void> {
    if (this.#request.dryRun) return;
    await this.#release(survey, signal);
    const key = await this.#own.findKey();
    if (key?.kind === 'rehearsal') await this.#recordOwnData(key);
  }

  /** Promotes a rehearsing standby, after rolling back the undo that has fenced it, if any. */
  async #promoteOwnData(survey: Survey, signal: AbortSignal): Promise<void> {
    const { real, remaining, responding } = survey;
    if (remaining.length > real.length) await this.#requireUnserved(survey, undefined, signal);
    const state = STATES[remaining.length > 0 ? 'undoing: fencing' : 'rehearsing'];
    const { acceptIncomplete, clusterId } = this.#options;
    admitIn(state, acceptIncomplete ? STANDBY_AS_IT_IS : STANDBY_ONLY, keepingClusterId(clusterId));
    if (!this.#run.isRecorded)
      await deferToOwnService(this.#context.config.dataDir, survey.ports.clusterId, signal);
    this.#hasOwnData = true;
    // The rehearsal has done the skipping.
    this.#keepOnlyGrace();
    this.#run.warn(`${OWN_WRITES}: restart all clients that cache the primary's revisions`);
    const silent = real.filter(member => !responding.includes(member));
    if (remaining.length > real.length && silent.length > 0)
      this.#run.warn(
        `the undo may have sent a snapshot to ${namesOf(silent)}: replace that member instead of starting it`,
      );
    if (this.#request.dryRun) {
      this.#wouldFreeQuota = await this.#own.isFull();
      if (this.#wouldFreeQuota) this.#run.warn(WOULD_FREE_QUOTA);
      return;
    }
    signal.throwIfAborted();
    this.#run.enter('ending replication');
    this.#run.noteRecord();
    const virtual = remaining.length > 0 ? withPlannedMembers(survey) : survey.virtual;
    await this.#release({ ...survey, virtual }, signal);
    const key = await this.#own.findKey();
    if (key?.kind !== 'promotion') await this.#recordOwnData(key);
  }

  async #recordOwnData(key: RehearsalKey | undefined): Promise<void> {
    this.#source = key?.source ?? this.#source;
    this.#revision = key?.commonRevision ?? 0;
    this.#run.warn(...(await this.#own.promote(this.#source, key)));
  }

  /** An earlier release's undo leaves no mark, so the rehearsal's key has the last word. */
  async #notStandby(survey: Survey): Promise<SyncerError> {
    this.#hasOwnData = await this.#own.showsRehearsal();
    return this.#hasOwnData ? new Setback('an undo has fenced the standby') : notStandby(survey);
  }

  #requireNamedSource(): void {
    const { clusterId = this.#source } = this.#options;
    if (this.#source === 0n || this.#source === clusterId) return;
    const text = `the standby's primary is cluster ${formatId(this.#source)}: leave out --cluster-id`;
    throw new SyncerError('CONFIG_INVALID', text);
  }

  get #keepsWatches(): boolean {
    return Boolean(this.#request.keepWatches || this.#request.skipCompaction);
  }

  get #own(): OwnData {
    return required(this.#ownData, 'the survey');
  }

  /** The first mark is the point of no return. */
  #observe(mark: StandbyOnlyMark): void {
    this.#mark = mark;
    this.#run.noteRecord();
  }

  /** The mark does not say what the earlier attempt has done to the history and the watches. */
  #noteEarlierAttempt(): void {
    const { keepWatches, skipCompaction } = this.#request;
    const flags = [keepWatches && '--keep-watches', skipCompaction && '--skip-compaction'];
    this.#run.override({ keepWatches: false, skipCompaction: false });
    for (const flag of flags.filter(each => typeof each === 'string')) {
      const text = `${flag} may have come too late, because an earlier attempt began this promotion: unless that had the option too, watches have been cancelled`;
      this.#run.warn({ kind: 'ignored-option', flag, text });
    }
  }

  /** The other options apply to steps that another process has taken. */
  #keepOnlyGrace(): void {
    const { leaseGrace, leaseGracePrefixes } = this.#request;
    this.#run.resume({ leaseGrace, leaseGracePrefixes });
  }

  #noteFinishedOther(): void {
    this.#keepOnlyGrace();
    this.#run.warn(FINISHED_OTHER);
  }

  async #release(survey: Survey, signal: AbortSignal, successor?: Successor): Promise<void> {
    if (this.#request.dryRun) return;
    const { logger } = this.#context;
    const termLimit = Number.POSITIVE_INFINITY;
    this.#stragglers = await removeVirtualMembers(survey, { termLimit, successor, logger, signal });
    const member = required(successor?.member ?? survey.responding[0], 'a responding member');
    this.#writes.dropExpired(performance.now());
    while (!this.#writes.isEmpty)
      await survey.ports.tryPropose(member, this.#writes.take(WRITE_BATCH_BYTES));
  }

  async #checkSnapshotFolder(): Promise<void> {
    try {
      await using _ = await createSnapshotFolder(this.#context.config);
    } catch (error) {
      this.#run.warn(
        `the snapshot that cancels watches or skips revisions needs a writable folder (${errorText(error)}): set TMPDIR or --data-dir`,
      );
    }
  }

  #describeSkip(): readonly string[] {
    if (this.#skip === undefined || this.#run.step === 'refused') return [];
    const { revisions, hasSnapshot } = this.#skip;
    const text = `the standby cannot tell how far behind it was, or whether the primary still runs. ${formatCount(revisions)} revisions are skipped${hasSnapshot ? ' with a snapshot' : ''} (--bump-revision): if the primary has issued more, gateways hold their clients (see their status), and other clients that cache revisions need a restart`;
    const cost = `the skip needs a snapshot. ${COST_OF_JUMP}: if the primary stopped when replication did, pass --bump-revision=100000 instead`;
    return hasSnapshot && this.#request.dryRun ? [text, cost] : [text];
  }

  #warnOfUnknowns({ real, responding, unstarted }: Survey): void {
    const silent = real.filter(member => !responding.includes(member));
    this.#run.warn(...suggestGrace(this.#request));
    if (unstarted !== undefined) this.#run.warn(describeUnstarted(unstarted));
    if (silent.length > 0)
      this.#run.warn(`${namesOf(silent)} did not respond, and may have had a few later writes`);
  }

  /** A member that has just started serves old lists, so a surprising one counts only if it lasts. */
  #awaitStableLists(finding: string): void {
    this.#surprisedMs ??= performance.now();
    if (performance.now() - this.#surprisedMs < CONFIRM_MS) throw new Setback(finding);
  }

  /** Members keep following a dead leader for an election timeout. */
  #ledElsewhere(): SyncerError {
    if (this.#mark !== undefined) return new Setback('another process is promoting the standby');
    this.#ledSinceMs ??= performance.now();
    const text = "the standby's members follow a leader";
    return performance.now() - this.#ledSinceMs < CONFIRM_MS ? new Setback(text) : served(text);
  }
}
