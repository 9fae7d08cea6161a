import { mkdir } from 'node:fs/promises';
import { errorText, SyncerError } from '../../base/errors/errors.ts';
import type { Position } from '../../base/model/position.ts';
import type { TlsSource } from '../../base/tls/tls.ts';
import { pause, untilAborted, withTimeout } from '../../base/util/pause.ts';
import type { RunContext } from '../../config/context.ts';
import type { Config } from '../../config/options.ts';
import { switchoverAdvertiseUrls } from '../../config/own-urls.ts';
import { encodeAddition } from '../../etcd/wire/conf-change.ts';
import type { LearnerMembership } from '../../sources/raft/learner-member.ts';
import { requestId } from '../../sources/raft/request-id.ts';
import type { SourceAccess } from '../../sources/raft/source-access.ts';
import { identityOf } from '../../storage/data-dir/identity.ts';
import type { PeerHttp } from '../../transport/peer-http.ts';
import { Adopter } from '../adoption/adopter.ts';
import { isOwn, ledBy } from '../cluster/own-members.ts';
import type { StandbyCluster } from '../cluster/standby-cluster.ts';
import type { Replication } from '../control/replication.ts';
import type { Supervisor } from '../control/supervisor.ts';
import { isForeignChange } from '../core/adoption.ts';
import { claimOf, claimRecord } from '../core/claim.ts';
import { describeProblems } from '../core/readiness.ts';
import type {
  Cut,
  SwitchoverOutcome,
  SwitchoverProgress,
  SwitchoverSteps,
} from '../core/switchover.ts';
import { markStandbyPromoted } from '../records/end-markers.ts';
import { readRecordSummary, writeRecord } from '../records/leader-record.ts';
import type { PlannedCluster, SwitchoverPlan } from '../records/switchover-record.ts';
import type { ReplicaSession } from '../session/session.ts';
import { Fencer } from './fencer.ts';
import { requireSourceFenced } from './later-decisions.ts';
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

export interface StepsOptions {
  readonly plan: SwitchoverPlan;
  /** The configuration of the direction after the switchover. */
  readonly nextConfig: Config;
  /** The replication in the current direction; undefined if it has not been started. */
  readonly outgoing: Replication | undefined;
  readonly supervisor: Supervisor;
  /** True if an earlier process or another instance began the switchover. */
  readonly isResumed: boolean;
  /** For the source's peer ports. */
  readonly http: PeerHttp;
  readonly tls: TlsSource;
  readonly record: (progress: SwitchoverProgress) => Promise<void>;
  readonly finish: (outcome: SwitchoverOutcome) => Promise<void>;
  /** See `Handover.onRecord`. */
  readonly onLeaderRecord: () => Promise<void>;
  /** Aborted when this process must stop working on the switchover, whatever its state. */
  readonly signal: AbortSignal;
}

/**
 * Carries out a switchover on real clusters. `SwitchoverSteps` documents each method. The "outgoing"
 * replication runs from the old source to the old standby, and the "incoming" one the other way.
 */
export class ClusterSteps implements SwitchoverSteps {
  /** What the current step is waiting for, for an operator. */
  waitingFor: () => string | undefined = () => undefined;
  readonly #context: RunContext;
  readonly #options: StepsOptions;
  readonly #adopter: Adopter;
  readonly #fencer: Fencer;
  /** The old source, led by one of this instance's virtual members. */
  readonly #claimed: StandbyCluster;
  /**
   * True if the incoming replication only claims the source. The planned learner may be another
   * instance's, so the new direction then starts with a takeover, which replaces it.
   */
  readonly #onlyClaims: boolean;
  /** Aborted once the incoming replication may connect to its source. */
  readonly #sourceReady = new AbortController();
  #outgoing: Replication | undefined;
  #incoming: Replication | undefined;
  /** The last source entry that has been checked for other membership changes. */
  #checkedIndex = 0;
  #cut: Cut | undefined;
  #hasLeftSource = false;
  #isForced = false;
  #nextSource: SourceAccess | undefined;

  /** @param context its configuration is that of the current direction */
  constructor(context: RunContext, options: StepsOptions) {
    const { plan, http, tls } = options;
    const { source: cluster, termLimit } = plan;
    this.#context = context;
    this.#options = options;
    this.#outgoing = options.outgoing;
    this.#adopter = new Adopter({ cluster, termLimit, http, logger: context.logger });
    this.#onlyClaims = context.config.ha && options.isResumed;
    const own = cluster.virtual.find(member =>
      isOwn(member, switchoverAdvertiseUrls(context.config)),
    );
    this.#claimed = ledBy(cluster, own ?? cluster.virtual[0]);
    this.#fencer = new Fencer(context, { cluster: this.#claimed, http, tls });
  }

  /** Makes `claim` succeed without the source. The operator vouches that it is down. */
  force(): void {
    this.#isForced = true;
  }

  async record(progress: SwitchoverProgress): Promise<void> {
    this.waitingFor = () => undefined;
    await this.#options.record(progress);
  }

