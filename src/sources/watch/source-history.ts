import { SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { pause } from '../../base/util/pause.ts';
import type { SourceConsumer } from '../../mirror/source/stream.ts';
import {
  findContradiction,
  findLogStartConflict,
  type Observation,
  updateHistoryRecord,
} from './history-evidence.ts';
import { findFingerprintMismatch } from './history-fingerprint.ts';
import type { WatchResources } from './resources.ts';
import type { SourceQueries } from './source-queries.ts';

/**
 * A contradiction only counts if it persists for this long: a member that has just started may lag.
 */
const RECHECK_MS = 2_000;
/** Errors which show that something other than the source answers. */
const WRONG_SOURCE_CODES = [
  'SOURCE_HISTORY_DIVERGED',
  'SOURCE_CLUSTER_MISMATCH',
  'SOURCE_NOT_ETCD',
];

/**
 * Checks that the server at the source's address still has the history that the destination was
 * built from. Anything that can delete data at the destination is verified here first. Evidence of
 * a different history stops replication, even if the caller ignores the rejection.
 */
export class SourceHistory {
  readonly #resources: WatchResources;
  readonly #queries: SourceQueries;
  readonly #consumer: SourceConsumer;
  /**
   * The revision of the destination's checkpoint at startup; 0 = it had none, or it is not known
   * yet.
   */
  #destinationRevision = 0;
  readonly #destinationKnown: Promise<void>;
  #onDestinationKnown: () => void = () => undefined;
  #verifying: Promise<unknown> = Promise.resolve();
  #queued: Promise<boolean> | undefined;

  constructor(resources: WatchResources, queries: SourceQueries, consumer: SourceConsumer) {
    this.#resources = resources;
    this.#queries = queries;
    this.#consumer = consumer;
    this.#destinationKnown = new Promise(resolve => {
      this.#onDestinationKnown = resolve;
    });
  }

  /** Adds the destination's position to the evidence. It is the only evidence when the data directory was lost. */
  setDestinationRevision(revision: number): void {
    // The first copy may have been made before the destination answered.
    const reason = findLogStartConflict(
      this.#resources.watchState.history?.logStart ?? 0,
      revision,
    );
    if (reason !== undefined) throw new SyncerError('SOURCE_HISTORY_DIVERGED', reason);
    this.#destinationRevision = revision;
    this.#onDestinationKnown();
  }

  /** A quick check by revision, term and Status. Returns the source's current revision. */
  async check(): Promise<number> {
    const observed = await this.#observe(false);
    if (observed.term > (this.#resources.watchState.history?.term ?? 0))
      await this.#record(observed);
    return observed.revision;
  }

  /** A full check. Returns true when the raft index could be read, which rules out a restore with a revision bump. */
  verify(): Promise<boolean> {
    // All streams reopen together and share one check, which must not have started before they
    // requested it.
    this.#queued ??= this.#verifying.then(async () => {
      this.#queued = undefined;
      const observed = await this.#observe(true);
      await this.#record(observed);
      return observed.raft !== undefined;
    });
    // Callers of this check see its failure; the next check only waits for it to finish.
    this.#verifying = this.#queued.catch(() => undefined);
    return this.#queued;
  }

  /**
   * Checks the gap after `revision`. Returns false when a restore cannot be ruled out, in which
   * case no key of the state may be deleted. Throws SOURCE_HISTORY_DIVERGED if the destination may
   * also hold keys that the state does not know.
   */
  async verifyGap(revision: number, signal: AbortSignal): Promise<boolean> {
    if (await this.#continuesFrom(revision)) return true;
    return await this.#verifyDestinationBeyond(revision, signal);
  }

  /** Checks a first copy before it replaces what the destination may hold from an earlier data directory. */
  async verifyFirstCopy(signal: AbortSignal): Promise<void> {
    if (!(await this.verify())) await this.#verifyDestinationBeyond(0, signal);
  }

  /**
   * Returns false when the destination is not beyond `revision`. Otherwise, throws unless the
   * source continues from the destination's position.
   */
  async #verifyDestinationBeyond(revision: number, signal: AbortSignal): Promise<boolean> {
    await orAborted(this.#destinationKnown, signal);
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
    const { onFailed, signal } = this.#consumer;
    try {
      const first = await this.#observeOnce(isFull);
      if (first.reason === undefined) return first.observed;
      await pause(RECHECK_MS, signal);
      const { observed, reason } = await this.#observeOnce(isFull);
      if (reason === undefined) return observed;
      throw new SyncerError('SOURCE_HISTORY_DIVERGED', reason);
    } catch (error) {
      const failure = toSyncerError(error);
      if (WRONG_SOURCE_CODES.includes(failure.code)) onFailed(failure);
      throw error;
    }
  }

  async #observeOnce(
    isFull: boolean,
  ): Promise<{ observed: Observation; reason: string | undefined }> {
    const { client, watchState, log, raftFromMetrics } = this.#resources;
    const queries = this.#queries;
    // Captured first: events that arrive during the requests may be newer than the responses.
    const known = { record: watchState.history, revisions: [log.last, this.#destinationRevision] };
    const fingerprint = isFull ? watchState.fingerprint : undefined;
    const header = await queries.header();
    const reported = isFull
      ? ((await queries.detectServer()) ?? (await raftFromMetrics()))
      : await queries.raftPosition();
    // A member that lags behind the known revisions proves nothing. Its revision may have been read
    // after its index, so it is capped at the header's, which was read before.
    const isUsable = reported !== undefined && reported.revision >= Math.max(...known.revisions);
    const raft = isUsable
      ? { ...reported, revision: Math.min(reported.revision, header.revision) }
      : undefined;
    const observed = { ...header, raft };
    const reason =
      findContradiction(known, observed) ??
      (fingerprint && (await findFingerprintMismatch(client, fingerprint)));
    return { observed, reason };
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
  const text = `the source has compacted revision ${revision} and does not show its raft index (Status or /metrics), so a restore from a backup cannot be ruled out, and ${risk} at the destination. If it was not restored, run \`etcd-syncer resync\``;
  return new SyncerError('SOURCE_HISTORY_DIVERGED', text);
}
