import { isSourceAccessDenied } from '../../base/errors/error-codes.ts';
import { SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import { pause, repeat } from '../../base/util/pause.ts';
import { required } from '../../base/util/required.ts';
import { LOGIN_RETRY_MS } from '../../etcd/client/auth-token.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { isFatal } from '../../learner/ha/passive-errors.ts';
import { SourceCheck } from '../../learner/ha/source-check.ts';
import { requireSourceLeader } from '../../learner/membership/source-access.ts';
import type { ModeContext } from '../../server/mode.ts';
import { TAKEOVER_GRACE_MS } from '../../server/takeover-grace.ts';
import { blockerAt, type TakeoverBlocker } from '../../status/ha-status.ts';
import { readDivergence } from '../../storage/data-dir/divergence.ts';
import type { PeerHttp } from '../../transport/peer-http.ts';
import { notActive } from '../core/admission.ts';
import {
  type CampaignFacts,
  decidePassive,
  isSwitching,
  lendsVirtualMember,
  type Outcome,
  type PassiveView,
  type State,
} from '../core/role.ts';
import type { FeedFollower } from '../ha/follower.ts';
import type { TakeoverLink } from '../ha/takeover-link.ts';
import { activeAmong, campaignDelayMs, type InstanceInfo } from '../member-lists/instance-info.ts';
import { isBeingPromoted, isUnmarked, promotedElsewhere } from '../member-lists/promotion-mark.ts';
import {
  discoverStandby,
  isSameMembership,
  type StandbyCluster,
} from '../member-lists/standby-cluster.ts';
import { isLogComplete } from '../promote/failover-blocker.ts';
import { readEndMarkers } from '../records/end-markers.ts';
import { type RecordSummary, readRecordSummary } from '../records/leader-record.ts';
import { type Promoter, promotionStage } from './promoter.ts';

const TICK_MS = 25;
const FOLLOW_RETRY_MS = 100;
const PROBE_RETRY_MS = 500;
const MEMBERSHIP_POLL_MS = 5_000;

interface PassivePeriodOptions {
  readonly sourceId: bigint;
  /** The client that a takeover would use. */
  readonly sourceClient: EtcdClient | undefined;
  readonly cluster: StandbyCluster;
  /** A client for the standby's peer ports. */
  readonly http: PeerHttp;
  /** undefined if a promotion has removed this instance's virtual members. */
  readonly takeover: TakeoverLink | undefined;
  readonly log: { readonly lastIndex: number };
  readonly follower: FeedFollower;
  readonly promoter: Promoter;
  readonly state: () => State;
  readonly summary: RecordSummary | undefined;
  readonly onRecord: (summary: RecordSummary | undefined) => void;
  readonly own: () => InstanceInfo;
  readonly others: () => readonly InstanceInfo[];
  /** Returns an instance with newer data, if there is one that could fail over. */
  readonly preferred: () => InstanceInfo | undefined;
  /** How long to refrain from campaigning, after takeovers that failed. */
  readonly backoffMs: number;
}

/** What a takeover for a failover would start from. */
export interface PassiveFacts extends CampaignFacts {
  readonly cluster: StandbyCluster;
  readonly hasQuorum: boolean;
  readonly hasCompleteLog: boolean;
}

/** One period as a passive instance: follows the active one, and acts on `decidePassive`. */
export class PassivePeriod {
  readonly #context: ModeContext;
  readonly #options: PassivePeriodOptions;
  readonly #end = new AbortController();
  readonly #signal: AbortSignal;
  readonly #sourceCheck: SourceCheck;
  readonly #startedMs = performance.now();
  #summary: RecordSummary | undefined;
  #outcome: Outcome | undefined;
  /** Since when a takeover has been needed; undefined while the active instance is working. */
  #neededSinceMs: number | undefined;
  /** The source is probed again for each takeover. */
  #source: PassiveView['source'] = 'unknown';
  #probeFailure: SyncerError | undefined;
  #probeDueMs = 0;
  /** The last time at which this instance was not known to reach each cluster. */
  readonly #unreachedMs = { source: 0, standby: 0 };
  #lastError = '';

  constructor(context: ModeContext, options: PassivePeriodOptions) {
    this.#context = context;
    this.#options = options;
    this.#summary = options.summary;
    this.#signal = AbortSignal.any([context.signal, this.#end.signal]);
    this.#sourceCheck = new SourceCheck(context);
  }

  /** Why this instance could not take over now. */
  get blocker(): TakeoverBlocker | undefined {
    const { takeover, state } = this.#options;
    // A promotion or switchover disconnects the clusters on purpose.
    if (this.#signal.aborted || this.#summary?.endReason || isSwitching(state())) return undefined;
    return (
      blockerAt('destination', this.#isActiveBorrowing ? undefined : takeover?.failure) ??
      blockerAt('source', this.#probeFailure ?? this.#sourceCheck.failure)
    );
  }

  /** undefined once the period has ended. */
  get facts(): PassiveFacts | undefined {
    if (this.#signal.aborted) return undefined;
    const { takeover, log } = this.#options;
    return {
      ...this.#campaignFacts,
      cluster: this.#cluster,
      hasQuorum: takeover?.failure === undefined,
      hasCompleteLog: isLogComplete(this.#summary?.requiredSourceIndex, log.lastIndex),
    };
  }

  async run(): Promise<Outcome> {
    const loop = (work: () => Promise<void>, delayMs: number): Promise<void> =>
      repeat(work, delayMs, this.#signal).finally(() => this.#end.abort());
    const { sourceClient } = this.#options;
    // These only read, and may wait long for a dead host, so a takeover does not wait for them.
    void loop(() => this.#probeSource(), TICK_MS);
    void loop(() => this.#checkMembership(), MEMBERSHIP_POLL_MS);
    if (sourceClient !== undefined) void this.#sourceCheck.run(sourceClient, this.#signal);
    await Promise.all([
      loop(() => this.#follow(), FOLLOW_RETRY_MS),
      loop(async () => this.#decide(performance.now()), TICK_MS),
    ]);
    this.#context.signal.throwIfAborted();
    return required(this.#outcome, "the passive period's outcome");
  }

  get #cluster(): StandbyCluster {
    return this.#options.takeover?.cluster ?? this.#options.cluster;
  }

  /** This instance then closes its streams on purpose, and opens them again if the active one dies. */
  get #isActiveBorrowing(): boolean {
    return activeAmong(this.#options.others())?.active?.isBorrowing === true;
  }

  get #campaignFacts(): CampaignFacts {
    const { takeover, cluster } = this.#options;
    const record = this.#summary?.learner === undefined ? 'none' : 'replicating';
    return {
      record: this.#summary?.endReason ? 'ended' : record,
      isPromotionListed: takeover === undefined || isBeingPromoted(cluster),
    };
  }

  #decide(nowMs: number): void {
    const { takeover, promoter, others, state } = this.#options;
    const active = activeAmong(others());
    if (active !== undefined) promoter.refuseWaiting(() => notActive(active));
    const preferred = this.#source === 'unreachable' && this.#options.preferred();
    if (preferred) promoter.refuseWaiting(() => hasOlderData(preferred));
    if (this.#source !== 'reachable') this.#unreachedMs.source = nowMs;
    if (takeover?.failure !== undefined) this.#unreachedMs.standby = nowMs;
    this.#neededSinceMs ??= nowMs;
    const [current, view] = [state(), this.#view(active, nowMs - this.#neededSinceMs)];
    const decision = decidePassive(current, view);
    takeover?.setPaused(lendsVirtualMember(current, view));
    if (decision === 'follow') {
      this.#neededSinceMs = undefined;
      this.#source = 'unknown';
      this.#probeFailure = undefined;
      this.#probeDueMs = 0;
    }
    if (decision === 'follow' || decision === 'wait') takeover?.withdraw();
    else if (decision === 'campaign') takeover?.campaign();
    else if (decision === 'report-promotion') this.#note(promotedElsewhere());
    else this.#finish({ kind: decision });
  }

  #view(active: InstanceInfo | undefined, neededMs: number): PassiveView {
    const { takeover, own, others, backoffMs } = this.#options;
    const health = active?.active?.isImpaired ? 'impaired' : 'working';
    const { source, standby } = this.#unreachedMs;
    const reachedMs = active?.active?.isSourceLost ? Math.max(source, standby) : standby;
    return {
      active: active === undefined ? 'none' : health,
      ...this.#campaignFacts,
      source: this.#source,
      turnMs: neededMs - campaignDelayMs(own(), others()),
      mayActiveRecover: performance.now() - reachedMs < TAKEOVER_GRACE_MS,
      isBackingOff: performance.now() - this.#startedMs < backoffMs,
      isElected: takeover?.isHeld === true,
      isActiveBorrowing: this.#isActiveBorrowing,
    };
  }

  async #follow(): Promise<void> {
    const { follower, others, http, cluster } = this.#options;
    const url = activeAmong(others())?.url;
    if (url === undefined) return;
    // A deposed instance may still be serving its feed.
    const replaced = new AbortController();
    const timer = setInterval(() => {
      if ((activeAmong(others())?.url ?? url) !== url) replaced.abort();
    }, FOLLOW_RETRY_MS);
    const signal = AbortSignal.any([this.#signal, replaced.signal]);
    try {
      await follower.follow(url, signal, {
        standbyId: cluster.clusterId,
        onFiles: () => this.#readFiles(),
        mayDropPromotion: () => isUnmarked(http, this.#cluster),
      });
    } catch (thrown) {
      if (thrown === signal.reason) return;
      const error = toSyncerError(thrown);
      if (isFatal(error.code)) throw error;
      // A new active instance serves its feed only once it has a learner.
      if (!signal.aborted && error.code !== 'PASSIVE_WAITING') this.#note(error);
    } finally {
      clearInterval(timer);
    }
  }

  async #readFiles(): Promise<void> {
    const { dataDir } = this.#context.config;
    const markers = await readEndMarkers(dataDir);
    if (markers !== undefined) return this.#finish({ kind: 'end-marker', ...markers });
    const divergence = await readDivergence(dataDir);
    if (divergence !== undefined) throw divergence;
    this.#summary = await readRecordSummary(dataDir.standby);
    this.#options.onRecord(this.#summary);
  }

  /** Never rejects. */
  async #probeSource(): Promise<void> {
    const sinceMs = this.#neededSinceMs;
    const nowMs = performance.now();
    const isDue =
      nowMs >= this.#probeDueMs || promotionStage(this.#context.promotions) === 'waiting';
    if (sinceMs === undefined || !isDue) return;
    const failure = await requireSourceLeader(this.#context).then(() => undefined, toSyncerError);
    if (sinceMs !== this.#neededSinceMs || this.#signal.aborted) return;
    this.#source = failure === undefined ? 'reachable' : 'unreachable';
    this.#probeFailure = failure;
    // A probe that reaches the source logs in, and the standby may stay down for days.
    if (failure === undefined || isSourceAccessDenied(failure.code))
      this.#probeDueMs = nowMs + Math.min(LOGIN_RETRY_MS, (nowMs - sinceMs) / 2);
    if (failure !== undefined) this.#note(failure);
    // The pause rejects only when the period ends.
    await pause(PROBE_RETRY_MS, this.#signal).catch(() => undefined);
  }

  /** Never rejects. */
  async #checkMembership(): Promise<void> {
    const { http, sourceId, takeover, state } = this.#options;
    if (isSwitching(state())) return;
    try {
      const found = await discoverStandby(http, this.#context.config.standbyPeers, sourceId, true);
      const cluster = this.#cluster;
      const isPromoting = isBeingPromoted(found);
      const isSame = isSameMembership(found, cluster) && isPromoting === isBeingPromoted(cluster);
      if (isSame || this.#signal.aborted) return;
      if (isPromoting || isBeingPromoted(cluster) || !takeover?.follow(found))
        this.#finish({ kind: 'members-changed' });
    } catch (thrown) {
      const error = toSyncerError(thrown);
      if (error.code === 'STANDBY_REMOVED') this.#finish({ kind: 'members-changed' });
      else if (!this.#signal.aborted) this.#note(error);
    }
  }

  #finish(outcome: Outcome): void {
    if (outcome.kind === 'end-marker') this.#outcome = outcome;
    this.#outcome ??= outcome;
    this.#end.abort();
  }

  /** Reports an error, unless it is the same as the last one. */
  #note(error: SyncerError): void {
    if (error.message !== this.#lastError) this.#context.errors.report(error);
    this.#lastError = error.message;
  }
}

function hasOlderData({ name, url }: InstanceInfo): SyncerError {
  const text = `this instance is passive, and ${name} at ${url} has newer data: fail over there, or stop it to use this one`;
  return new SyncerError('PROMOTE_STANDBY', text);
}