  async adopt(until: AbortSignal): Promise<void> {
    const signal = AbortSignal.any([until, this.#options.signal]);
    this.#checkedIndex = this.#session.link.node.commit;
    this.waitingFor = () => `the source to add the virtual members: ${this.#adopter.summary}`;
    await this.#adopter.adopt(withTimeout(signal, ADOPT_TIMEOUT_MS)).catch(error => {
      throw error instanceof SyncerError || signal.aborted ? error : this.#timeout();
    });
    this.waitingFor = () => "the source's members to connect to the virtual members";
    await this.#fencer.connect(ADOPT_TIMEOUT_MS, signal);
    const next = { ...this.#context, config: this.#options.nextConfig };
    this.#nextSource = await openNextSource(next, this.#options.plan.standby, signal);
    // Clients will wait for whatever the standby still lacks at the fence.
    const { link, log } = this.#session;
    const index = await link.readIndex(ADOPT_TIMEOUT_MS, signal);
    const last = Math.max(index ?? Number.POSITIVE_INFINITY, log.lastIndex);
    // A member syncs its commit index only with an entry. Without one more, a member that restarts
    // behind the fence would forget the last virtual member, and could never be led.
    void this.#adopter.proposeNames();
    await this.#catchUp(last + 1, ADOPT_TIMEOUT_MS, signal);
    await this.#requireNoForeignChange(last + 1);
    await this.#requireReady(signal);
  }

  async fence(signal: AbortSignal): Promise<Position> {
    const { node, link, log } = this.#session;
    node.holdWrites();
    const deadlineMs = performance.now() + FENCE_TIMEOUT_MS;
    const last = (): Position => ({ index: log.lastIndex, term: log.lastTerm });
    for (;;) {
      this.#adopter.isSilent = true;
      const { leader, term } = link.learner;
      const timeoutMs = deadlineMs - performance.now();
      const end = await this.#fencer.fence({ leader, term, last }, timeoutMs, signal);
      if (end !== undefined) return end;
      this.#context.logger.info(
        "the source's last entries were not sent everywhere; repeating the fence",
      );
      this.waitingFor = () => "the source's members to receive its last entries";
      this.#adopter.isSilent = false;
      this.#fencer.lift();
      while ((log.termAt(link.node.commit) ?? 0) <= term) {
        if (performance.now() >= deadlineMs) throw this.#timeout();
        await pause(ELECTION_POLL_MS, signal);
      }
      await pause(PROBE_MS, signal);
    }
  }

