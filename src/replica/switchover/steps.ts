import { errorText, SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import type { Position } from '../../base/model/position.ts';
import { makeDirectory } from '../../base/util/files.ts';
import { pause, withTimeout } from '../../base/util/pause.ts';
import { required } from '../../base/util/required.ts';
import { whileAdvancing } from '../../base/util/while-advancing.ts';
import type { RunContext } from '../../config/context.ts';
import { switchoverAdvertiseUrls } from '../../config/own-urls.ts';
import { encodeAddition } from '../../etcd/wire/conf-change.ts';
import type { LearnerMembership } from '../../learner/membership/learner-member.ts';
import { requestId } from '../../learner/membership/request-id.ts';
import type { SourceAccess } from '../../learner/membership/source-access.ts';
import { identityOf } from '../../storage/data-dir/identity.ts';
import { formatId } from '../../transport/peer-http.ts';
import { Adopter } from '../virtual-members/adopter.ts';
import { isOwn, ledBy } from '../member-lists/own-members.ts';
import type { StandbyCluster } from '../member-lists/standby-cluster.ts';
import { hasSameMembers, serversOf } from '../member-lists/standby-cluster.ts';
import { isForeignChange } from '../core/adoption.ts';
import { claimOf, claimRecord } from '../core/claim.ts';
import { describeProblems } from '../core/readiness.ts';
import type { Operation, OperationOutcome } from '../../server/operations/step-runner.ts';
import type { Cut, SwitchoverProgress } from '../core/switchover.ts';
import type { ReportedOperation } from '../../server/operations/attempt.ts';
import type { Handover, OpenSession, OperationHost } from '../operation/host.ts';
import type { PeerClient } from '../peer/peer-client.ts';
import { markStandbyPromoted } from '../records/end-markers.ts';
import { dropPromotion, readRecordSummary, writeRecord } from '../records/leader-record.ts';
import {
  idOf,
  type PlannedCluster,
  type SwitchoverPlan,
  type SwitchoverRecord,
} from '../records/switchover-record.ts';
import type { ReplicaSession } from '../session/session.ts';
import { Fencer } from './fencer.ts';
import {
  awaitOtherPromotion,
  isPlannedStandbyReplaced,
  isSourceRevived,
} from './later-decisions.ts';
import { openNextSource } from './next-source.ts';
import { ensurePlannedLearner } from './planned-learner.ts';

/** Timeout for each part of the adoption. Clients are served meanwhile. */
const ADOPT_TIMEOUT_MS = 15_000;
/**
 * Timeouts for the two steps that may still be rolled back while clients wait. Together they stay
 * below etcd's request timeout of 7 s.
 */
const FENCE_TIMEOUT_MS = 2_000;
const DRAIN_TIMEOUT_MS = 3_000;
/** Short, because the clients of both clusters are waiting. The next leader catches a member up. */
const STRAGGLER_MS = 200;
const ELECTION_POLL_MS = 5;
/** How long a new leader gets to find the end of each log. Until then, it sends entries late. */
const PROBE_MS = 30;
const READ_BYTES = 1024 * 1024;

export type SwitchoverStep = Exclude<SwitchoverProgress['step'], 'rolling-back'>;

interface SwitchoverOptions {
  readonly plan: SwitchoverPlan;
  /** How far an earlier process or another instance got; undefined for a new switchover. */
  readonly interrupted: SwitchoverProgress | undefined;
  /** For the source's peer ports. The steps close it. */
  readonly peers: PeerClient;
  /** Aborted when this process must stop working on the switchover, whatever its state. */
  readonly signal: AbortSignal;
}

/**
 * Swaps the roles of source and standby, or leaves them as they were. Both terms refer to the roles
 * before the switchover. The standby is promoted only after the source has committed the fence, so
 * the two never accept writes at the same time.
 *
 * The record only says which way to go after a crash. If two processes disagree, the source's own
 * raft decides: it either commits the claim or elects one of its members, and each excludes the
 * other.
 */
export class SwitchoverSteps implements ReportedOperation<SwitchoverStep> {
  readonly name = 'switchover';
  readonly failureCode = 'SWITCHOVER_FAILED';
  readonly reversibleSteps: Operation<SwitchoverStep>['reversibleSteps'] = [
    { name: 'adopting', run: signal => this.#adopt(signal) },
    { name: 'fencing', run: async signal => await this.#drain(await this.#fence(signal), signal) },
  ];
  readonly finalSteps: Operation<SwitchoverStep>['finalSteps'] = [
    { name: 'claiming', run: () => this.#claim(this.#cut) },
    { name: 'promoting', run: () => this.#promote(this.#cut) },
  ];
  readonly afterCrash = 'roll-back';
  /** The source has no leader while a switchover is interrupted, so a stop tries to end it first. */
  readonly stopGraceMs = 10_000;

  readonly plan: SwitchoverPlan;
  readonly startedAt = new Date();
  waitingFor: () => string | undefined = () => undefined;
  setback: SyncerError | undefined;
  readonly #host: OperationHost;
  readonly #options: SwitchoverOptions;
  /** The contexts of the directions before and after the switchover. */
  readonly #context: RunContext;
  readonly #next: RunContext;
  readonly #adopter: Adopter;
  readonly #fencer: Fencer;
  /** The source, led by one of this instance's virtual members. */
  readonly #claimed: StandbyCluster;
  readonly #nextPurpose: 'claim' | 'claim-only';
  /** Aborted once the next direction may connect to its source. */
  readonly #sourceReady = new AbortController();
  /** The last source entry that has been checked for other membership changes. */
  #checkedIndex = 0;
  #foundCut: Cut | undefined;
  #epoch: number | undefined;
  #hasLeftSource = false;
  #isForced = false;
  #isPromoted = false;
  #isFinished = false;
  /** undefined again once the next direction owns it. */
  #nextSource: SourceAccess | undefined;

  constructor(host: OperationHost, options: SwitchoverOptions) {
    const { plan, interrupted, peers } = options;
    this.plan = plan;
    this.#host = host;
    this.#options = options;
    this.#context = host.store.current;
    this.#next = host.store.after(plan);
    const { config } = this.#context;
    this.#adopter = this.#newAdopter();
    this.#nextPurpose = config.ha && interrupted !== undefined ? 'claim-only' : 'claim';
    if (interrupted !== undefined && 'cut' in interrupted) {
      this.#foundCut = interrupted.cut;
      this.#epoch = interrupted.epoch;
    }
    const own = plan.source.virtual.find(member => isOwn(member, switchoverAdvertiseUrls(config)));
    this.#claimed = ledBy(plan.source, own ?? plan.source.virtual[0]);
    this.#fencer = new Fencer(this.#context, { ...peers, cluster: this.#claimed });
  }

  /** The last virtual member's removal proves that the standby commits entries by itself. */
  get haveWritesResumed(): boolean {
    return this.#isPromoted || this.#host.sessionIn('current')?.session.removed.aborted === true;
  }

  /** Makes the claim succeed without the source. The operator vouches that it is down. */
  force(): void {
    this.#isForced = true;
  }

  async open(): Promise<void> {
    if (this.#foundCut !== undefined) await this.#awaitOtherPromotion();
  }

  async record(step: SwitchoverProgress['step']): Promise<void> {
    const { store, sync } = this.#host;
    const before = store.record.pending?.progress ?? { step };
    const voidsClaim = before.step === 'promoting' || 'voidsClaim' in before;
    const progress =
      step === 'claiming' || step === 'promoting'
        ? { step, cut: this.#cut, epoch: this.#epoch }
        : { step, ...(voidsClaim && { voidsClaim }) };
    this.waitingFor = () => undefined;
    this.#context.logger.info({ step }, 'switchover');
    await store.write({ ...store.record, pending: { plan: this.plan, progress } });
    await sync?.share();
  }

  /** Adds virtual members to the source until they are its majority (../core/adoption.ts). */
  async #adopt(signal: AbortSignal): Promise<void> {
    this.#checkedIndex = this.#session.link.node.commit;
    await this.#host.sessionIn('current')?.promotable.prepareAnnouncement();
    this.waitingFor = () => `the primary to add the virtual members: ${this.#adopter.summary}`;
    await this.#adopter.adopt(withTimeout(signal, ADOPT_TIMEOUT_MS)).catch(error => {
      throw error instanceof SyncerError || signal.aborted ? error : this.#timeout();
    });
    this.waitingFor = () => "the primary's members to connect to the virtual members";
    await this.#fencer.connect(ADOPT_TIMEOUT_MS, signal);
    this.#nextSource = await openNextSource(this.#next, this.plan.standby, signal);
    // Clients will wait for whatever the standby still lacks at the fence.
    const { link, log, node } = this.#session;
    this.waitingFor = () => "the primary's commit index";
    const index = await link.readIndex(ADOPT_TIMEOUT_MS, signal);
    if (index === undefined) throw this.#timeout();
    const last = Math.max(index, log.lastIndex);
    // A member syncs its commit index only with an entry. Without one more, a member that restarts
    // behind the fence would forget the last virtual member, and could never be led.
    void this.#adopter.proposeNames();
    const progress = (): number => Math.min(node.leader.confirmedByAll, last);
    await whileAdvancing(
      { progress, stallMs: ADOPT_TIMEOUT_MS, stalled: () => this.#timeout(), signal },
      until => this.#catchUp(last + 1, Number.POSITIVE_INFINITY, until),
    );
    await this.#requireNoForeignChange(last + 1);
    await this.#requireReady(signal);
  }

  /** Stops the source, and returns the end of its log (../core/fence.ts). */
  async #fence(signal: AbortSignal): Promise<Position> {
    const { node, link, log } = this.#session;
    // This also stops further membership changes at the standby.
    node.holdWrites();
    const { changes, cluster } = this.#session;
    if (changes.isBusy || !hasSameMembers(serversOf(cluster), this.plan.standby.real))
      throw new SyncerError('SWITCHOVER_FAILED', "the standby's members have changed");
    const deadlineMs = performance.now() + FENCE_TIMEOUT_MS;
    const last = (): Position => ({ index: log.lastIndex, term: log.lastTerm });
    for (;;) {
      this.#adopter.isSilent = true;
      const { leader, term } = link.learner;
      const timeoutMs = deadlineMs - performance.now();
      const end = await this.#fencer.fence({ leader, term, last }, timeoutMs, signal);
      if (end !== undefined) return end;
      this.#context.logger.info(
        "the old primary's last entries were not sent everywhere; repeating the fence",
      );
      this.waitingFor = () => "the primary's members to receive its last entries";
      this.#adopter.isSilent = false;
      this.#fencer.lift();
      while ((log.termAt(link.node.commit) ?? 0) <= term) {
        if (performance.now() >= deadlineMs) throw this.#timeout();
        await pause(ELECTION_POLL_MS, signal);
      }
      await pause(PROBE_MS, signal);
    }
  }

  /** Brings the standby up to the source's last entry, which determines the cut. */
  async #drain(end: Position, signal: AbortSignal): Promise<void> {
    const { index } = end;
    const { node, log } = this.#session;
    await Promise.all([log.sync(), this.#requireNoForeignChange(index)]);
    // All members of the fenced source have these entries.
    await this.#session.assumeCommitted(index);
    await this.#catchUp(index, DRAIN_TIMEOUT_MS, signal);
    const position = node.leader.positionOf(index);
    if (position === undefined) throw this.#timeout();
    this.#foundCut = { source: end, standby: position };
    this.#epoch = this.#host.sessionIn('current')?.promotable.announcement.nextEpoch();
  }

  /**
   * Becomes the source's leader, and commits an entry there that makes the fence permanent. That is
   * refused if the source's log has continued beyond the cut.
   */
  async #claim(cut: Cut): Promise<'refused' | undefined> {
    const { signal } = this.#options;
    this.waitingFor = () => "a majority of the primary's members to commit the fence";
    this.#adopter.stop();
    // The claim removes the learner from the source, and the next learner needs its port.
    this.#hasLeftSource = true;
    const leaving = this.#host.sessionIn('current')?.session.leaveSource();
    await Promise.all([leaving, this.#prepareDirectory(cut)]);
    await this.#handOver(cut);
    const { session } = await this.#host.waitForSession('next', signal);
    // The node takes no steps until it has reached a member, so `force` is polled.
    const waitUntil = async (isDone: () => boolean, timeoutMs: number): Promise<void> => {
      const deadlineMs = performance.now() + timeoutMs;
      while (!(isDone() || this.#isForced || session.node.isClaimRefused)) {
        if (performance.now() >= deadlineMs) return;
        await session.node.stepped.next(signal, DRAIN_TIMEOUT_MS);
      }
    };
    const { leader } = session.node;
    await waitUntil(() => leader.isMajorityCaughtUp, Number.POSITIVE_INFINITY);
    // A member that does not respond might have been elected with another process's help. It would
    // renew leases until it notices that it has no quorum, within two election timeouts.
    const isFollowedByAll = (): boolean =>
      leader.members.every(({ state }) => state === 'following');
    await waitUntil(isFollowedByAll, 2_000 * this.#context.config.sourceElectionTimeout);
    return session.node.isClaimRefused ? 'refused' : undefined;
  }

  /** Promotes the standby, and follows it from the cut. */
  async #promote(cut: Cut): Promise<'refused' | undefined> {
    const { plan, interrupted, signal } = this.#options;
    const { dataDir } = this.#context.config;
    this.waitingFor = () => "a majority of the standby's members to elect a leader";
    if (interrupted && (await isSourceRevived(this.#context, plan, signal))) {
      await dropPromotion(dataDir.standby);
      return 'refused';
    }
    if (interrupted && (await isPlannedStandbyReplaced(this.#context, plan, signal))) {
      this.setback = standbyLost();
      this.#context.errors.report(this.setback);
    }
    if (this.#nextPurpose === 'claim') this.#sourceReady.abort();
    // The next direction finds a source that has lost its data, and offers a failover to the fenced one.
    if (this.setback !== undefined) return undefined;
    await this.#promoteStandby(this.#host.sessionIn('current'), cut);
    this.#isPromoted = true;
    this.waitingFor = () => 'replication to start in the new direction';
    await ensurePlannedLearner(this.#context, plan.standby, signal);
    await markStandbyPromoted(dataDir);
    return undefined;
  }

  /** A session ends if another process is promoting the standby too. */
  async #promoteStandby(live: OpenSession | undefined, cut: Cut): Promise<void> {
    const { config, logger } = this.#context;
    try {
      await this.#transferLeadership(live ?? (await this.#offlineSession()), cut);
    } catch (error) {
      if (this.#options.signal.aborted) throw error;
      const { code } = toSyncerError(error);
      const isOvertaken = code === 'STANDBY_LED' || code === 'STANDBY_REMOVED';
      if (isOvertaken && (await this.#awaitOtherPromotion())) return;
      if (!(isOvertaken || (config.ha && live !== undefined))) throw error;
      logger.warn({ reason: errorText(error) }, 'resuming the promotion in a new session');
      await this.#promoteStandby(undefined, cut);
    }
  }

  #awaitOtherPromotion(): Promise<boolean> {
    this.waitingFor = () => '`etcd-syncer promote --standby-only` to finish';
    return awaitOtherPromotion(this.#context, this.plan, this.#options.signal);
  }

  /** Lifts the fence, and removes the virtual members from the source. */
  async rollBack(): Promise<void> {
    const { plan, signal } = this.#options;
    await this.#host.dispatch({ kind: 'releasing-source' });
    const releaseWrites = (): void => this.#host.sessionIn('current')?.session.node.releaseWrites();
    if (signal.aborted) {
      // A failover may have been requested, and the fence must then stay.
      releaseWrites();
      throw signal.reason;
    }
    // The claim has stopped the first adopter.
    const adopter = this.#hasLeftSource ? this.#newAdopter() : this.#adopter;
    this.waitingFor = () => `the primary to remove the virtual members: ${adopter.summary}`;
    adopter.isSilent = false;
    this.#fencer.lift();
    this.#fencer.releaseProposals(({ from, entries }) => {
      const member = plan.source.real.find(({ id }) => id === from);
      if (member !== undefined) void adopter.propose(member, entries);
    });
    releaseWrites();
    try {
      await adopter.release(signal);
    } finally {
      adopter.stop();
    }
  }

  async finish(outcome: OperationOutcome): Promise<void> {
    const host = this.#host;
    if (outcome === 'rolled-back') {
      await this.close();
      const { count, last, undo, grace } = host.store.record;
      await this.#recordOutcome({ count, last, undo, grace, rolledBack: idOf(this.plan) });
      return;
    }
    await host.dispatch({ kind: 'standby-promoted' });
    await this.#recordOutcome(host.store.reversedBy(this.plan));
    // The next direction's session still uses the fence's streams.
    void host.stopped('next').then(() => this.#options.peers[Symbol.dispose]());
    await host.dispatch({ kind: 'switched' }, { logStart: this.#cut.standby });
  }

  async close(): Promise<void> {
    this.#adopter.stop();
    await this.#host.dispatch({ kind: 'switchover-closed' });
    this.#nextSource?.close();
    // The next direction may have stopped before a session took over the fence's streams.
    await this.#fencer.stop();
    this.#options.peers[Symbol.dispose]();
  }

  logCompletion(): void {
    this.#context.logger.info(
      { source: formatId(this.plan.standby.clusterId) },
      'switchover complete',
    );
  }

  logInterruption(): void {
    this.#context.logger.error(
      'the switchover is unfinished, and both clusters may be unavailable until etcd-syncer runs again',
    );
  }

  async #recordOutcome(record: SwitchoverRecord): Promise<void> {
    const { store, sync } = this.#host;
    await store.write(record);
    await sync?.share();
    await store.deleteOtherDirections();
    this.#isFinished = true;
  }

  get #cut(): Cut {
    return required(this.#foundCut, "the switchover's cut");
  }

  /** The current direction's session, in the steps before the claim. */
  get #session(): ReplicaSession {
    const session = this.#host.sessionIn('current')?.session;
    if (session === undefined)
      throw new SyncerError('SWITCHOVER_FAILED', 'replication has stopped');
    return session;
  }

  async #transferLeadership({ session, promotable }: OpenSession, cut: Cut): Promise<void> {
    const { node, log } = session;
    const { plan, signal } = this.#options;
    if (log.lastIndex < cut.source.index) {
      const text =
        "the switchover is unfinished, and this data directory lacks the primary's last entries: start the instance that began it";
      throw new SyncerError('SWITCHOVER_UNDER_WAY', text);
    }
    node.holdWrites();
    node.committed(cut.source.index);
    if (!promotable.facts().hasEndedReplication) await promotable.endReplication(false, signal);
    const { learner, virtual } = plan.standby;
    const options = {
      additions: () => [encodeAddition(learner, requestId(virtual[0].id))],
      stragglerMs: STRAGGLER_MS,
    };
    await promotable.transferLeadership(signal, options, 'switchover', this.#epoch);
  }

  /** Asks for a session without the source, after a crash or the loss of the active role. */
  async #offlineSession(): Promise<OpenSession> {
    const { plan, signal } = this.#options;
    const planned = { learner: membershipOf(plan.source), cluster: plan.standby };
    await this.#host.dispatch({ kind: 'session-needed' }, { planned });
    return await this.#host.waitForSession('current', signal);
  }

  #newAdopter(): Adopter {
    const { source: cluster, termLimit } = this.plan;
    const { http } = this.#options.peers;
    return new Adopter({ cluster, termLimit, http, logger: this.#context.logger });
  }

  async #catchUp(index: number, timeoutMs: number, signal: AbortSignal): Promise<void> {
    const { leader, stepped } = this.#session.node;
    this.waitingFor = () => 'the standby to catch up';
    const hasCaughtUp = (): boolean => leader.confirmed >= index && leader.confirmedByAll >= index;
    if (!(await stepped.until(hasCaughtUp, { timeoutMs, signal }))) throw this.#timeout();
  }

  /** Repeats the plan's check at the last moment: a member may have begun to defragment since. */
  async #requireReady(signal: AbortSignal): Promise<void> {
    this.waitingFor = () => "the standby's members to apply their entries";
    const { blockers } = describeProblems(await this.#session.readiness.check('all', signal));
    if (blockers.length > 0) throw new SyncerError('SWITCHOVER_FAILED', blockers.join('; '));
  }

  async #requireNoForeignChange(last: number): Promise<void> {
    const virtual = this.plan.source.virtual.map(({ id }) => id);
    while (this.#checkedIndex < last) {
      const entries = await this.#session.log.read(this.#checkedIndex + 1, last, READ_BYTES);
      if (entries.some(entry => isForeignChange(entry, virtual)))
        throw new SyncerError('SWITCHOVER_FAILED', "the primary's members have changed");
      this.#checkedIndex += entries.length;
    }
  }

  #timeout(): SyncerError {
    return new SyncerError('SWITCHOVER_FAILED', `timed out waiting for ${this.waitingFor()}`);
  }

  /** Gives the next direction a leader's record, so that no member needs a snapshot. */
  async #prepareDirectory(cut: Cut): Promise<void> {
    const { source, standby, termLimit } = this.plan;
    const { dataDir } = this.#next.config;
    if ((await readRecordSummary(dataDir.standby)) !== undefined) return;
    await makeDirectory(dataDir.path);
    if (this.#nextPurpose === 'claim')
      await dataDir.identity.write(identityOf(membershipOf(standby)));
    const scope = {
      source: standby.clusterId,
      standby: source.clusterId,
      learner: standby.learner.id,
      members: standby.real.map(({ id }) => id),
    };
    await writeRecord(dataDir.standby, scope, claimRecord(cut, termLimit));
  }

  async #handOver(cut: Cut): Promise<void> {
    const cluster = this.#claimed;
    const { virtual } = cluster;
    const handover: Handover = {
      claim: claimOf(cut, virtual, this.plan.source.learner.id, () => requestId(virtual[0].id)),
      connection: this.#fencer.connection,
      lead: async (session, describeInstance) => {
        this.#fencer.handOver(describeInstance);
        await session.leadWithoutSource(this.#sourceReady.signal);
        session.node.leader.endClaim();
        session.link.learner.expectProbe();
        this.#fencer.releaseProposals();
      },
      onRecord: async () => (this.#isFinished ? undefined : await this.#host.sync?.share()),
    };
    const source = this.#nextSource;
    this.#nextSource = undefined;
    const planned = { learner: membershipOf(this.plan.standby), cluster };
    const start = { config: this.#next.config, planned, handover, source, logStart: cut.standby };
    await this.#host.dispatch({ kind: 'source-fenced', purpose: this.#nextPurpose }, start);
  }
}

function standbyLost(): SyncerError {
  const text =
    'the standby was erased or restored during the switchover, so keep clients away from it. The old primary has all the data, and `etcd-syncer status` shows how to promote it again';
  return new SyncerError('SWITCHOVER_FAILED', text);
}

function membershipOf({ clusterId, learner, real }: PlannedCluster): LearnerMembership {
  return {
    clusterId,
    memberId: learner.id,
    peerUrls: learner.peerUrls,
    others: real,
    isVoter: false,
  };
}
