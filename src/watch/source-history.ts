import { SyncerError, toSyncerError } from '../base/errors/errors.ts';
import { orAborted } from '../base/util/or-aborted.ts';
import { pause } from '../base/util/pause.ts';
import type { KeyRead } from '../clusters/majority/key-reads.ts';
import { divided } from '../clusters/majority/majority.ts';
import { readsOf } from '../clusters/majority/newest-keys.ts';
import { findLogStartConflict } from '../clusters/overwrite/history.ts';
import { readHeader } from '../etcd/client/header.ts';
import { type Observation, updateHistoryRecord } from './history-evidence.ts';
import { observeSource, RECHECK_MS } from './observe-source.ts';
import type { WatchedCluster } from './watched-cluster.ts';
import type { SourceQueries } from './source-queries.ts';

/** Errors which show that something other than the source answers. */
export const WRONG_SOURCE_CODES = [
  'SOURCE_HISTORY_DIVERGED',
  'SOURCE_CLUSTER_MISMATCH',
  'SOURCE_NOT_ETCD',
];

interface HistoryConsumer {
  readonly onFailed: (error: SyncerError) => void;
  readonly signal: AbortSignal;
}

/**
 * Detects that a watched source was restored from a backup or replaced, and so has a different
 * "history". Anything that can delete data at the destination is verified here first. Evidence of a
 * different history is also passed to `onFailed`, so replication stops even if the caller catches
 * the error.
 *
 * The evidence is the source's revision, term and raft index (see history-evidence.ts), and a
 * fingerprint: the hash of a recently replicated key, which is read again at the same revision.
 */
export class SourceHistory {
  readonly #resources: WatchedCluster;
  readonly #queries: SourceQueries;
  readonly #consumer: HistoryConsumer;
  /**
   * The last source revision that the destination had at startup; 0 = it had none, or it is not
   * known yet.
   */
  #destinationRevision = 0;
  readonly #destinationRevisionKnown = Promise.withResolvers<void>();
  #previousVerify: Promise<unknown> = Promise.resolve();
  #nextVerify: Promise<boolean> | undefined;

  constructor(resources: WatchedCluster, queries: SourceQueries, consumer: HistoryConsumer) {
    this.#resources = resources;
    this.#queries = queries;
    this.#consumer = consumer;
  }

  /** Adds the destination's position to the evidence. It is the only evidence when the data directory was lost. */
  setDestinationRevision(revision: number): void {
    // The initial copy of the source may have been made before the destination answered, so check
    // what was recorded then against this revision.
    const reason = findLogStartConflict(
      this.#resources.watchState.history?.logStart ?? 0,
      revision,
    );
    if (reason !== undefined) throw new SyncerError('SOURCE_HISTORY_DIVERGED', reason);
    this.#destinationRevision = revision;
    this.#destinationRevisionKnown.resolve();
  }

  /**
   * The quick check, for regular polls: revision, term and Status. Returns the source's current
   * revision, and throws SOURCE_HISTORY_DIVERGED on a contradiction.
   */
  async check(): Promise<number> {
    const observed = await this.#observe(false);
    if (observed.term > (this.#resources.watchState.history?.term ?? 0))
      await this.#record(observed);
    return observed.revision;
  }

  /**
   * The full check, which adds the fingerprint and falls back to /metrics for the raft index.
   * Throws SOURCE_HISTORY_DIVERGED on a contradiction.
   *
   * @returns true if the check was conclusive; false if the raft index was unreadable, so that a
   *   restore with --bump-revision could have gone unnoticed
   */
  verify(): Promise<boolean> {
    // All streams reopen together and share one check, which must not have started before they
    // requested it.
    this.#nextVerify ??= this.#previousVerify.then(async () => {
      this.#nextVerify = undefined;
      const observed = await this.#observe(true);
      await this.#record(observed);
      return observed.raft !== undefined;
    });
    // Callers of this check see its failure; the next check only waits for it to finish.
    this.#previousVerify = this.#nextVerify.catch(() => undefined);
    return this.#nextVerify;
  }