  async drain({ index }: Position, signal: AbortSignal): Promise<Position> {
    const { node, log } = this.#session;
    await Promise.all([log.sync(), this.#requireNoForeignChange(index)]);
    await this.#session.commitFenced(index);
    await this.#catchUp(index, DRAIN_TIMEOUT_MS, signal);
    const position = node.leader.positionOf(index);
    if (position === undefined) throw this.#timeout();
    return position;
  }

  async claim(cut: Cut): Promise<boolean> {
    const { signal } = this.#options;
    this.waitingFor = () => "a majority of the source's members to commit the fence";
    this.#adopter.stop();
    // The claim removes the learner from the source, and the next learner needs its port.
    this.#hasLeftSource = true;
    await Promise.all([this.#outgoing?.session?.leaveSource(), this.#prepareDirectory(cut)]);
    this.#incoming = this.#startIncoming(cut);
    const session = await this.#incoming.opened(signal);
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
    return !session.node.isClaimRefused;
  }

  async promote(cut: Cut): Promise<void> {
    const { plan, signal } = this.#options;
    const { config, logger } = this.#context;
    this.waitingFor = () => "a majority of the standby's members to elect a leader";
    if (this.#options.isResumed) await requireSourceFenced(this.#context, plan);
    this.#cut = cut;
    this.#sourceReady.abort();
    const live = this.#outgoing?.session;
    try {
      await this.#transferLeadership(live ?? (await this.#startOffline()), cut);
    } catch (error) {
      // Under --ha, a live session ends if another instance is promoting the standby too.
      if (!config.ha || live === undefined || signal.aborted) throw error;
      logger.warn({ reason: errorText(error) }, 'resuming the promotion in a new session');
      await this.#transferLeadership(await this.#startOffline(), cut);
    }
    await ensurePlannedLearner(this.#context, plan.standby, signal);
    await markStandbyPromoted(config.dataDir);
  }

  async release(): Promise<void> {
    const { plan, supervisor, signal } = this.#options;
    if (this.#incoming !== undefined) await supervisor.stop(this.#incoming);
    if (this.#hasLeftSource && this.#outgoing !== undefined) await supervisor.stop(this.#outgoing);
    if (this.#hasLeftSource || this.#outgoing === undefined)
      this.#outgoing = supervisor.start(this.#context.config);
    // The claim has stopped the first adopter.
    const adopter = this.#hasLeftSource ? this.#newAdopter() : this.#adopter;
    this.waitingFor = () => `the source to remove the virtual members: ${adopter.summary}`;
    adopter.isSilent = false;
    this.#fencer.lift();
    this.#fencer.releaseProposals(({ from, entries }) => {
      const member = plan.source.real.find(({ id }) => id === from);
      if (member !== undefined) void adopter.propose(member, entries);
    });
    this.#outgoing.session?.node.releaseWrites();
    try {
      await adopter.release(signal);
    } finally {
      adopter.stop();
    }
  }

  async finish(outcome: SwitchoverOutcome): Promise<void> {
    const { supervisor, nextConfig, finish } = this.#options;
    if (outcome === 'rolled-back') await this.close();
    else if (this.#outgoing !== undefined) await supervisor.stop(this.#outgoing);
    if (this.#onlyClaims && this.#incoming !== undefined) await supervisor.stop(this.#incoming);
    await finish(outcome);
    if (outcome === 'completed' && (this.#onlyClaims || this.#incoming === undefined))
      supervisor.start(nextConfig, { logStart: this.#cut?.standby });
  }

  /** Releases everything after a switchover that has not completed. */
  async close(): Promise<void> {
    this.#adopter.stop();
    if (this.#incoming !== undefined) await this.#options.supervisor.stop(this.#incoming);
    else this.#nextSource?.close();
    // The incoming replication may have stopped before a session took over the fencer's link.
    await this.#fencer.stop();
  }

  /** The outgoing session, in the steps before the claim. */
  get #session(): ReplicaSession {
    const session = this.#outgoing?.session;
    if (session === undefined)
      throw new SyncerError('SWITCHOVER_FAILED', 'replication has stopped');
    return session;
  }

  async #transferLeadership({ node, log, promotable }: ReplicaSession, cut: Cut): Promise<void> {
    const { plan, signal } = this.#options;
    if (log.lastIndex < cut.source.index) {
      const text =
        "the switchover is unfinished, and this data directory lacks the source's last entries: start the instance that began it";
      throw new SyncerError('SWITCHOVER_UNDER_WAY', text);
    }
    node.holdWrites();
    node.committed(cut.source.index);
    if (!promotable.hasEndedReplication) await promotable.endReplication(false, signal);
    const { learner, virtual } = plan.standby;
    await promotable.transferLeadership(signal, {
      additions: () => [encodeAddition(learner, requestId(virtual[0].id))],
      stragglerMs: STRAGGLER_MS,
    });
  }

  /** Runs the old direction without its source, after a crash or the loss of the active role. */
  async #startOffline(): Promise<ReplicaSession> {
    const { plan, supervisor, signal } = this.#options;
    if (this.#outgoing !== undefined) await supervisor.stop(this.#outgoing);
    const arrangement = { learner: membershipOf(plan.source), cluster: plan.standby };
    this.#outgoing = supervisor.start(this.#context.config, { arrangement });
    return await this.#outgoing.opened(signal);
  }

  #newAdopter(): Adopter {
    const { plan, http } = this.#options;
    const { source: cluster, termLimit } = plan;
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
    const virtual = this.#options.plan.source.virtual.map(({ id }) => id);
    while (this.#checkedIndex < last) {
      const entries = await this.#session.log.read(this.#checkedIndex + 1, last, READ_BYTES);
      if (entries.some(entry => isForeignChange(entry, virtual)))
        throw new SyncerError('SWITCHOVER_FAILED', "the source's members have changed");
      this.#checkedIndex += entries.length;
    }
  }

  #timeout(): SyncerError {
    return new SyncerError('SWITCHOVER_FAILED', `timed out waiting for ${this.waitingFor()}`);
  }

  /** Gives the incoming replication a leader's record, so that no member needs a snapshot. */
  async #prepareDirectory(cut: Cut): Promise<void> {
    const { source, standby, termLimit } = this.#options.plan;
    const { dataDir } = this.#options.nextConfig;
    if ((await readRecordSummary(dataDir.standby)) !== undefined) return;
    await mkdir(dataDir.path, { recursive: true, mode: 0o700 });
    if (!this.#onlyClaims) await dataDir.identity.write(identityOf(membershipOf(standby)));
    const scope = {
      source: standby.clusterId,
      standby: source.clusterId,
      learner: standby.learner.id,
      members: standby.real.map(({ id }) => id),
    };
    await writeRecord(dataDir.standby, scope, claimRecord(cut, termLimit));
  }

  #startIncoming(cut: Cut): Replication {
    const { plan, supervisor, nextConfig, onLeaderRecord } = this.#options;
    const cluster = this.#claimed;
    const { virtual } = cluster;
    const handover = {
      claim: claimOf(cut, virtual, plan.source.learner.id, () => requestId(virtual[0].id)),
      fencer: this.#fencer,
      sourceReady: this.#onlyClaims ? undefined : untilAborted(this.#sourceReady.signal),
      onRecord: onLeaderRecord,
    };
    const source = this.#nextSource;
    const arrangement = { learner: membershipOf(plan.standby), cluster, handover, source };
    return supervisor.start(nextConfig, { arrangement, logStart: cut.standby });
  }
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
