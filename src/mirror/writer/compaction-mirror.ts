import { errorText, SyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import { isEtcdError } from '../../etcd/client/grpc-errors.ts';
import type { GuardedCommits } from './guarded-commits.ts';

const MAX_PAIRS = 8_192;
/** Bounds the extra history that --skip-compaction keeps at a destination that is ahead. */
const MAX_EXTRA_REVISIONS = 20_000;

/** A source revision, and a destination revision that contains nothing newer than it. */
interface RevisionPair {
  readonly source: number;
  readonly destination: number;
}

/**
 * Compacts the destination whenever the source is compacted. It uses the destination revision of
 * the last batch that contained nothing newer than the source's compacted revision. A lost
 * compaction is harmless, because the next one covers it.
 *
 * Sources compact at a revision that is minutes or hours old. Pairs of revisions are therefore kept
 * back to the last compaction, however many batches ago that was, and thinned out to stay within
 * MAX_PAIRS.
 */
export class CompactionMirror {
  readonly #commits: Pick<GuardedCommits, 'writer'>;
  readonly #logger: Logger;
  readonly #onError: ((error: SyncerError) => void) | undefined;
  #pairs: RevisionPair[] = [];
  /** Minimum number of source revisions between two pairs. */
  #minDistance = 1;
  #hasLoggedFallback = false;

  /** @param onError called for each failed compaction */
  constructor(
    commits: Pick<GuardedCommits, 'writer'>,
    logger: Logger,
    onError?: (error: SyncerError) => void,
  ) {
    this.#commits = commits;
    this.#logger = logger;
    this.#onError = onError;
  }

  /**
   * Records that the batch ending at source revision `source` was written at revision
   * `destination`, which is 0 if unknown.
   */
  confirmed(source: number, destination: number): void {
    const last = this.#pairs.at(-1);
    if (destination === 0 || (last !== undefined && source - last.source < this.#minDistance))
      return;
    while (this.#pairs.length >= MAX_PAIRS) this.#thinOut();
    this.#pairs.push({ source, destination });
  }

  /**
   * Mirrors a compaction at a source revision that the destination has reached. Does not wait for
   * the result.
   *
   * @param keepsWatches true to spare every revision number that a watcher of the source may hold
   */
  compact(sourceRevision: number, keepsWatches = false): void {
    const pair =
      this.#pairs.findLast(({ source }) => source <= sourceRevision) ?? this.#oldestPair();
    if (pair === undefined) return;
    this.#pairs = this.#pairs.filter(({ source }) => source >= pair.source);
    this.#minDistance = Math.max(1, this.#minDistance / 2);
    const lead = pair.destination - sourceRevision;
    const isSpared = keepsWatches && lead > 0 && lead <= MAX_EXTRA_REVISIONS;
    const { writer } = this.#commits;
    writer.compact(isSpared ? sourceRevision : pair.destination).catch((error: unknown) => {
      if (isEtcdError(error, 'has been compacted')) return;
      const text = 'could not compact the standby';
      const reason = errorText(error);
      this.#logger.warn({ code: 'DEST_NOT_COMPACTED', reason }, text);
      this.#onError?.(new SyncerError('DEST_NOT_COMPACTED', `${text}: ${reason}`));
    });
  }

  /**
   * Returns the oldest pair, as a fallback for a source revision from before this process started.
   * The destination then keeps less history than the source. Without the fallback it would never be
   * compacted if etcd-syncer restarted more often than the source's retention period.
   */
  #oldestPair(): RevisionPair | undefined {
    const [first] = this.#pairs;
    if (!this.#hasLoggedFallback && first !== undefined) {
      this.#hasLoggedFallback = true;
      const text =
        'the primary was compacted at a revision from before etcd-syncer started: compacting the standby at its revision at startup';
      this.#logger.info({ revision: first.destination }, text);
    }
    return first;
  }

  /** Doubles the minimum distance, and drops the pairs that are closer together. */
  #thinOut(): void {
    this.#minDistance *= 2;
    let kept = Number.NEGATIVE_INFINITY;
    this.#pairs = this.#pairs.filter(({ source }) => {
      if (source - kept < this.#minDistance) return false;
      kept = source;
      return true;
    });
  }
}
