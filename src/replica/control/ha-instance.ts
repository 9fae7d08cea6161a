import { hostname } from 'node:os';
import { errorText, SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import type { Member } from '../../base/model/changes.ts';
import { backoffMs } from '../../base/util/backoff.ts';
import { pause, repeat } from '../../base/util/pause.ts';
import { required } from '../../base/util/required.ts';
import { retry } from '../../base/util/retry.ts';
import { advertiseUrls, instanceUrl, standbyAdvertiseUrls } from '../../config/own-urls.ts';
import { blockerAt, type HaStatus } from '../../status/ha-status.ts';
import type { LearnerMembership } from '../../learner/membership/learner-member.ts';
import type { ModeContext } from '../../server/mode.ts';
import type { ClusterIds } from '../../server/same-clusters.ts';
import type { PeerHttp } from '../../transport/peer-http.ts';
import {
  activeAmong,
  type InstanceInfo,
  preferredForFailover,
} from '../member-lists/instance-info.ts';
import { firstOwnMember, isOwn, ledBy, otherMembers } from '../member-lists/own-members.ts';
import { isBeingPromoted, isUnmarked, requireNoPromotion } from '../member-lists/promotion-mark.ts';
import { requireMajority, type StandbyCluster } from '../member-lists/standby-cluster.ts';
import { chooseMoves } from '../core/enrolment.ts';
import { isOffline, type LeadingRole, type Outcome } from '../core/role.ts';
import { Feed } from '../ha/feed.ts';
import { FeedFollower } from '../ha/follower.ts';
import { InstanceFinder } from '../ha/instance-finder.ts';
import { replaceLearner } from '../ha/replace-learner.ts';
import { TakeoverLink } from '../ha/takeover-link.ts';
import type { InstanceList } from '../records/instance-list.ts';
import { type RecordSummary, readRecordSummary } from '../records/leader-record.ts';
import { type Enrolment, requestEnrolment } from '../adopt/enrolment.ts';
import { ActivePeriod } from './active-period.ts';
import { dropLostPromotion, findStandby } from './find-standby.ts';
import { formerMembership, verifySourceHistory } from './former-membership.ts';
import type { DirectionParts, Instance, SessionStart } from './instance.ts';
import { type PassiveFacts, PassivePeriod } from './passive-period.ts';
import { unlessDiverged } from './unless-diverged.ts';

const FIND_MS = 200;
const ENROL_MS = 500;
/** For takeovers that never caught up, each of which changes the source's members. */
const BACKOFF = { firstMs: 1_000, maxMs: 30_000 };

/** What stays open from a passive period into the active one that follows it. */
interface Round {
  /** Its signal is also aborted when the round ends. */
  readonly context: ModeContext;
  readonly end: AbortController;
  readonly cluster: StandbyCluster;
  readonly takeover: TakeoverLink | undefined;
  /** Polls the other instances. If it fails, it ends the round. */
  finding?: Promise<void>;
}

/**
 * The roles of an instance under --ha. Read ../core/takeover.ts for the election, and ../ha/feed.ts
 * for what the passive instances copy.
 */
export class HaInstance implements Instance {
  readonly #context: ModeContext;
  readonly #parts: DirectionParts;
  readonly #instances: InstanceList;
  readonly #http: PeerHttp;
  readonly #finder: InstanceFinder;
  readonly #follower: FeedFollower;
  #summary: RecordSummary | undefined;
  #round: Round | undefined;
  #active: ActivePeriod | undefined;
  #passive: PassivePeriod | undefined;
  #feed: Feed | undefined;
  #lostLearner: bigint | undefined;
  /** Why this instance has no virtual member yet. */
  #notEnrolled: SyncerError | undefined;
  #takeovers = 0;
  #failedTakeovers = 0;

  constructor(context: ModeContext, parts: DirectionParts, instances: InstanceList) {
    const { config, logger } = context;
    this.#context = context;
    this.#parts = parts;
    this.#instances = instances;
    this.#http = parts.standbyPeers.http;
    const file = config.dataDir.learnerUrls;
    const knowsLearner = (): boolean => this.#summary?.learner !== undefined;
    this.#finder = new InstanceFinder({ http: this.#http, file, knowsLearner, logger });
    this.#follower = new FeedFollower(context, parts.storage, parts.sourceId);
  }

  /** undefined if this instance is active, or none is. */
  get otherActive(): InstanceInfo | undefined {
    return this.#active ? undefined : activeAmong(this.#finder.others);
  }

  get clusters(): ClusterIds {
    return { source: this.#parts.sourceId, destination: this.#parts.cluster.clusterId };
  }

  get status(): HaStatus {
    const own = this.#info;
    const active = this.#active ? own : this.otherActive;
    const common = {
      replica: own.name,
      takeovers: this.#takeovers,
      ...(active && { writer: { name: active.name, url: active.url } }),
    };
    if (this.#active)
      return { role: 'writer', ...common, passive_instances: this.#feed?.followerCount ?? 0 };
    const blocker = blockerAt('destination', this.#notEnrolled) ?? this.#passive?.blocker;
    const preferred = active ? undefined : this.#preferred;
    return {
      role: active ? 'passive' : 'candidate',
      ...common,
      ...(preferred && { preferred: { name: preferred.name, url: preferred.url } }),
      ...(this.#summary?.endReason?.kind === 'promotion' && { promoting: true }),
      passive: this.#follower.status,
      ...(blocker && { blocker }),
    };
  }

  get passive(): PassiveFacts | undefined {
    return this.#passive?.facts;
  }

  feedOf(sourceId: bigint): Feed | undefined {
    return sourceId === this.#parts.sourceId ? this.#feed : undefined;
  }

  /** Moves virtual members to another instance. Returns why that is not possible now. */
  enrol({ source, standby, urls }: Enrolment): string | undefined {
    const { config, logger } = this.#context;
    const session = this.#active && this.#parts.opened()?.session;
    if (session === undefined) return 'the other instance is not active';
    const { clusterId, real, virtual } = session.cluster;
    if (source !== this.#parts.sourceId || standby !== clusterId)
      return 'the other instance replicates between other clusters';
    if ([...real, ...virtual].some(member => isOwn(member, urls)))
      return 'a member has one of its URLs already';
    const ownerOf = (member: Member): string =>
      isOwn(member, standbyAdvertiseUrls(config))
        ? 'self'
        : this.#finder.ownerAt(member.peerUrls[0] ?? '');
    const moves = chooseMoves(virtual, ownerOf, urls);
    if (moves.length === 0)
      return `the standby has ${virtual.length} virtual members, and so room for as many instances`;
    if (!session.node.requests.moveVirtualMembers(moves))
      return 'the standby is being seeded, or its members are changing';
    logger.info(
      { urls: urls.slice(0, moves.length) },
      'moving virtual members to another instance',
    );
    return undefined;
  }

  async wait(): Promise<Outcome> {
    const { context, cluster, takeover } = await this.#beginRound('passive');
    const { source, sourceId, promoter, state } = this.#parts;
    this.#passive = new PassivePeriod(context, {
      sourceId,
      sourceClient: source.client,
      cluster,
      http: this.#http,
      takeover,
      log: this.#parts.storage.log,
      follower: this.#follower,
      promoter,
      state,
      summary: this.#summary,
      onRecord: summary => {
        this.#summary = summary;
      },
      own: () => this.#info,
      others: () => this.#finder.others,
      preferred: () => this.#preferred,
      backoffMs: backoffMs(this.#failedTakeovers, BACKOFF),
    });
    return await this.#passive.run();
  }

  async lead(
    role: LeadingRole,
    runSession: (start: SessionStart) => Promise<void>,
  ): Promise<Outcome> {
    const round = this.#round ?? (await this.#beginRound('claiming'));
    const { config, logger, errors } = this.#context;
    const { dataDir } = config;
    const { storage, state, opened, dispatch } = this.#parts;
    if (role === 'promoting') await round.takeover?.stop();
    const takeover = role === 'promoting' ? undefined : round.takeover;
    const others = (): readonly InstanceInfo[] => this.#finder.others;
    const own = (): InstanceInfo => this.#info;
    const period = new ActivePeriod(round.context, { role, takeover, state, opened, own, others });
    const feed = new Feed({ log: storage.log, dataDir, logger });
    const replicate = async (): Promise<void> => {
      const start = await this.#prepare(role, takeover?.cluster ?? round.cluster, period.signal);
      if (start === undefined) return;
      await feed.shareFiles();
      this.#feed = feed;
      const confirmYield = (): boolean => period.confirmYield(isBeingPromoted(start.cluster));
      await runSession({
        ...start,
        ha: { takeover, feed, describeInstance: own, confirmYield },
      });
      if (period.isPromotionOvertaken)
        await dispatch({
          kind: 'promotion-overtaken',
          isUnmarked: await isUnmarked(this.#http, start.cluster),
        });
    };

    this.#active = period;
    if (role !== 'claiming') this.#takeovers += 1;
    logger.info({ offline: isOffline(role) }, 'this instance is now active');
    try {
      await period.run(() => unlessDiverged(state(), dataDir, replicate));
    } catch (error) {
      // If the failure left a marker, the passive instances must stop too, and not take over.
      await feed.shareFiles().catch((cause: unknown) => errors.report(toSyncerError(cause)));
      throw error;
    } finally {
      feed.close();
      this.#feed = undefined;
      this.#active = undefined;
    }
    round.context.signal.throwIfAborted();
    await dispatch({ kind: 'leadership-lost' });
    if (period.hasLostLearner) this.#lostLearner = opened()?.session.learner.memberId;
    if (!isOffline(role))
      this.#failedTakeovers = period.hasCaughtUp ? 0 : this.#failedTakeovers + 1;
    return { kind: 'deposed' };
  }

  async close(): Promise<void> {
    this.#round?.end.abort();
    await this.#round?.takeover?.stop();
    await this.#round?.finding;
  }

  get #preferred(): InstanceInfo | undefined {
    return preferredForFailover(
      { rank: this.#rank, index: this.#failoverIndex },
      this.#finder.others,
    );
  }

  /** 0 if this instance's log does not continue the standby's. */
  get #failoverIndex(): number {
    const { confirmed, lacks_entries } = this.#follower.status;
    return lacks_entries || this.#summary?.learner === undefined ? 0 : confirmed;
  }

  /** Two instances can be active at once during a promotion, and `#summary` is then outdated. */
  get #rank(): number {
    const leader = this.#active && this.#parts.opened()?.session.node.leader;
    if (leader?.hasEndedReplication) return 2 * leader.lastPosition.term + 1;
    const { lastTerm = 0, endReason } = this.#summary ?? {};
    return 2 * lastTerm + Number(endReason !== undefined);
  }

  get #info(): InstanceInfo {
    const { config } = this.#context;
    const canFailOver = !this.#active && this.#passive?.blocker?.side !== 'destination';
    return {
      name: config.instanceName ?? hostname(),
      url: instanceUrl(config),
      learnerUrls: [...advertiseUrls(config)],
      rank: this.#rank,
      ...(canFailOver && { failoverIndex: this.#failoverIndex }),
      ...(this.#active && { active: this.#active.info }),
    };
  }

  /** The learner through which the standby received its entries, whichever instance ran it. */
  get #formerLearner(): LearnerMembership {
    const { learner: memberId = 0n, members = [] } = this.#summary ?? {};
    const peerUrls = advertiseUrls(this.#context.config);
    return formerMembership({ clusterId: this.#parts.sourceId, memberId, peerUrls }, members);
  }

  /** Ends the previous round. A claim needs no takeover, and does not wait for the other instances. */
  async #beginRound(role: 'passive' | 'claiming'): Promise<Round> {
    const { config, logger } = this.#context;
    await this.close();
    this.#summary = await readRecordSummary(config.dataDir.standby);
    const previous = this.#round?.cluster;
    const found = previous
      ? await this.#findStandby(this.#isPromoting(previous))
      : this.#parts.cluster;
    const cluster = role === 'passive' ? await this.#untilEnrolled(found) : found;
    const end = new AbortController();
    const signal = AbortSignal.any([this.#context.signal, end.signal]);
    const takeover = role === 'passive' ? this.#createLink(cluster) : undefined;
    const round: Round = { context: { ...this.#context, signal }, end, cluster, takeover };
    this.#round = round;
    const what = "read the standby's etcd version";
    await retry(async () => await takeover?.connection.link.start(), { logger, signal, what });
    const find = (): Promise<void> =>
      this.#findOthers(
        takeover?.cluster ?? this.#parts.opened()?.session.cluster ?? cluster,
        signal,
      );
    if (role === 'passive') await find();
    round.finding = repeat(find, FIND_MS, signal).catch((error: unknown) => end.abort(error));
    return round;
  }

  /** Returns the standby's membership once this instance has a part in it. */
  async #untilEnrolled(found: StandbyCluster): Promise<StandbyCluster> {
    const { config, errors, signal } = this.#context;
    const { sourceId, standbyPeers: peers, askInstances, mayEnrol } = this.#parts;
    for (let cluster = found; ; cluster = await this.#findStandby(false)) {
      const hasMember = cluster.virtual.some(member => isOwn(member, standbyAdvertiseUrls(config)));
      if (hasMember || !mayEnrol || this.#isPromoting(cluster)) {
        this.#notEnrolled = undefined;
        return cluster;
      }
      await this.#findOthers(cluster, signal);
      await askInstances();
      const active = activeAmong(this.#finder.others);
      const reason = active
        ? await requestEnrolment(this.#context, { sourceId, cluster, active, peers, signal }).catch(
            errorText,
          )
        : 'no other instance is active. If all are lost, see `etcd-syncer explain PASSIVE_NOT_ENROLLED`';
      const text = `this instance has no virtual member yet: ${reason ?? 'it has asked for one'}`;
      const isNew = reason !== undefined && text !== this.#notEnrolled?.message;
      const error = new SyncerError('PASSIVE_NOT_ENROLLED', text);
      this.#notEnrolled = error;
      this.#parts.promoter.refuseWaiting(() => error);
      await pause(ENROL_MS, signal);
      if (isNew) errors.report(error);
    }
  }

  #isPromoting(cluster: StandbyCluster): boolean {
    return this.#summary?.endReason !== undefined || isBeingPromoted(cluster);
  }

  /** Throws STANDBY_REMOVED after a complete promotion. */
  #findStandby(hasEndedReplication: boolean): Promise<StandbyCluster> {
    const { sourceId, standbyPeers, cluster } = this.#parts;
    const { signal } = this.#context;
    return findStandby(this.#context, {
      tls: standbyPeers.tls,
      sourceId,
      hasEndedReplication,
      seen: cluster,
      signal,
    });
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
    await this.#instances.update(found, haveAllResponded && !isBeingPromoted(cluster));
  }

  /** Returns undefined if a promotion has removed this instance's virtual members. */
  #createLink(cluster: StandbyCluster): TakeoverLink | undefined {
    const { config } = this.#context;
    const ownUrls = standbyAdvertiseUrls(config);
    if (!this.#isPromoting(cluster)) requireMajority(cluster);
    else if (!cluster.virtual.some(member => isOwn(member, ownUrls))) return undefined;
    return new TakeoverLink(this.#context, {
      cluster: ledBy(cluster, firstOwnMember(cluster, ownUrls)),
      listenUrls: config.standbyListenPeerUrls,
      http: this.#http,
      tls: this.#parts.standbyPeers.tls,
      describeInstance: () => this.#info,
    });
  }

  /** Finds the learner and the virtual member that the role's session acts as, unless it must wait. */
  async #prepare(
    role: LeadingRole,
    cluster: StandbyCluster,
    signal: AbortSignal,
  ): Promise<SessionStart | undefined> {
    const { source, sourceId: clusterId, start } = this.#parts;
    if (role === 'claiming') return { ...required(start.planned, "the switchover's plan"), signal };
    if (role === 'promoting') {
      // A promotion removes all virtual members but the one that led when it began. Its successor
      // therefore leads as that member too, whichever instance owns it.
      const found = await this.#findStandby(true);
      const leader = found.virtual.find(({ id }) => id === this.#summary?.leader);
      // A switchover's promotion is completed in any case, because its source is fenced for good.
      const mayBeLost = leader === undefined && this.#parts.state().switchover === undefined;
      if (mayBeLost && (await dropLostPromotion(this.#context, this.#http, signal)))
        return undefined;
      return {
        cluster: ledBy(found, leader ?? found.virtual[0]),
        learner: this.#formerLearner,
        signal,
      };
    }
    await requireNoPromotion(this.#http, cluster);
    if (role === 'offline') return { cluster, learner: this.#formerLearner, signal };
    const formerId = this.#summary?.learner;
    const { knowsAllLearners } = this.#finder;
    const learner = await replaceLearner(this.#context, {
      source,
      clusterId,
      instances: this.#instances,
      formerId,
      lostId: this.#lostLearner,
      signal,
    }).catch((thrown: unknown) => {
      const error = toSyncerError(thrown);
      if (error.code !== 'SEAT_SLOT_TAKEN' || knowsAllLearners) throw thrown;
      // That learner may belong to an instance that will return, and identify it.
      this.#context.errors.report(error);
      return undefined;
    });
    if (learner === undefined) return undefined;
    const onRetry = (error: SyncerError): void => void this.#context.errors.record(error);
    const knownTerm = this.#parts.storage.log.hardState.term;
    const check = { source, learner, formerId, knownTerm, signal, onRetry };
    await verifySourceHistory(this.#context, check);
    return { cluster, learner, signal };
  }
}
