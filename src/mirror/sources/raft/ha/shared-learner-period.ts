import { isAboutDestination } from '../../../../base/errors/error-codes.ts';
import { errorText, SyncerError, toSyncerError } from '../../../../base/errors/errors.ts';
import { retry } from '../../../../base/util/retry.ts';
import { SerialQueue } from '../../../../base/util/serial-queue.ts';
import type { Context } from '../../../../config/context.ts';
import { advertiseUrls } from '../../../../config/own-urls.ts';
import { followsFailback } from '../../../../learner/membership/acquire-learner.ts';
import {
  findLearner,
  type LearnerMembership,
} from '../../../../learner/membership/learner-member.ts';
import { promotedLearnerError } from '../../../../learner/membership/learner-promoted.ts';
import type { SourceAccess } from '../../../../learner/membership/source-access.ts';
import { identityOf } from '../../../../storage/data-dir/identity.ts';
import { ReplacedLearners } from '../../../../storage/data-dir/replaced-learners.ts';
import { closeStorage, type Storage } from '../../../../storage/data-dir/storage.ts';
import type { SegmentedLog } from '../../../../storage/log/segmented-log.ts';
import type { Leadership } from '../../../ha/leadership.ts';
import type { HandOver } from '../../../ha/learner-record.ts';
import { localRehearsal } from '../../../rehearsal/local-record.ts';
import type { ActivePeriod } from '../../../source-api/driver.ts';
import {
  acquireSharedLearner,
  handOverLearner,
  recordCaughtUp,
  recordLearnerPromoted,
  type SharedLearner,
  type SharedLearnerOptions,
} from './shared-learner.ts';

interface AcquireOptions {
  readonly source: SourceAccess;
  readonly storage: Storage;
  /**
   * A learner that cannot be resumed, because the leader expects it to have entries that the local
   * log lacks.
   */
  readonly lostLearnerId: bigint | undefined;
  /**
   * True if a promotion of the destination is waiting, in which case a new learner is added without
   * backoff. Without a learner, the promotion would treat the source as dead.
   */
  readonly isUrgent: boolean;
  readonly signal: AbortSignal;
  readonly onRetry: (error: SyncerError) => void;
  /**
   * Called before a new learner is added to the source. Rejects if replication could not start
   * anyway.
   */
  readonly checkReady: (clusterId: bigint) => Promise<void>;
}

/**
 * Manages the learner that all --ha instances share, for one period as the active instance. The
 * instances coordinate through the learner record, a key at the destination that says which of them
 * used the learner last, and at which log position it handed the learner over.
 */
export class SharedLearnerPeriod {
  readonly leadership: Leadership;
  readonly signal: AbortSignal;
  readonly clusterId: bigint;
  readonly #context: Context;
  readonly #options: ActivePeriod<Storage>;
  /** Aborted once this instance may no longer write the learner record. */
  readonly #handedOver = new AbortController();
  /** Each update reads the learner record and writes it back, so two at once would lose one. */
  readonly #updates = new SerialQueue();
  #storage: Storage | undefined;

  constructor(context: Context, options: ActivePeriod<Storage>) {
    this.#context = context;
    this.#options = options;
    this.#storage = options.data;
    this.leadership = options.leadership;
    this.signal = options.signal;
    this.clusterId = options.clusterId;
  }

  /**
   * Returns the storage that the instance kept while it was passive, on the first call only. The
   * caller must close it.
   */
  takeStorage(): Storage | undefined {
    const storage = this.#storage;
    this.#storage = undefined;
    return storage;
  }

  /** Returns true if this long without contact means that the instance has lost the source. */
  hasLostSource(silentMs: number | undefined): boolean {
    return this.#options.instance.hasLostSource(silentMs);
  }

  /**
   * Steps down as the active instance. Call after all writes have stopped and the learner is handed
   * over.
   */
  async resign(): Promise<void> {
    await this.#options.resign();
  }

  /** Ends the period, closing the storage if `takeStorage` was never called. */
  async close(): Promise<void> {
    const storage = this.takeStorage();
    if (storage !== undefined) await closeStorage(storage);
  }

