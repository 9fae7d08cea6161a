import { needsNewLearner } from '../../base/errors/codes/learner.ts';
import { type SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import { syncDirectory } from '../../base/util/files.ts';
import { repeat } from '../../base/util/pause.ts';
import { retry } from '../../base/util/retry.ts';
import type { RunContext } from '../../config/context.ts';
import { acquireLearner } from '../../learner/membership/acquire-learner.ts';
import { verifyFormerLearner } from '../../learner/membership/former-learner.ts';
import type { LearnerMembership } from '../../learner/membership/learner-member.ts';
import { promotedLearnerError } from '../../learner/membership/learner-promoted.ts';
import {
  pauseBeforeRejoining,
  removeLostLearner,
} from '../../learner/membership/remove-learner.ts';
import {
  openSource,
  requireKnownLearner,
  type SourceAccess,
  verifyOwnPeerUrls,
} from '../../learner/membership/source-access.ts';
import { learnerStats } from '../../learner/node/learner-stats.ts';
import { SourceLink } from '../../learner/node/source-link.ts';
import { openLearnerStorage } from '../../learner/storage.ts';
import type { ArchivedSource } from '../../server/status/archive-service.ts';
import { secondsOf } from '../../server/status/figures.ts';
import { closeStorage, type Storage } from '../../storage/data-dir/storage.ts';
import type { Recording } from './recording.ts';

const TRIM_MS = 500;
const RETRY_MS = 2_000;
/** A restored primary is recognized by comparing the end of the log with its leader's. */
const KEPT_LOG_BYTES = 64 * 1024;

interface Session {
  readonly link: SourceLink;
  readonly membership: LearnerMembership;
  readonly storage: Storage;
}

/**
 * Records the primary as a raft learner. Nothing applies the entries here: the history links each
 * segment and snapshot, so the log only has to keep what raft itself needs.
 */
export class LearnerRecording implements Recording {
  clusterId: bigint | undefined;
  readonly #context: RunContext;
  #session: Session | undefined;

  constructor(context: RunContext) {
    this.#context = context;
  }

  get source(): ArchivedSource {
    if (this.#session === undefined)
      return { kind: 'raft', connected: false, cluster_id: this.clusterId?.toString(16) };
    const { link, membership } = this.#session;
    return {
      kind: 'raft',
      ...learnerStats(link, membership).status,
      caught_up_seconds: secondsOf(link.leaderCommit.msSinceCaughtUp),
      index: link.node.commit || undefined,
    };
  }

  get isCaughtUp(): boolean {
    const progress = this.#session?.link.leaderCommit;
    return progress?.msSinceCaughtUp !== undefined && !progress.isMissing;
  }

  collectMetrics(): void {
    const { metrics } = this.#context;
    metrics.set('etcd_syncer_log_bytes', this.#session?.storage.log.sizeBytes);
    if (this.#session === undefined) return;
    const { totals } = learnerStats(this.#session.link, this.#session.membership);
    for (const [name, total] of totals) metrics.setTotal(name, total);
  }

  async run(signal: AbortSignal): Promise<void> {
    const { config, errors } = this.#context;
    for (let replacements = 1; ; replacements += 1) {
      try {
        return await this.#joinAndFollow(signal);
      } catch (cause) {
        const error = toSyncerError(cause);
        if (signal.aborted || !(config.join && needsNewLearner(error.code))) throw cause;
        errors.report(error);
      }
      await removeLostLearner(this.#context, signal, this.#noteError);
      await pauseBeforeRejoining(replacements, signal);
    }
  }

  /** The log is opened first, so that a damaged one leaves no learner behind. */
  async #joinAndFollow(signal: AbortSignal): Promise<void> {
    const { config } = this.#context;
    await using stack = new AsyncDisposableStack();
    const open = async (clusterId: bigint): Promise<Storage> =>
      stack.adopt(await openLearnerStorage(this.#context, clusterId), closeStorage);
    const source = stack.use(await openSource(this.#context, this.#noteError));
    this.clusterId = await config.dataDir.clusterId();
    const stored = this.clusterId === undefined ? undefined : await open(this.clusterId);
    const membership = await this.#join(source, signal);
    const { clusterId, memberId } = membership;
    this.clusterId = clusterId;
    try {
      await this.#follow(membership, source, stored ?? (await open(clusterId)), signal);
    } catch (error) {
      if (toSyncerError(error).code !== 'SEAT_PROMOTED') throw error;
      throw await promotedLearnerError(config, source.client, memberId);
    }
  }

  /** A primary that does not remember the former learner has been restored, and gets no new one. */
  async #join(source: SourceAccess, signal: AbortSignal): Promise<LearnerMembership> {
    const { config, logger } = this.#context;
    const formerId = (await config.dataDir.identity.read())?.memberId;
    const onRetry = this.#noteError;
    const checkReady = async (): Promise<void> => {
      await requireKnownLearner(this.#context, formerId, signal);
      await verifyOwnPeerUrls(this.#context, source, signal);
    };
    const membership = await acquireLearner(this.#context, source, { signal, onRetry, checkReady });
    if (formerId === undefined) return membership;
    // The operator may have added this learner.
    const what = 'check whether the primary knows the former learner';
    const verify = () => verifyFormerLearner({ http: source.http, membership, formerId, signal });
    await retry(verify, { logger, signal, what, maxDelayMs: RETRY_MS, onRetry });
    return membership;
  }

  async #follow(
    membership: LearnerMembership,
    source: SourceAccess,
    storage: Storage,
    stopping: AbortSignal,
  ): Promise<void> {
    const end = new AbortController();
    const signal = AbortSignal.any([stopping, end.signal]);
    const ignore = (): void => undefined;
    // The log starts after the snapshots up to this index, and has told the history of them.
    let installed = storage.log.base.index;
    let wasPromoted = false;
    const link = new SourceLink(this.#context, {
      membership,
      source,
      storage,
      signal,
      snapshotOut: undefined,
      checkpoint: undefined,
      holdsBacklog: () => false,
      onCommitted: ignore,
      onLeaderCommit: ignore,
      onV2Keys: ignore,
      onLogFull: ignore,
      onSnapshot: () => (installed = storage.log.base.index),
      onPromoted: () => (wasPromoted = true),
      onFailed: error => end.abort(error),
    });
    try {
      this.#session = { link, membership, storage };
      void link.verifyHistory(link.node.commit);
      await link.start(signal);
      const ids = {
        member_id: membership.memberId.toString(16),
        cluster_id: membership.clusterId.toString(16),
      };
      this.#context.logger.info(ids, 'joined the primary as a learner');
      await repeat(() => this.#trim(storage, installed), TRIM_MS, signal);
      end.signal.throwIfAborted();
    } finally {
      end.abort();
      await link.stop();
      this.#session = undefined;
      // Otherwise the next start would add another learner, which would be promoted too.
      if (wasPromoted) await this.#context.config.dataDir.promotedLearners.add(membership.memberId);
    }
  }

  /** Removes a snapshot before trimming the entries after it, or the next start would reset the log to it. */
  async #trim({ log, snapshots }: Storage, installed: number): Promise<void> {
    const { config, history } = this.#context;
    const pending = snapshots.find()?.position.index;
    if (pending !== undefined) {
      if (pending > installed) return;
      // This waits until the history has linked the file.
      await history?.latestBaseOf(log);
      await snapshots.removeUpTo(pending);
      await syncDirectory(snapshots.dir);
    }
    const isFull = log.sizeBytes >= config.logMaxSize;
    await log.trim(log.hardState.commit, isFull ? 0 : KEPT_LOG_BYTES);
  }

  readonly #noteError = (error: SyncerError): void => void this.#context.errors.record(error);
}
