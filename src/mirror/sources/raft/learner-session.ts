import { isRetried } from '../../../base/errors/error-codes.ts';
import { errorText, type SyncerError, toSyncerError } from '../../../base/errors/errors.ts';
import { retry } from '../../../base/util/retry.ts';
import type { RunContext } from '../../../config/context.ts';
import { acquireLearner } from '../../../learner/membership/acquire-learner.ts';
import { verifyFormerLearner } from '../../../learner/membership/former-learner.ts';
import type { LearnerMembership } from '../../../learner/membership/learner-member.ts';
import { promotedLearnerError } from '../../../learner/membership/learner-promoted.ts';
import {
  pauseBeforeRejoining,
  removeLostLearner,
} from '../../../learner/membership/remove-learner.ts';
import { openSource, type SourceAccess } from '../../../learner/membership/source-access.ts';
import { closeStorage, runThenClose, type Storage } from '../../../storage/data-dir/storage.ts';
import { holdLeases } from '../../guards/lease-hold.ts';
import type { SourceSession, SourceStart } from '../../source-api/driver.ts';
import type { SourceConsumer } from '../../source-api/stream.ts';
import type { LogFeed } from './ha/log-feed.ts';
import type { SharedLearnerPeriod } from './ha/shared-learner-period.ts';
import { type OpenLearner, RaftSource } from './raft-source.ts';
import { checkReadyToJoin } from './ready-to-join.ts';

const RETRY_MS = 2_000;

export interface LearnerSessionOptions {
  /**
   * This instance's period as the active one, which manages the shared learner; undefined without
   * --ha.
   */
  readonly activePeriod: SharedLearnerPeriod | undefined;
  readonly snapshotOut: string | undefined;
  /** Aborted when the process stops or the instance is no longer active. */
  readonly signal: AbortSignal;
  readonly openStorage: (clusterId: bigint) => Promise<Storage>;
}

type AcquiredLearner = Pick<OpenLearner, 'membership' | 'storage' | 'source'>;

/**
 * Runs the raft source in mirror mode: opens the data directory, finds or adds the learner, checks
 * that the source was not restored from a backup, and hands a RaftSource to the pipeline.
 *
 * If the local log has lost entries that the learner acknowledged (LOG_LOST), the leader may never
 * resend them, so the session replaces the learner. It does the same after SNAPSHOT_STALLED.
 */
export class LearnerSession implements SourceSession {
  readonly #context: RunContext;
  readonly #options: LearnerSessionOptions;
  #feed: LogFeed | undefined;
  /** A learner that cannot be resumed; see `needsNewLearner`. */
  #lostLearner: bigint | undefined;
  #replacements = 0;

  constructor(context: RunContext, options: LearnerSessionOptions) {
    this.#context = context;
    this.#options = options;
  }

  /** The log that passive instances follow; undefined until replication has started. */
  get feed(): LogFeed | undefined {
    return this.#feed;
  }