  /** Resumes or replaces the shared learner, retrying while the source is unreachable. */
  async acquire({ source, storage, ...options }: AcquireOptions): Promise<LearnerMembership> {
    const { config, logger } = this.#context;
    const { clusterId } = this;
    const { client } = source;
    if (client === undefined) {
      throw new SyncerError('CONFIG_INVALID', '--source-endpoints is required with --ha');
    }
    const { log, state } = storage;
    const knownPeers = [...state.membership.members.values()].flatMap(member => member.peerUrls);
    // Back off only once. If an attempt fails after the wait, this instance must step down, because
    // another one may have a better connection to the source.
    let hasWaited = false;
    const onWait = (delayMs: number): void => {
      hasWaited = true;
      this.#options.learnerDueIn(delayMs);
    };
    const replaced = new ReplacedLearners(config.dataDir, logger);
    const attempt = () =>
      this.#acquireOrResume({
        ...this.#recordOptions,
        http: source.http,
        source: client,
        sourcePeers: config.sourcePeers,
        knownPeers,
        clusterId,
        advertiseUrls: advertiseUrls(config),
        name: config.name,
        logger,
        hasEntry: (index, term) => index <= log.base.index || log.termAt(index) === term,
        lostLearnerId: options.lostLearnerId,
        replaced,
        isUrgent: options.isUrgent || hasWaited,
        onWait,
        beforeAdding: options.checkReady,
        isReplacement: followsFailback(config.dataDir),
        explainPromoted: memberId => promotedLearnerError(config, client, memberId),
        signal: options.signal,
      });
    const membership = await retry(attempt, {
      logger,
      signal: options.signal,
      what: 'acquire the shared learner',
      maxDelayMs: 2_000,
      onRetry: options.onRetry,
    });
    this.#options.learnerDueIn(0);
    if (membership.handOver !== undefined) await adoptHardState(log, membership.handOver);
    await replaced.noteAcquired(membership.memberId);
    await config.dataDir.identity.write(identityOf(membership));
    return membership;
  }

  /**
   * Records that the learner was promoted to voter, so that no instance adds another automatically.
   */
  async recordPromoted(memberId: bigint): Promise<void> {
    await this.#updates.run(() => recordLearnerPromoted(this.#recordOptions, memberId));
  }

  /** Records that the learner has caught up, which resets the backoff for adding the next one. */
  caughtUp(): void {
    const { logger } = this.#context;
    const signal = AbortSignal.any([this.signal, this.#handedOver.signal]);
    const what = 'record that the learner caught up';
    const record = (): Promise<void> =>
      this.#updates.run(() => recordCaughtUp(this.#recordOptions));
    retry(record, { logger, signal, what }).catch((error: unknown) => {
      if (!signal.aborted) logger.info({ reason: errorText(error) }, `could not ${what}`);
    });
  }

  /**
   * Hands the learner over to the next active instance. Call once acknowledgements have stopped and
   * the log is durable. If this fails, the next instance just adds a new learner.
   */
  async handOver(membership: LearnerMembership, { log }: Storage): Promise<void> {
    const { logger } = this.#context;
    this.#handedOver.abort();
    const { term, vote } = log.hardState;
    const position = { index: log.lastIndex, term: log.lastTerm, hardTerm: term, vote };
    try {
      await this.#updates.run(() =>
        handOverLearner(this.#recordOptions, membership.memberId, position),
      );
    } catch (error) {
      logger.info({ reason: errorText(error) }, 'could not hand over the learner');
    }
  }

  /**
   * If a test has made the learner record unusable, the instance that had the learner resumes it. That
   * changes nothing in the source's membership, so it needs no leadership. Any other instance waits.
   */
  async #acquireOrResume(options: SharedLearnerOptions): Promise<SharedLearner> {
    try {
      return await acquireSharedLearner(options);
    } catch (cause) {
      const { code, message } = toSyncerError(cause);
      const rehearsal =
        isAboutDestination(code) && (await localRehearsal(this.#context.config.dataDir).read());
      if (!rehearsal) throw cause;
      const { learner } = rehearsal;
      if (
        learner?.instanceId !== options.instanceId ||
        learner.memberId === options.lostLearnerId
      ) {
        const text = `the learner cannot be replaced until the standby accepts writes: ${message}`;
        throw new SyncerError('DEST_UNREACHABLE', text, {}, { cause });
      }
      const own = { join: false, memberId: learner.memberId, isReplacement: true };
      return { ...(await findLearner({ ...options, ...own })), handOver: undefined };
    }
  }

  get #recordOptions() {
    const { client, leadership, instance } = this.#options;
    return {
      client,
      leadership,
      recordKey: instance.recordKey,
      instanceId: instance.self.id,
    };
  }
}

/**
 * Adopts the previous instance's term and vote: a vote binds the member, whichever instance runs
 * it.
 */
async function adoptHardState(log: SegmentedLog, { hardTerm, vote }: HandOver): Promise<void> {
  const { hardState } = log;
  if (hardTerm < hardState.term) return;
  log.setHardState({ ...hardState, term: hardTerm, vote });
  await log.sync();
}
