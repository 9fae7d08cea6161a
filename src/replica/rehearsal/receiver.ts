import { needsNewLearner } from '../../base/errors/codes/learner.ts';
import { isDiskFull, type SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import { isVirtual } from '../../base/model/virtual-members.ts';
import { backoffMs } from '../../base/util/backoff.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { pause, untilAborted } from '../../base/util/pause.ts';
import type { RunContext } from '../../config/context.ts';
import type { SourceStatus } from '../../status/source-status.ts';
import { acquireLearner } from '../../learner/membership/acquire-learner.ts';
import type { LearnerMembership } from '../../learner/membership/learner-member.ts';
import { requireKnownLearner, type SourceAccess } from '../../learner/membership/source-access.ts';
import { learnerStats } from '../../learner/node/learner-stats.ts';
import { SourceLink } from '../../learner/node/source-link.ts';
import { secondsOf } from '../../server/status/figures.ts';
import { followUnlessDiverged } from '../../storage/data-dir/divergence.ts';
import type { Storage } from '../../storage/data-dir/storage.ts';
import type { Feed } from '../ha/feed.ts';
import { replaceLearner } from '../ha/replace-learner.ts';
import type { InstanceList } from '../records/instance-list.ts';
import type { PromotionToUndo } from '../records/undo-record.ts';

const VERIFY_MS = 5_000;
const BACKOFF = { firstMs: 250, maxMs: 10_000 };

interface ReceiverOptions {
  readonly source: SourceAccess;
  readonly storage: Storage;
  readonly promotion: PromotionToUndo;
  readonly feed: Feed;
  readonly instances: InstanceList;
  /** Asks the standby whether this instance has missed the rehearsal's end. */
  readonly isOutdated: () => Promise<boolean>;
  readonly signal: AbortSignal;
}

/** After a failed write, the log rejects all others until it has been opened again. */
export function needsReopening(error: SyncerError): boolean {
  return error.code === 'LOG_WRITE' || isDiskFull(error);
}

/**
 * Runs the learner during a rehearsal, when no session does. No failure ends the process, because a
 * failover would need it.
 */
export class Receiver {
  readonly #context: RunContext;
  readonly #options: ReceiverOptions;
  #current: { readonly link: SourceLink; readonly learner: LearnerMembership } | undefined;
  #lostId: bigint | undefined;
  /** False once another instance has removed the learner. Both would otherwise take turns forever. */
  #mayReplace = true;

  constructor(context: RunContext, options: ReceiverOptions) {
    this.#context = context;
    this.#options = options;
    options.feed.attach({
      confirmed: () => 0,
      onAcknowledged: () => undefined,
      caughtUp: () => {
        const { msSinceCaughtUp: agoMs, rate } = this.#current?.link.leaderCommit ?? {};
        return agoMs === undefined || rate === undefined ? undefined : { agoMs, rate };
      },
    });
  }

  get isFollowing(): boolean {
    const { link } = this.#current ?? {};
    return link?.hasLeaderContact === true && !link.isRefusingSnapshot;
  }

  get isLogAtLeader(): boolean {
    return this.#current?.link.learner.isLogAtLeader === true;
  }

  /** Rejects unless the leader answers the learner, which a restored source does not have. */
  async verifyHistory(): Promise<void> {
    if ((await this.#current?.link.readIndex(VERIFY_MS, this.#options.signal)) === undefined)
      throw new Error("the primary's leader does not answer the learner");
  }

  get status(): SourceStatus | undefined {
    if (this.#current === undefined) return undefined;
    const { link, learner } = this.#current;
    const caught_up_seconds = secondsOf(link.leaderCommit.msSinceCaughtUp);
    return { ...learnerStats(link, learner).status, caught_up_seconds };
  }

  /** Runs until the signal is aborted, or an error `needsReopening`. */
  async run(): Promise<never> {
    const { signal } = this.#options;
    for (let failures = 1; ; failures += 1) {
      try {
        // A retry would otherwise accept a snapshot of the other history, in place of the backlog.
        await followUnlessDiverged(this.#context.config.dataDir, async () =>
          this.#receive(await this.#join()),
        );
      } catch (error) {
        signal.throwIfAborted();
        if (needsReopening(toSyncerError(error))) throw error;
        this.#context.errors.report(toSyncerError(error));
      }
      await pause(backoffMs(failures, BACKOFF), signal);
    }
  }

  async #join(): Promise<LearnerMembership> {
    const { source, promotion, instances, signal } = this.#options;
    const formerId = promotion.learner || undefined;
    await requireKnownLearner(this.#context, formerId, signal);
    const beforeChange = (): Promise<void> => this.#waitWhileOutdated();
    if (this.#mayReplace) {
      const ids = { clusterId: promotion.source, formerId, lostId: this.#lostId };
      return await replaceLearner(this.#context, {
        source,
        instances,
        ...ids,
        beforeChange,
        signal,
      });
    }
    return await acquireLearner(this.#context, source, {
      signal,
      onRetry: error => void this.#context.errors.record(error),
      checkReady: beforeChange,
    });
  }

  /** An outdated instance's learner would displace the current one, or block a failback. */
  async #waitWhileOutdated(): Promise<void> {
    const { isOutdated, signal } = this.#options;
    for (let checks = 1; await orAborted(isOutdated(), signal); checks += 1)
      await pause(backoffMs(checks, BACKOFF), signal);
    signal.throwIfAborted();
  }

  /** Rejects with the reason why this learner receives no more. */
  async #receive(learner: LearnerMembership): Promise<void> {
    const { source, storage, feed } = this.#options;
    const end = new AbortController();
    const signal = AbortSignal.any([this.#options.signal, end.signal]);
    const offer = (): void => feed.offer(Math.min(link.node.commit, storage.log.durableIndex));
    const ignore = (): undefined => undefined;
    const link: SourceLink = new SourceLink(this.#context, {
      membership: learner,
      source,
      storage,
      signal,
      isIgnored: isVirtual,
      onCommitted: offer,
      onDurable: offer,
      onLeaderCommit: offer,
      snapshotOut: undefined,
      checkpoint: undefined,
      // Without a base, the log is of no use.
      holdsBacklog: () => storage.snapshots.find() !== undefined,
      onSnapshot: ignore,
      onV2Keys: ignore,
      onLogFull: ignore,
      onFailed: error => {
        if (needsNewLearner(error.code)) this.#lostId = learner.memberId;
        this.#mayReplace = error.code !== 'SEAT_REMOVED';
        end.abort(error);
      },
    });
    try {
      await link.start(signal);
      this.#current = { link, learner };
      await untilAborted(signal);
      signal.throwIfAborted();
    } finally {
      this.#current = undefined;
      end.abort();
      await link.stop();
    }
  }
}
