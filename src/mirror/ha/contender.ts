import { hostname } from 'node:os';
import type { ErrorCode } from '../../base/errors/error-codes.ts';
import type { ErrorLog } from '../../base/errors/error-log.ts';
import { SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import { type ByteString, utf8ToByteString } from '../../base/model/bytes.ts';
import { pause } from '../../base/util/pause.ts';
import { checkpointKey, readCheckpoint } from '../../checkpoint/checkpoint.ts';
import { seedingOf } from '../../checkpoint/stage.ts';
import type { Checkpoint } from '../../checkpoint/types.ts';
import { isPromoted } from '../../checkpoint/upstream.ts';
import type { Config } from '../../config/options.ts';
import { instanceUrl } from '../../config/own-urls.ts';
import { blockerAt, type HaStatus, type TakeoverBlocker } from '../../status/ha-status.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import type { ClusterIds } from '../../server/same-clusters.ts';
import { refusePromoted, validateHistory } from '../writer/validate-checkpoint.ts';
import type { ElectionFallback } from './election-fallback.ts';
import type { Follower } from './follower.ts';
import {
  campaign,
  type InstanceIdentity,
  isSameInstance,
  type Leader,
  leaderKey,
  learnerRecordKey,
  readLeader,
} from './leader-key.ts';
import { fencedBy, Leadership, type LeadershipOptions } from './leadership.ts';
import { SharedOutage } from './shared-outage.ts';
import { type ContactTimes, hasLostSource, StepDownGrace } from './source-contact.ts';
import { type StepDownAnswer, StepDownRequester } from './step-down-requester.ts';

/*
 * High availability: several etcd-syncer instances elect one active instance, through a leased key
 * at the destination. Only that one writes. Read this file, then leadership.ts.
 *
 * "Leader" and "follower" refer to this election, not to raft. A follower keeps a passive
 * instance's local data current, and is "warm" if a takeover could continue from that data. The
 * roles are `writer` (active), `passive` and `candidate` (no instance is active).
 */

/**
 * How often a passive instance polls the leader key. This bounds the takeover time after a clean
 * shutdown.
 */
const POLL_MS = 200;
/**
 * How long an instance that is not warm waits before it campaigns for a vacant leadership, so that
 * a warm one wins.
 */
const COLD_DELAY_MS = 800;
/**
 * How many lease TTLs the leader key may outlive a crashed instance. It is more than one, because
 * the destination may grant a longer TTL than requested.
 */
const STALE_LEADER_TTLS = 3;
/** How long an instance that stepped down leaves the leadership to the others. */
const STEP_DOWN_DELAY_MS = 10_000;
/**
 * How often a halted instance checks whether an operator has resolved a diverged history, such as
 * that of a source restored from a backup.
 */
const HALTED_POLL_MS = 2_000;
/**
 * Once in this many polls (every 2 s), the destination's checkpoint key is read to see whether the
 * destination has been promoted.
 */
const POLLS_PER_CHECKPOINT = 10;
/** Destination errors that a retry cannot fix. */
const PERMANENT: ReadonlySet<ErrorCode> = new Set([
  'DEST_UNAUTHORISED',
  'DEST_PERMISSION',
  'DEST_PROMOTED',
  'DEST_CHECKPOINT_FORMAT',
  'DEST_CHECKPOINT_OLDER',
  'HISTORY_SUPERSEDED',
  'CONFIG_INVALID',
  'CONFIG_FILE',
  'TLS_FILES',
]);

/** How an instance follows one kind of source while it is passive. */
export interface PassiveRole<Data> {
  /** Opens the local data, and returns the follower that keeps it up to date. */
  readonly openFollower: () => Promise<Follower<Data>>;
  /** Closes the follower's data if this instance exits without becoming active. */
  close(data: Data): Promise<void>;
  /** The longest interval between two messages from a healthy source. */
  readonly heartbeatIntervalMs: number;
  /** Rejects if this instance cannot reach the source. */
  readonly probeSource: () => Promise<unknown>;
  /** Returns why this instance could not use the source now. Unlike `probeSource`, it is free. */
  readonly sourceFailure: () => SyncerError | undefined;
  /** Keeps `sourceFailure` up to date until the signal is aborted, if the follower does not. */
  readonly checkSource?: (signal: AbortSignal) => Promise<void>;
}

export interface ContenderOptions<Data> extends PassiveRole<Data> {
  readonly config: Config;
  readonly clusterId: bigint;
  readonly instanceId: string;
  /** A destination client with short deadlines. */
  readonly client: EtcdClient;
  readonly fallback?: ElectionFallback;
  readonly logger: Logger;
  readonly errors: ErrorLog;
  readonly signal: AbortSignal;
  /**
   * Returns true if this instance should finish an interrupted promotion once it leads. Otherwise
   * it exits with DEST_PROMOTED.
   */
  readonly finishesPromotion: () => boolean;
  /**
   * Returns true if a promotion was requested from this instance. That is one way to resolve a
   * diverged history.
   */
  readonly isPromotionWaiting: () => boolean;
  /**
   * Runs in the background while the election is halted. Its signal is aborted when the halt ends.
   */
  readonly whileHalted?: (follower: Follower<Data>, signal: AbortSignal) => Promise<void>;
}

/**
 * `other-active` follows each poll that finds another instance active. A promotion stops the follower
 * for good, so after `undone` the instance has to start again.
 */
export type ElectionEvent = 'other-active' | 'halted' | 'resumed' | 'undone';

/** A period in which this instance is the active one. */
export interface ContenderPeriod<Data> {
  readonly leadership: Leadership;
  /** The data that this instance kept while it was passive. The receiver must close it. */
  readonly data: Data;
  /**
   * Aborted with DEST_FENCED when another instance has taken over, or with SOURCE_UNHEARD when this
   * one steps down because it has lost contact with the source.
   */
  readonly signal: AbortSignal;
  /** Ends the period. Nothing may be written to the destination afterwards. */
  readonly resign: () => Promise<void>;
  /**
   * Announces a planned delay before the learner is added. Until then, a silent source is no reason
   * to step down.
   */
  readonly learnerDueIn: (delayMs: number) => void;
}

/** The contender's own state for the current period. */
interface PeriodState {
  /**
   * When the period started, or when the learner was or will be added. Silence before that time
   * does not count as a lost source.
   */
  learnerDueMs: number;
  readonly lost: AbortController;
  readonly leadership: Leadership;
}

/**
 * One of several instances with the same source and destination. It is passive until it wins the
 * election, and then writes until another instance takes over.
 */
export class Contender<Data> {
  readonly #options: ContenderOptions<Data>;
  readonly #leaderKey: ByteString;
  readonly #checkpointKey: ByteString;
  readonly self: InstanceIdentity;
  /**
   * Key of the record that tells the next active instance which member of the source is the
   * learner.
   */
  readonly recordKey: ByteString;
  #notify: (event: ElectionEvent) => void = () => undefined;
  #leader: Leader | undefined;
  #follower: Follower<Data> | undefined;
  readonly #stepDownRequester: StepDownRequester;
  readonly #stepDownGrace = new StepDownGrace();
  #takeovers = 0;
  #period: PeriodState | undefined;
  #hasSteppedDown = false;
  #isPromoted = false;
  /** True if no instance is active, and a rehearsing standby allows no election. */
  #isStranded = false;
  /** Set while no instance may lead, until an operator has resolved this error. */
  #haltReason: SyncerError | undefined;
  /** Why the latest poll of the leader key failed. */
  #pollFailure: SyncerError | undefined;
  #checksEnded: AbortController | undefined;
  #haltEnded: AbortController | undefined;

  constructor(options: ContenderOptions<Data>) {
    const { config, clusterId, instanceId } = options;
    const prefix = utf8ToByteString(config.checkpointPrefix);
    this.#options = options;
    this.#stepDownRequester = new StepDownRequester(options);
    this.#leaderKey = leaderKey(prefix, clusterId);
    this.#checkpointKey = checkpointKey(prefix, clusterId);
    this.recordKey = learnerRecordKey(prefix, clusterId);
    this.self = {
      id: instanceId,
      name: instanceNameOf(config),
      url: instanceUrl(config),
    };
  }

  get clusters(): ClusterIds & { readonly source: bigint } {
    const { clusterId, client } = this.#options;
    // The destination may have failed over since a passive instance last wrote to it.
    const named = this.#period === undefined ? this.#leader?.destination : undefined;
    return { source: clusterId, destination: client.clusterId && (named ?? client.clusterId) };
  }

  get status(): HaStatus {
    const writer = this.#period === undefined ? this.#leader : this.self;
    const passiveRole = writer === undefined ? 'candidate' : 'passive';
    const blocker = this.#blocker;
    return {
      role: this.#period === undefined ? passiveRole : 'writer',
      replica: this.self.name,
      ...(writer === undefined ? {} : { writer: { name: writer.name, url: writer.url } }),
      takeovers: this.#takeovers,
      ...(this.#isPromoted && { promoted: true }),
      ...(this.#haltReason === undefined ? {} : { halted: this.#haltReason.message }),
      ...(this.#follower === undefined ? {} : { passive: this.#follower.status }),
      ...(blocker && { blocker }),
    };
  }

  get #blocker(): TakeoverBlocker | undefined {
    if (this.#follower === undefined || this.#isPromoted) return undefined;
    return (
      blockerAt('source', this.#haltReason) ??
      blockerAt('destination', this.#pollFailure) ??
      blockerAt('source', this.#options.sourceFailure())
    );
  }

  /** True if this instance neither holds the leadership nor can win it, and follows no other. */
  get isStranded(): boolean {
    return this.#period === undefined ? this.#isStranded : !this.#period.leadership.isHeld;
  }

  /** True if this instance is passive, and a takeover could continue from its data. */
  get isWarm(): boolean {
    return this.#follower?.isWarm === true;
  }

  /**
   * Returns true if this instance is active, and the source has been silent for too long.
   *
   * @param silentMs time since the source's last message; undefined if there was none, or if there
   *   is no learner
   */
  hasLostSource(silentMs: number | undefined): boolean {
    return hasLostSource(...this.#contact(silentMs));
  }

  #contact(silentMs: number | undefined, heartbeatMs = 0): [ContactTimes, intervalMs: number] {
    const activeMs = this.#period === undefined ? 0 : performance.now() - this.#period.learnerDueMs;
    return [{ activeMs, silentMs }, Math.max(this.#options.heartbeatIntervalMs, heartbeatMs)];
  }

  /**
   * Handles a step-down request from a passive instance. Ends the period if this instance has lost
   * the source, and has not regained it within the grace period.
   */
  stepDown(silentMs: number | undefined, heartbeatMs?: number): StepDownAnswer {
    const period = this.#period;
    const contact = this.#contact(silentMs, heartbeatMs);
    if (period === undefined || !hasLostSource(...contact)) return { stands_back: false };
    const waitMs = this.#stepDownGrace.request(...contact, performance.now());
    if (waitMs > 0) return { stands_back: false, retry_ms: Math.ceil(waitMs) };
    const text =
      'this instance has lost contact with the primary, and another instance can reach it';
    this.#hasSteppedDown = true;
    period.lost.abort(new SyncerError('SOURCE_UNHEARD', text, { silent_ms: silentMs }));
    return { stands_back: true };
  }

  /** Stays passive until this instance is elected. Rejects on a permanent error, or an abort. */
  async elect(notify: (event: ElectionEvent) => void): Promise<ContenderPeriod<Data>> {
    const { logger } = this.#options;
    if (this.#takeovers > 0) logger.warn('this instance is passive again');
    this.#notify = notify;
    const follower = await this.#options.openFollower();
    this.#follower = follower;
    const leadership = await this.#awaitElection(follower);
    const lost = new AbortController();
    leadership.start(successor => lost.abort(fencedBy(successor)));
    const period: PeriodState = { learnerDueMs: performance.now(), lost, leadership };
    this.#period = period;
    this.#hasSteppedDown = false;
    this.#isStranded = false;
    this.#takeovers += 1;
    const warm = this.#wasCaughtUp(follower);
    logger.info({ ...this.self, warm }, 'elected: this instance is now active');
    const resign = async (): Promise<void> => {
      if (this.#period === period) this.#period = undefined;
      await leadership.resign();
    };
    const learnerDueIn = (delayMs: number): void => {
      period.learnerDueMs = performance.now() + delayMs;
    };
    try {
      const data = await follower.stop();
      this.#follower = undefined;
      return { leadership, data, signal: lost.signal, resign, learnerDueIn };
    } catch (error) {
      await resign();
      throw error;
    }
  }

  /**
   * Returns true if writing failed because another instance took over, or because this one stepped
   * down. SEAT_REMOVED (the learner was removed from the source) counts too if the leadership is
   * gone, because a new active instance may remove its predecessor's learner.
   */
  async isDeposedBy({ code }: SyncerError): Promise<boolean> {
    if (code === 'DEST_FENCED' || code === 'SOURCE_UNHEARD') return true;
    const leadership = this.#period?.leadership;
    if (code !== 'SEAT_REMOVED' || leadership === undefined) return false;
    // It rejects only when the process is stopping, which needs no successor.
    return !(await leadership.settled(this.#options.signal).catch(() => true));
  }

  /**
   * Stays passive until this instance wins the election. Closes the follower's data if it rejects.
   */
  async #awaitElection(follower: Follower<Data>): Promise<Leadership> {
    const { checkSource, errors } = this.#options;
    follower.start();
    this.#checksEnded = new AbortController();
    checkSource?.(this.#checksEnded.signal).catch(cause => errors.report(toSyncerError(cause)));
    try {
      return await this.#campaign(follower);
    } catch (error) {
      this.#follower = undefined;
      await this.#options.close(await follower.stop());
      throw error;
    } finally {
      this.#checksEnded.abort();
      this.#haltEnded?.abort();
    }
  }

  async #campaign(follower: Follower<Data>): Promise<Leadership> {
    const { client, signal, errors, logger, config, isPromotionWaiting } = this.#options;
    const options = {
      client,
      key: this.#leaderKey,
      instance: this.self,
      ttlSeconds: config.haLeaseTtl,
      logger,
    };
    const outage = new SharedOutage(config.haLeaseTtl * 1_000);
    let vacantSinceMs: number | undefined;
    let hasUnfollowed = false;
    for (let polls = 0; ; polls += 1) {
      // A failed follower is fatal, unless a promotion is waiting: that does not need the source.
      if (follower.failure !== undefined && !isPromotionWaiting()) throw follower.failure;
      try {
        const leader = await this.#findActive();
        outage.polled(leader !== undefined, performance.now());
        // Validate the checkpoint whenever the leader changes. After a `resync` (which accepts a
        // source restored from a backup), the new leader follows a different history of the source,
        // whose log must not be appended to the local one.
        const isNewLeader =
          leader !== undefined && leader.createRevision !== this.#leader?.createRevision;
        if (isNewLeader || polls % POLLS_PER_CHECKPOINT === 0) {
          const checkpoint = await this.#validateCheckpoint(follower);
          if (isPromoted(checkpoint)) {
            hasUnfollowed = true;
            await follower.unfollow();
          } else if (hasUnfollowed && checkpoint !== undefined) {
            this.#notify('undone');
            signal.throwIfAborted();
          }
        }
        if (this.#isPromoted) this.#checksEnded?.abort();
        this.#recordLeader(leader);
        this.#pollFailure = undefined;
        if (leader === undefined) {
          vacantSinceMs ??= performance.now();
          const isDue = performance.now() - vacantSinceMs >= this.#campaignDelayMs(follower);
          if (isDue && (isPromotionWaiting() || !outage.mayActiveReturn(performance.now()))) {
            // The destination may have been promoted since the checkpoint was last read.
            await this.#validateCheckpoint(follower);
            const mandate = await campaign(client, this.#leaderKey, this.self, config.haLeaseTtl);
            if (mandate !== undefined) return new Leadership(options, mandate);
          }
        } else {
          vacantSinceMs = undefined;
          this.#followLeader(leader, follower);
        }
      } catch (error) {
        signal.throwIfAborted();
        const failure = toSyncerError(error);
        if (await this.#options.fallback?.excuses(failure)) {
          this.#pollFailure = failure;
          const leadership = await this.#withoutElection(follower, options);
          if (leadership !== undefined) return leadership;
          await pause(failure.code === 'DEST_UNAUTHORISED' ? HALTED_POLL_MS : POLL_MS, signal);
          continue;
        }
        if (PERMANENT.has(failure.code)) throw failure;
        if (failure.code === 'SOURCE_HISTORY_DIVERGED') this.#halt(failure, follower);
        else errors.record(failure);
        this.#pollFailure = failure;
        logger.debug(
          { code: failure.code, reason: failure.message },
          'could not read the leader key',
        );
      }
      signal.throwIfAborted();
      await pause(this.#haltReason === undefined ? POLL_MS : HALTED_POLL_MS, signal);
    }
  }

  /**
   * A test has disabled the standby, which must not stop the pair from receiving. The instance that
   * has been receiving stays active. If it is gone, another may act once it has replaced the learner
   * (../rehearsal/learner-rescue.ts), or for a failover, which frees a full standby.
   */
  async #withoutElection(
    follower: Follower<Data>,
    options: LeadershipOptions,
  ): Promise<Leadership | undefined> {
    const { fallback, isPromotionWaiting } = this.#options;
    const active = await fallback?.findActive(false);
    const { receiver, lastElected } = fallback ?? {};
    this.#recordLeader(active);
    if (active !== undefined) {
      this.#followLeader(active, follower);
      return undefined;
    }
    if (isPromotionWaiting() || (receiver !== undefined && isSameInstance(receiver, this.self)))
      return Leadership.lapsed(options, lastElected ?? this.self);
    this.#isStranded = true;
    this.#notify('halted');
    return undefined;
  }

  /**
   * Halts the election until an operator resolves the error. The process stays up to serve
   * requests.
   */
  #halt(error: SyncerError, follower: Follower<Data>): void {
    const { errors, whileHalted } = this.#options;
    if (this.#haltReason === undefined) {
      errors.report(error);
      this.#haltEnded = new AbortController();
      whileHalted?.(follower, this.#haltEnded.signal).catch(cause =>
        errors.report(toSyncerError(cause)),
      );
    }
    this.#haltReason = error;
    this.#notify('halted');
  }

  /**
   * How long the leadership must be vacant before this instance campaigns. An instance with the
   * previous leader's log goes first, and one that stepped down goes last.
   */
  #campaignDelayMs(follower: Follower<Data>): number {
    if (this.#hasSteppedDown) return STEP_DOWN_DELAY_MS;
    return this.#wasCaughtUp(follower) ? 0 : COLD_DELAY_MS;
  }

  /** Returns true if the follower was up to date when the previous leader was last alive. */
  #wasCaughtUp(follower: Follower<Data>): boolean {
    return follower.wasWarm(STALE_LEADER_TTLS * this.#options.config.haLeaseTtl * 1_000);
  }

  /**
   * Reads and validates the checkpoint. After a promotion, an instance may lead only in order to
   * finish it, and throws DEST_PROMOTED otherwise. Finishing needs the leadership, because two
   * instances would open the destination to clients at two different times.
   */
  async #validateCheckpoint(follower: Follower<Data>): Promise<Checkpoint | undefined> {
    const { finishesPromotion, isPromotionWaiting } = this.#options;
    const checkpoint = await this.#readCheckpoint();
    this.#isPromoted = isPromoted(checkpoint);
    if (checkpoint === undefined) return undefined;
    if (this.#isPromoted && !finishesPromotion()) refusePromoted(checkpoint);
    // A standby that went back to an older history may have been promoted without the service.
    const history = this.#isPromoted
      ? Math.min(follower.history, checkpoint.policy.history ?? 0)
      : follower.history;
    // A promotion resolves a divergence, although its checkpoint still records that.
    validateHistory(checkpoint, { history, isGone: this.#isPromoted || isPromotionWaiting() });
    if (this.#haltReason !== undefined) this.#notify('resumed');
    this.#haltReason = undefined;
    this.#haltEnded?.abort();
    if (seedingOf(checkpoint) === undefined) await follower.dropFormerHistory();
    return checkpoint;
  }

  #readCheckpoint(): Promise<Checkpoint | undefined> {
    const { client, fallback } = this.#options;
    const read = async () => (await readCheckpoint(client, this.#checkpointKey)).checkpoint;
    return fallback?.checkpointOr(read) ?? read();
  }

  /** A test that deletes the leader key or revokes its lease must not cause a takeover. */
  async #findActive(): Promise<Leader | undefined> {
    const { fallback } = this.#options;
    const leader = await this.#findLeader();
    if (leader !== undefined) fallback?.noteLeader(leader);
    // The rehearsal may have begun since the checkpoint was last read.
    else if (fallback && this.#leader !== undefined) await this.#readCheckpoint();
    return leader ?? (await fallback?.findActive(true));
  }

  /** Returns the current leader, if there is one. */
  async #findLeader(): Promise<Leader | undefined> {
    const { client } = this.#options;
    const leader = await readLeader(client, this.#leaderKey);
    if (leader === undefined || !isSameInstance(leader, this.self)) return leader;
    // The key was left by an earlier process with this data directory. This process holds the
    // directory's lock, so that one is gone.
    await client.revokeOwnLease(leader.leaseId);
    return undefined;
  }

  #recordLeader(leader: Leader | undefined): void {
    const { logger } = this.#options;
    if (leader?.createRevision !== this.#leader?.createRevision) {
      if (leader === undefined) logger.warn('no instance is active');
      else
        logger.info(
          { id: leader.id, name: leader.name, url: leader.url },
          'following the active instance',
        );
    }
    this.#leader = leader;
  }

  #followLeader({ url, destination }: Leader, follower: Follower<Data>): void {
    follower.follow(url, { source: this.#options.clusterId, destination });
    this.#hasSteppedDown = false;
    this.#stepDownRequester.consider(follower.suspectsActive ? url : undefined);
    if (this.#isStranded) this.#notify('resumed');
    this.#isStranded = false;
    this.#notify('other-active');
  }
}

export function instanceNameOf({ instanceName }: Pick<Config, 'instanceName'>): string {
  return instanceName ?? hostname();
}