  /**
   * Call when the events after `revision` were lost (a "gap"), which is also what a restore looks
   * like. Returns false if a restore cannot be ruled out; the caller must then not delete any key
   * of its local copy. Throws SOURCE_HISTORY_DIVERGED instead if the destination is also ahead of
   * that copy, because deletions could then not even be detected.
   */
  async verifyGap(revision: number, signal: AbortSignal): Promise<boolean> {
    if (await this.#continuesFrom(revision)) return true;
    return await this.#verifyFromDestinationIfAhead(revision, signal);
  }

  /**
   * Call before the initial copy of the source is written to the destination, which may hold data
   * from an earlier data directory. Throws SOURCE_HISTORY_DIVERGED if it does and a restore cannot
   * be ruled out.
   */
  async verifyFirstCopy(signal: AbortSignal): Promise<void> {
    if (!(await this.verify())) await this.#verifyFromDestinationIfAhead(0, signal);
  }

  /** Throws STANDBY_SOURCE_DIVIDED if the source's other members contradict this one. */
  async refuseMinority(memberId: bigint, reads: readonly KeyRead[]): Promise<void> {
    const { majority, watchState } = this.#resources;
    const agreement = await majority.agreesWith(memberId, reads);
    if (agreement.is !== 'no') return;
    // Its revision at that index would make the others look restored.
    if (watchState.history?.memberId === memberId.toString(16))
      watchState.history = { ...watchState.history, index: 0 };
    throw divided(agreement);
  }

  /**
   * The fallback after an inconclusive check. If the destination is ahead of `revision`, returns
   * true when the source continues from the destination's position, and throws when that is
   * uncertain. Returns false if the destination is not ahead, and so neither adds evidence nor has
   * more to lose.
   */
  async #verifyFromDestinationIfAhead(revision: number, signal: AbortSignal): Promise<boolean> {
    await orAborted(this.#destinationRevisionKnown.promise, signal);
    if (this.#destinationRevision <= revision) return false;
    if (await this.#continuesFrom(this.#destinationRevision)) return true;
    throw unverifiedGapError(this.#destinationRevision, 'copying it again could delete keys');
  }

  /** Returns false when the source has compacted `revision`, and a restore since then cannot be ruled out. */
  async #continuesFrom(revision: number): Promise<boolean> {
    if ((await this.verify()) || !(await this.#queries.isCompacted(revision))) return true;
    // Try once more: a single slow response from /metrics must not stop replication.
    await pause(RECHECK_MS, this.#consumer.signal);
    return await this.verify();
  }

  async #observe(isFull: boolean): Promise<Observation> {
    const { client, watchState, log, raftFromMetrics } = this.#resources;
    const { onFailed, signal } = this.#consumer;
    const known = () => ({
      record: watchState.history,
      revisions: [log.last, this.#destinationRevision],
      fingerprint: isFull ? watchState.fingerprint : undefined,
    });
    try {
      const queries = this.#queries;
      const observed = await observeSource({
        client,
        raftFromMetrics,
        queries,
        isFull,
        known,
        signal,
      });
      await this.#refuseIfContradicted(BigInt(`0x${observed.memberId}`));
      return observed;
    } catch (error) {
      const failure = toSyncerError(error);
      if (failure.code === 'SOURCE_HISTORY_DIVERGED') await this.#refuseCurrentMember();
      if (WRONG_SOURCE_CODES.includes(failure.code)) onFailed(failure);
      throw error;
    }
  }

  /**
   * A member that has lost a write looks right again once it has passed the known revision. If the
   * watches have followed such a member already, the standby has its fault, and leaving it gains nothing.
   */
  async #refuseIfContradicted(memberId: bigint): Promise<void> {
    const { majority, watchState } = this.#resources;
    if (watchState.isContradicted || majority.objections.to(memberId) === undefined) return;
    await majority.voters.connect();
    await this.refuseMinority(memberId, []);
  }

  /** A member that has lost writes looks restored, but its peers contradict it. */
  async #refuseCurrentMember(): Promise<void> {
    const { client, readableKey, majority, watchState } = this.#resources;
    const { fingerprint } = watchState;
    // Without an answer, the contradiction stands.
    const header = await readHeader(client, readableKey).catch(() => undefined);
    if (header === undefined) return;
    await majority.voters.connect();
    await this.refuseMinority(header.memberId, fingerprint ? readsOf(fingerprint) : []);
  }

  async #record(observed: Observation): Promise<void> {
    const { watchState } = this.#resources;
    const after = await this.#queries.header();
    watchState.history = updateHistoryRecord(watchState.history, observed, after);
    await watchState.save();
  }
}

/**
 * Returns the error for a gap that cannot be distinguished from a restore.
 *
 * @param risk what continuing would do to the destination
 */
export function unverifiedGapError(revision: number, risk: string): SyncerError {
  const text = `the primary has compacted revision ${revision} and does not show its raft index (Status or /metrics), so a restore from a backup cannot be ruled out, and ${risk} at the standby. If it was not restored, run \`etcd-syncer resync\``;
  return new SyncerError('SOURCE_HISTORY_DIVERGED', text);
}
