import { hostname } from 'node:os';
import { SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import type { TlsSource } from '../../base/tls/tls.ts';
import { repeat } from '../../base/util/pause.ts';
import { retry } from '../../base/util/retry.ts';
import { advertiseUrls, instanceUrl, standbyAdvertiseUrls } from '../../config/own-urls.ts';
import type { ModeContext } from '../../server/mode.ts';
import type { HaStatus } from '../../server/status/ha-status.ts';
import type { LearnerMembership } from '../../sources/raft/learner-member.ts';
import type { SourceAccess } from '../../sources/raft/source-access.ts';
import { followUnlessDiverged } from '../../storage/data-dir/divergence.ts';
import type { Storage } from '../../storage/data-dir/storage.ts';
import { PeerHttp } from '../../transport/peer-http.ts';
import { activeAmong, type InstanceInfo } from '../cluster/instance-info.ts';
import { firstOwnMember, isOwn, ledBy, otherMembers } from '../cluster/own-members.ts';
import { isBeingPromoted, isUnmarked, requireNoPromotion } from '../cluster/promotion-mark.ts';
import { requireMajority, type StandbyCluster } from '../cluster/standby-cluster.ts';
import { formerMembership, verifySourceHistory } from '../control/former-membership.ts';
import type { SwitchoverProgress } from '../core/switchover.ts';
import type { Promoter } from '../promote/promoter.ts';
import type { InstanceList } from '../records/instance-list.ts';
import { dropPromotion, type RecordSummary, readRecordSummary } from '../records/leader-record.ts';
import type { ReplicaSession } from '../session/session.ts';
import type { ReplicaSessionOptions } from '../session/session-options.ts';
import { ActivePeriod } from './active-period.ts';
import { Feed } from './feed.ts';
import { FeedFollower } from './follower.ts';
import { InstanceFinder } from './instance-finder.ts';
import { notActive, type PassiveOutcome, PassivePeriod } from './passive-period.ts';
import { replaceLearner } from './replace-learner.ts';
import { TakeoverLink } from './takeover-link.ts';

const FIND_MS = 200;
/** The backoff after takeovers that never caught up, each of which changes the source's members. */
const FIRST_BACKOFF_MS = 1_000;
const MAX_BACKOFF_MS = 30_000;

/** What a process knows about the instances, whatever the direction of replication. */
export interface InstanceGroup {
  readonly instances: InstanceList;
  /** The step of the unfinished switchover, whichever instance runs it; undefined if there is none. */
  readonly switchoverStep: () => SwitchoverProgress['step'] | undefined;
}

type SessionStart = Pick<ReplicaSessionOptions, 'cluster' | 'learner' | 'handover'>;

/** How an instance has become active. With neither, it resumes a promotion. */
interface Activation {
  readonly takeover?: TakeoverLink;
  readonly isHandover?: boolean;
  readonly isOffline: boolean;
}

/** What an instance uses of its `Replication`. */
export interface InstanceHost {
  readonly source: SourceAccess;
  readonly sourceId: bigint;
  readonly group: InstanceGroup;
  readonly standbyTls: TlsSource;
  readonly storage: Storage;
  readonly promoter: Promoter;
  /** Reads the standby's membership. Throws STANDBY_REMOVED after a complete promotion. */
  readonly discoverStandby: (hasEndedReplication: boolean) => Promise<StandbyCluster>;
  /** Runs one session, which `session` returns meanwhile. */
  readonly runSession: (
    parts: SessionStart & Pick<ReplicaSessionOptions, 'isOffline' | 'signal' | 'ha'>,
  ) => Promise<void>;
  readonly session: () => ReplicaSession | undefined;
}

/**
 * One instance under --ha. It alternates between a `PassivePeriod` and an `ActivePeriod`. Read
 * core/takeover.ts for the election, and feed.ts for what the passive instances copy.
 */
export class Instance {
  readonly #context: ModeContext;
  readonly #host: InstanceHost;
  readonly #http: PeerHttp;
  readonly #finder: InstanceFinder;
  readonly #follower: FeedFollower;
  #summary: RecordSummary | undefined;
  #active: ActivePeriod | undefined;
  #passive: PassivePeriod | undefined;
  #feed: Feed | undefined;
  #takeovers = 0;
  #failedTakeovers = 0;

  constructor(context: ModeContext, host: InstanceHost) {
    const { config, logger } = context;
    this.#context = context;
    this.#host = host;
    this.#http = new PeerHttp(host.standbyTls);
    const file = config.dataDir.learnerUrls;
    this.#finder = new InstanceFinder({ http: this.#http, file, logger });
    this.#follower = new FeedFollower(context, host.storage, host.sourceId);
  }

  get isActive(): boolean {
    return this.#active !== undefined;
  }

  /** Returns undefined unless this instance is active, and has its learner at that source. */
  feedOf(sourceId: bigint): Feed | undefined {
    return sourceId === this.#host.sourceId ? this.#feed : undefined;
  }

  get status(): HaStatus {
    const own = this.#info;
    const active = this.isActive ? own : activeAmong(this.#finder.others);
    const common = {
      replica: own.name,
      takeovers: this.#takeovers,
      ...(active && { writer: { name: active.name, url: active.url } }),
    };
    if (this.isActive)
      return { role: 'writer', ...common, standbys: this.#feed?.followerCount ?? 0 };
    const blocker = this.#passive?.blocker;
    return {
      role: active ? 'standby' : 'candidate',
      ...common,
      standby: this.#follower.status,
      ...(blocker && { blocker }),
    };
  }

  /** Throws PROMOTE_STANDBY if another instance is active. If none is, this one will take over. */
  requireNoOtherActive(): void {
    const other = this.isActive ? undefined : activeAmong(this.#finder.others);
    if (other !== undefined) throw notActive(other);
  }

  /**
   * Returns true if the standby was promoted by another instance, and false on a normal stop.
   *
   * @param claiming makes the instance active at once, because its switchover claims the standby
   */
  async run(first: StandbyCluster, claiming?: SessionStart): Promise<boolean> {
    const { config, signal } = this.#context;
    try {
      for (let cluster = first; ; ) {
        const outcome = await this.#runPeriods(cluster, cluster === first ? claiming : undefined);
        if (outcome === 'promoted' || signal.aborted) return outcome === 'promoted';
        const summary = await readRecordSummary(config.dataDir.standby);
        const isPromoting = summary?.hasEndedReplication === true || isBeingPromoted(cluster);
        cluster = await this.#host.discoverStandby(isPromoting);
      }
    } catch (error) {
      const isPromoted = (await config.dataDir.standbyPromoted.read()) !== undefined;
      if (isPromoted && toSyncerError(error).code === 'STANDBY_REMOVED') return true;
      throw error;
    } finally {
      this.#http.close();
    }
  }

  /** A rollback does not count, because it may wait for a dead source. */
  get #isSwitchingOver(): boolean {
    const step = this.#host.group.switchoverStep();
    return step !== undefined && step !== 'rolling-back';
  }

  get #info(): InstanceInfo {
    const { config } = this.#context;
    const { lastTerm = 0, hasEndedReplication = false } = this.#summary ?? {};
    return {
      name: config.instanceName ?? hostname(),
      url: instanceUrl(config),
      learnerUrls: [...advertiseUrls(config)],
      rank: 2 * lastTerm + Number(hasEndedReplication),
      ...(this.#active && { active: this.#active.info }),
    };
  }

  /** Runs a passive period and the active one that may follow it, or only an active one. */
  async #runPeriods(
    cluster: StandbyCluster,
    claiming: SessionStart | undefined,
  ): Promise<PassiveOutcome | undefined> {
    const { config, logger } = this.#context;
    const end = new AbortController();
    const signal = AbortSignal.any([this.#context.signal, end.signal]);
    const context = { ...this.#context, signal };
    const find = (): Promise<void> => this.#findOthers(cluster, signal);
    this.#summary = await readRecordSummary(config.dataDir.standby);
    const takeover = claiming === undefined ? this.#createLink(cluster) : undefined;
    let finding: Promise<void> = Promise.resolve();
    let outcome: PassiveOutcome | undefined;
    try {
      const what = "read the standby's etcd version";
      await retry(async () => await takeover?.link.start(), { logger, signal, what });
      if (claiming === undefined) await find();
      finding = repeat(find, FIND_MS, signal);
      // The error is thrown below.
      finding.catch(() => end.abort());
      if (claiming === undefined) outcome = await this.#runPassive(context, cluster, takeover);
      else
        await this.#runActive(
          context,
          { isHandover: true, isOffline: false },
          async () => claiming,
        );
      if (outcome === 'resume-promotion') {
        await takeover?.stop();
        await this.#resumePromotion(context);
      } else if (takeover !== undefined && (outcome === 'elected' || outcome === 'offline'))
        await this.#takeOver(context, takeover, outcome === 'offline');
    } finally {
      end.abort();
      await takeover?.stop();
    }
    await finding;
    return outcome;
  }

  async #findOthers(cluster: StandbyCluster, signal: AbortSignal): Promise<void> {
    const members = otherMembers(cluster, standbyAdvertiseUrls(this.#context.config));
    const urls = members.flatMap(({ peerUrls }) => peerUrls);
    const responding = await this.#finder.poll(urls, cluster.clusterId, signal);
    const haveAllResponded = members.every(({ peerUrls }) =>
      peerUrls.some(url => responding.includes(url)),
    );
    const found = this.#finder.others.map(({ url }) => url);
    // A promotion removes virtual members, and with them the instances that could be found there.
    await this.#host.group.instances.update(found, haveAllResponded && !isBeingPromoted(cluster));
  }

  /** Returns undefined if a promotion has removed this instance's virtual members. */
  #createLink(cluster: StandbyCluster): TakeoverLink | undefined {
    const { config, logger, errors } = this.#context;
    const ownUrls = standbyAdvertiseUrls(config);
    const isPromoting = this.#summary?.hasEndedReplication === true || isBeingPromoted(cluster);
    if (!isPromoting) requireMajority(cluster);
    else if (!cluster.virtual.some(member => isOwn(member, ownUrls))) return undefined;
    return new TakeoverLink({
      cluster: ledBy(cluster, firstOwnMember(cluster, ownUrls)),
      listenUrls: config.standbyListenPeerUrls,
      http: this.#http,
      tls: this.#host.standbyTls,
      allowed: { commonNames: config.peerCertAllowedCn, hostnames: config.peerCertAllowedHostname },
      logger,
      describeInstance: () => this.#info,
      onStranger: error => void errors.record(error),
    });
  }

  #runPassive(
    context: ModeContext,
    cluster: StandbyCluster,
    takeover: TakeoverLink | undefined,
  ): Promise<PassiveOutcome | undefined> {
    const { source, sourceId, promoter } = this.#host;
    const failures = this.#failedTakeovers;
    this.#passive = new PassivePeriod(context, {
      sourceId,
      sourceClient: source.client,
      cluster,
      http: this.#http,
      takeover,
      follower: this.#follower,
      promoter,
      isSwitchingOver: () => this.#isSwitchingOver,
      summary: this.#summary,
      onRecord: summary => {
        this.#summary = summary;
      },
      own: () => this.#info,
      others: () => this.#finder.others,
      backoffMs: failures && Math.min(MAX_BACKOFF_MS, FIRST_BACKOFF_MS * 2 ** (failures - 1)),
    });
    return this.#passive.run();
  }

  async #takeOver(context: ModeContext, takeover: TakeoverLink, isOffline: boolean): Promise<void> {
    const { source, sourceId: clusterId } = this.#host;
    const { cluster } = takeover;
    await this.#runActive(context, { takeover, isOffline }, async signal => {
      await requireNoPromotion(this.#http, cluster);
      if (isOffline) return { cluster, learner: this.#formerLearner };
      const formerId = this.#summary?.learner;
      const learner = await replaceLearner(context, { source, clusterId, formerId, signal });
      await verifySourceHistory(context, { source, learner, formerId, signal });
      return { cluster, learner };
    });
  }

  /**
   * A promotion removes all virtual members but the one that led when it began. Its successor
   * therefore leads as that member too, whichever instance owns it.
   */
  async #resumePromotion(context: ModeContext): Promise<void> {
    await this.#runActive(context, { isOffline: true }, async () => {
      const found = await this.#host.discoverStandby(true);
      const leader = found.virtual.find(({ id }) => id === this.#summary?.leader);
      return { cluster: ledBy(found, leader ?? found.virtual[0]), learner: this.#formerLearner };
    });
  }

  /** The learner through which the standby received its entries, whichever instance ran it. */
  get #formerLearner(): LearnerMembership {
    const { learner: memberId = 0n, members = [] } = this.#summary ?? {};
    const peerUrls = advertiseUrls(this.#context.config);
    return formerMembership({ clusterId: this.#host.sourceId, memberId, peerUrls }, members);
  }

  async #runActive(
    context: ModeContext,
    { takeover, isHandover = false, isOffline }: Activation,
    prepare: (signal: AbortSignal) => Promise<SessionStart>,
  ): Promise<void> {
    const { config, logger } = context;
    const { dataDir } = config;
    const { storage, session, runSession } = this.#host;
    const others = (): readonly InstanceInfo[] => this.#finder.others;
    const mustStay = (): boolean => (isHandover ? this.#isSwitchingOver : takeover === undefined);
    const period = new ActivePeriod(context, { takeover, isOffline, mustStay, session, others });
    const { signal } = period;
    const feed = new Feed({ log: storage.log, dataDir, logger });
    const replicate = async (): Promise<void> => {
      const parts = await prepare(signal);
      await feed.shareFiles();
      this.#feed = feed;
      const confirmYield = (): boolean => period.confirmYield(isBeingPromoted(parts.cluster));
      const ha = { takeover, feed, describeInstance: () => this.#info, confirmYield };
      await runSession({ ...parts, isOffline, signal, ha });
      if (period.isPromotionRejected) await this.#abandonPromotion(parts.cluster);
    };
    this.#active = period;
    if (!isHandover) this.#takeovers += 1;
    logger.info({ offline: isOffline }, 'this instance is now active');
    try {
      await period.run(() => followUnlessDiverged(dataDir, replicate, async () => undefined));
    } catch (error) {
      // If the failure left a marker, the passive instances must stop too, and not take over.
      await feed
        .shareFiles()
        .catch((cause: unknown) => context.errors.report(toSyncerError(cause)));
      throw error;
    } finally {
      feed.close();
      this.#feed = undefined;
      this.#active = undefined;
    }
    if (!isOffline) this.#failedTakeovers = period.hasCaughtUp ? 0 : this.#failedTakeovers + 1;
  }

  /** Drops the recorded promotion, unless it may have been marked. It is then resumed again. */
  async #abandonPromotion(cluster: StandbyCluster): Promise<void> {
    const { config, errors, promotions } = this.#context;
    const request = promotions.current?.request;
    const isAbandoned = await isUnmarked(this.#http, cluster);
    if (isAbandoned) await dropPromotion(config.dataDir.standby);
    promotions.clear();
    if (!isAbandoned) return;
    const text =
      'an interrupted promotion was abandoned, because another instance has led the standby since: the standby is not promoted, so run `etcd-syncer promote` again if it should be';
    const error = new SyncerError('PROMOTE_CALLED_OFF', text);
    errors.report(error);
    if (request !== undefined) this.#host.promoter.onAbandoned(request, error);
  }
}