  async follow(start: SourceStart): Promise<void> {
    const { logger } = this.#context;
    const { activePeriod, signal } = this.#options;
    using source = await openSource(this.#context, this.#noteError);
    const learner = await this.#acquire(start, source);
    const close = async (): Promise<void> => {
      // Step down first, so that a takeover is not delayed: closing waits for passive instances
      // that are copying the state, which may take minutes.
      if (signal.aborted) await activePeriod?.resign();
      await closeStorage(learner.storage);
    };
    await runThenClose(() => this.#replicate(start, learner), close, logger);
  }

  async release(): Promise<void> {
    this.#feed = undefined;
    await this.#options.activePeriod?.close();
  }

  caughtUp(): void {
    this.#options.activePeriod?.caughtUp();
  }

  async rejoin(): Promise<void> {
    const { config } = this.#context;
    const { activePeriod, signal } = this.#options;
    this.#lostLearner = (await config.dataDir.identity.read())?.memberId;
    // Under --ha the next `acquire` removes it, as the learner record at the destination dictates.
    if (activePeriod === undefined) await removeLostLearner(this.#context, signal, this.#noteError);
    this.#replacements += 1;
    await pauseBeforeRejoining(this.#replacements, signal);
  }

  /**
   * Opens the data directory, then joins the source. In that order, the time to open a large log
   * does not count against the source's deadline, and a damaged log does not leave a learner
   * behind.
   */
  async #acquire(start: SourceStart, source: SourceAccess): Promise<AcquiredLearner> {
    const { config } = this.#context;
    const { activePeriod, openStorage } = this.#options;
    const clusterId = activePeriod?.clusterId ?? (await config.dataDir.clusterId());
    const storage =
      activePeriod?.takeStorage() ??
      (clusterId === undefined ? undefined : await openStorage(clusterId));
    try {
      using _leases =
        storage &&
        holdLeases({ ...this.#context, clusterId: start.clusterId }, storage.state.confirmedReader);
      const last = (await config.dataDir.identity.read())?.memberId;
      const membership = await start.awaitSource(signal =>
        this.#join(start, source, storage, signal),
      );
      const isKnown = last !== undefined && storage !== undefined && hadMember(storage, last);
      for (const id of new Set([start.checkpoint?.learnerId, isKnown ? last : undefined])) {
        if (id === undefined) continue;
        await start.awaitSource(signal => this.#verifyHistory(id, membership, source, signal));
      }
      return { membership, source, storage: storage ?? (await openStorage(membership.clusterId)) };
    } catch (error) {
      if (storage !== undefined) await closeStorage(storage);
      throw error;
    }
  }

  #join(
    start: SourceStart,
    source: SourceAccess,
    storage: Storage | undefined,
    signal: AbortSignal,
  ): Promise<LearnerMembership> {
    const { activePeriod } = this.#options;
    const onRetry = this.#noteError;
    const checkReady = async (clusterId: bigint): Promise<void> => {
      await checkReadyToJoin(this.#context, { source, storage, signal, onRetry, clusterId });
      // Check again that the destination does not replicate back into the source. One of the
      // clusters may have been unreachable the first time.
      await start.refuseReversed();
    };
    if (activePeriod === undefined || storage === undefined) {
      return acquireLearner(this.#context, source, { signal, onRetry, checkReady });
    }
    const [lostLearnerId, isUrgent] = [this.#lostLearner, start.isUrgent];
    return activePeriod.acquire({
      signal,
      onRetry,
      checkReady,
      source,
      storage,
      lostLearnerId,
      isUrgent,
    });
  }

  /**
   * Checks that the source remembers the ID of an earlier learner, which a restored or rebuilt
   * cluster would not. Runs before any entry is accepted, and retries until the source answers.
   */
  async #verifyHistory(
    formerId: bigint,
    membership: LearnerMembership,
    source: SourceAccess,
    signal: AbortSignal,
  ): Promise<void> {
    const { logger } = this.#context;
    const { http } = source;
    await retry(() => verifyFormerLearner({ http, membership, formerId, signal }), {
      logger,
      signal,
      what: 'check whether the primary knows the former learner',
      maxDelayMs: RETRY_MS,
      onRetry: this.#noteError,
    });
  }

  async #replicate(
    start: SourceStart,
    { membership, storage, source }: AcquiredLearner,
  ): Promise<void> {
    const { config } = this.#context;
    const { activePeriod, snapshotOut, signal } = this.#options;
    let recording: Promise<void> | undefined;
    const learner: OpenLearner = {
      firstCheckpoint: start.checkpoint,
      membership,
      storage,
      source,
      snapshotOut,
      hasLostSource: silentMs => activePeriod?.hasLostSource(silentMs) === true,
      onPromoted: () => {
        recording = this.#recordPromoted(membership.memberId);
      },
      checkFormerLearner: async formerId => {
        if (formerId === start.checkpoint?.learnerId) return;
        const { http } = source;
        await verifyFormerLearner({ http, membership, formerId, signal }).catch(error => {
          // Ignore an unreachable source. It sends nothing more that would need checking, and the
          // entries already received must not wait for it.
          if (!isRetried(toSyncerError(error).code)) throw error;
        });
      },
    };
    const openStream = (consumer: SourceConsumer): RaftSource => {
      const stream = new RaftSource(this.#context, learner, consumer);
      this.#feed = stream.feed;
      return stream;
    };
    try {
      const outcome = await start.replicate({ storage, openStream });
      if (outcome === 'stopped') await activePeriod?.handOver(membership, storage);
    } catch (error) {
      if (toSyncerError(error).code !== 'SEAT_PROMOTED') throw error;
      throw await promotedLearnerError(config, source.client, membership.memberId);
    } finally {
      await recording;
    }
  }

  /**
   * Records that the learner was promoted to voter. Otherwise the next start would add another
   * learner, which would probably be promoted too.
   */
  async #recordPromoted(memberId: bigint): Promise<void> {
    const { config, logger } = this.#context;
    const { activePeriod } = this.#options;
    try {
      await (activePeriod?.recordPromoted(memberId) ??
        config.dataDir.promotedLearners.add(memberId));
    } catch (error) {
      logger.error(
        { reason: errorText(error) },
        'could not record that the learner was promoted to voter',
      );
    }
  }

  readonly #noteError = (error: SyncerError): void => void this.#context.errors.record(error);
}

/** Returns true when the state lists the ID as a current or removed member of the source. */
function hadMember({ state }: Storage, id: bigint): boolean {
  const { members, removed } = state.membership;
  return members.has(id) || removed.has(id);
}
