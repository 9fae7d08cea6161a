import { isSourceAccessDenied } from '../../base/errors/error-codes.ts';
import { SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import { pause, repeat } from '../../base/util/pause.ts';
import { LOGIN_RETRY_MS } from '../../config/source-client.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import type { ModeContext } from '../../server/mode.ts';
import { blockerAt, type TakeoverBlocker } from '../../server/status/ha-status.ts';
import { isFatal } from '../../sources/raft/ha/feed-client.ts';
import { SourceCheck } from '../../sources/raft/ha/source-check.ts';
import { requireSourceLeader } from '../../sources/raft/source-access.ts';
import { readDivergence } from '../../storage/data-dir/divergence.ts';
import type { PeerHttp } from '../../transport/peer-http.ts';
import { activeAmong, campaignDelayMs, type InstanceInfo } from '../cluster/instance-info.ts';
import { isBeingPromoted, isUnmarked, promotedElsewhere } from '../cluster/promotion-mark.ts';
import {
  discoverStandby,
  hasSameMembers,
  type StandbyCluster,
} from '../cluster/standby-cluster.ts';
import type { Promoter } from '../promote/promoter.ts';
import { requireNoEndMarker } from '../records/end-markers.ts';
import { type RecordSummary, readRecordSummary } from '../records/leader-record.ts';
import type { FeedFollower } from './follower.ts';
import type { TakeoverLink } from './takeover-link.ts';

const TICK_MS = 25;
const FOLLOW_RETRY_MS = 100;
const PROBE_RETRY_MS = 500;
const MEMBERSHIP_POLL_MS = 5_000;
/** A promotion is resumed without a takeover election, so give the active instance more time. */
const RESUME_DELAY_MS = 1_000;

/** Why a passive period has ended. */
export type PassiveOutcome =
  /** The members elected this instance. `offline` means for a failover, without the source. */
  | 'elected'
  | 'offline'
  /** No instance is active, and the record has an unfinished promotion. */
  | 'resume-promotion'
  | 'promoted'
  | 'membership-changed';

interface PassivePeriodOptions {
  readonly sourceId: bigint;
  /** The client that a takeover would use. */
  readonly sourceClient: EtcdClient | undefined;
  readonly cluster: StandbyCluster;
  /** A client for the standby's peer ports. */
  readonly http: PeerHttp;
  /** undefined if a promotion has removed this instance's virtual members. */
  readonly takeover: TakeoverLink | undefined;
  readonly follower: FeedFollower;
  readonly promoter: Promoter;
  /** A switchover leads both clusters itself, whichever instance runs it. */
  readonly isSwitchingOver: () => boolean;
  readonly summary: RecordSummary | undefined;
  readonly onRecord: (summary: RecordSummary | undefined) => void;
  readonly own: () => InstanceInfo;
  readonly others: () => readonly InstanceInfo[];
  /** How long to refrain from campaigning, after takeovers that failed. */
  readonly backoffMs: number;
}

/**
 * One period as a passive instance. It follows the active instance, and campaigns while there is
 * none or that one is impaired. It campaigns only if it can reach the source itself, or has been
 * asked for a failover, so instances do not take turns while the source is down.
 */
export class PassivePeriod {
  readonly #context: ModeContext;
  readonly #options: PassivePeriodOptions;
  readonly #end = new AbortController();
  readonly #signal: AbortSignal;
  readonly #sourceCheck: SourceCheck;
  readonly #startedMs = performance.now();
  #summary: RecordSummary | undefined;
  #outcome: PassiveOutcome | undefined;
  /** Since when a takeover has been needed; undefined while the active instance is working. */
  #neededSinceMs: number | undefined;
  /** undefined until the source has been probed for this takeover. */
  #hasSource: boolean | undefined;
  #probeFailure: SyncerError | undefined;
  #probeDueMs = 0;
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
    const { takeover, isSwitchingOver } = this.#options;
    // A promotion or switchover disconnects the clusters on purpose.
    if (this.#signal.aborted || this.#summary?.hasEndedReplication || isSwitchingOver())
      return undefined;
    return (
      blockerAt('destination', takeover?.failure) ??
      blockerAt('source', this.#probeFailure ?? this.#sourceCheck.failure)
    );
  }

  /** Returns undefined if the process is stopping. Throws if an end marker arrives. */
  async run(): Promise<PassiveOutcome | undefined> {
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
    return this.#context.signal.aborted ? undefined : this.#outcome;
  }

  #decide(nowMs: number): void {
    const { takeover, promoter, own, others, backoffMs, cluster } = this.#options;
    const active = activeAmong(others());
    if (active !== undefined) promoter.refuseWaiting(() => notActive(active));
    const hasEndedReplication = this.#summary?.hasEndedReplication === true;
    const isLed =
      active !== undefined && (hasEndedReplication || active.active?.isImpaired === false);
    if (isLed || this.#options.isSwitchingOver()) {
      this.#neededSinceMs = undefined;
      this.#hasSource = undefined;
      this.#probeFailure = undefined;
      this.#probeDueMs = 0;
      takeover?.withdraw();
      return;
    }
    this.#neededSinceMs ??= nowMs;
    const waitedMs = nowMs - this.#neededSinceMs - campaignDelayMs(own(), others());
    if (hasEndedReplication) {
      if (waitedMs >= RESUME_DELAY_MS) this.#finish('resume-promotion');
      return;
    }
    if (takeover === undefined || isBeingPromoted(cluster)) {
      this.#note(promotedElsewhere());
      return;
    }
    const isFailover = promoter.isWaiting && this.#summary?.learner !== undefined;
    const isRested = promoter.isWaiting || nowMs - this.#startedMs >= backoffMs;
    const isAble = this.#hasSource === true || (this.#hasSource === false && isFailover);
    if (!(isAble && isRested && waitedMs >= 0)) takeover.withdraw();
    else if (takeover.isHeld) this.#finish(this.#hasSource ? 'elected' : 'offline');
    else takeover.campaign();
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
        mayDropPromotion: () => isUnmarked(http, cluster),
      });
    } catch (thrown) {
      if (thrown === signal.reason) return;
      const error = toSyncerError(thrown);
      if (isFatal(error.code) || error.code === 'STANDBY_DIVERGED') throw error;
      // A new active instance serves its feed only once it has a learner.
      if (!signal.aborted && error.code !== 'STANDBY_EARLY') this.#note(error);
    } finally {
      clearInterval(timer);
    }
  }

  async #readFiles(): Promise<void> {
    const { dataDir } = this.#context.config;
    if ((await dataDir.standbyPromoted.read()) !== undefined) return this.#finish('promoted');
    await requireNoEndMarker(dataDir);
    const divergence = await readDivergence(dataDir);
    if (divergence !== undefined) throw divergence;
    this.#summary = await readRecordSummary(dataDir.standby);
    this.#options.onRecord(this.#summary);
  }

  /** Never rejects. */
  async #probeSource(): Promise<void> {
    const sinceMs = this.#neededSinceMs;
    const nowMs = performance.now();
    const isDue = nowMs >= this.#probeDueMs || this.#options.promoter.isWaiting;
    if (sinceMs === undefined || !isDue) return;
    const failure = await requireSourceLeader(this.#context).then(() => undefined, toSyncerError);
    if (sinceMs !== this.#neededSinceMs || this.#signal.aborted) return;
    this.#hasSource = failure === undefined;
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
    const { http, sourceId, cluster, isSwitchingOver } = this.#options;
    if (isSwitchingOver()) return;
    try {
      const found = await discoverStandby(http, this.#context.config.standbyPeers, sourceId, true);
      const isSame =
        hasSameMembers([...found.real, ...found.virtual], [...cluster.real, ...cluster.virtual]) &&
        isBeingPromoted(found) === isBeingPromoted(cluster);
      if (!isSame) this.#finish('membership-changed');
    } catch (thrown) {
      const error = toSyncerError(thrown);
      if (error.code === 'STANDBY_REMOVED') this.#finish('membership-changed');
      else if (!this.#signal.aborted) this.#note(error);
    }
  }

  #finish(outcome: PassiveOutcome): void {
    if (outcome === 'promoted') this.#outcome = outcome;
    this.#outcome ??= outcome;
    this.#end.abort();
  }

  /** Reports an error, unless it is the same as the last one. */
  #note(error: SyncerError): void {
    if (error.message !== this.#lastError) this.#context.errors.report(error);
    this.#lastError = error.message;
  }
}

export function notActive({ name, url }: InstanceInfo): SyncerError {
  const text = `this instance is passive; the active instance is ${name} at ${url}`;
  return new SyncerError('PROMOTE_STANDBY', text);
}
