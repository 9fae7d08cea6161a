import { SyncerError } from '../../base/errors/errors.ts';
import type { RunContext } from '../../config/context.ts';
import type { RaftEvent } from '../../raft/types.ts';
import type { ReadIndex } from './read-index.ts';

/** How long a leader has to resend the entries that the local log has lost. */
const LOST_LOG_MS = 5_000;
const AWAIT_LOG = {
  action: 'wait',
  text: 'Leave etcd-syncer running: it gets the lost entries again, or rejoins as a new learner.',
} as const;
/**
 * Timeout for reading a leader's commit index, when checking that it has not lost committed
 * entries.
 */
const COMMIT_INDEX_TIMEOUT_MS = 10_000;
/**
 * Shorter timeout for a leader that may have been deposed. It leaves no time for a retry, because
 * if that member is a follower by now, it forwards every request to the real leader.
 */
const STALE_LEADER_TIMEOUT_MS = 1_000;

interface RaftEventsOptions {
  readonly lastIndex: () => number;
  /** True if a member has connected to this learner. */
  readonly isDialed: () => boolean;
  readonly onLeader: (leader: bigint) => void;
  readonly readIndex: ReadIndex;
  /** Cancels requests to the leader. */
  readonly signal: AbortSignal;
  /** Called when replication through this learner must stop. */
  readonly onFailed: (error: SyncerError) => void;
}

/**
 * Turns the events of the `Learner` raft state machine into log lines, metrics and fatal errors.
 * Two are fatal: SOURCE_HISTORY_DIVERGED, when the source no longer has entries that it had
 * committed, and LOG_LOST, when the local log no longer has entries that the learner acknowledged.
 */
export class RaftEvents {
  readonly #context: RunContext;
  readonly #options: RaftEventsOptions;
  #lostLogTimer: NodeJS.Timeout | undefined;
  /** True while a lost log cannot be repaired, because no member connects to this instance. */
  #isRejoinBlocked = false;
  #isComparing = false;

  constructor(context: RunContext, options: RaftEventsOptions) {
    this.#context = context;
    this.#options = options;
  }

  handle(event: RaftEvent): void {
    const { logger, metrics } = this.#context;
    const { readIndex, onLeader, onFailed } = this.#options;
    switch (event.kind) {
      case 'leader-changed':
        onLeader(event.leader);
        logger.info({ leader: event.leader.toString(16), term: event.term }, 'following a leader');
        return;
      case 'lost-log':
        this.#handleLostLog(event.acknowledged, event.last);
        return;
      case 'diverged': {
        const text = `entry ${event.index} at the primary differs from the one it committed earlier: the primary was restored, rebuilt, or forced to continue without its last writes`;
        onFailed(new SyncerError('SOURCE_HISTORY_DIVERGED', text));
        return;
      }
      case 'behind':
        void this.#compareHistory(event.commit, event.staleLeader);
        return;
      case 'read-index':
        readIndex.handleResponse(event.context, event.index);
        return;
      case 'vote':
        metrics.add('etcd_syncer_votes_total', 1, { granted: String(event.granted) });
        logger.warn(
          { candidate: event.candidate.toString(16), granted: event.granted },
          'received a vote request',
        );
        return;
      case 'timeout-now-ignored':
        logger.warn(
          { from: event.from.toString(16) },
          "ignored the leader's request to start an election",
        );
        return;
      case 'malformed':
        logger.warn(
          { from: event.from.toString(16), reason: event.reason },
          'dropped a malformed message',
        );
        return;
    }
  }

  stop(): void {
    clearTimeout(this.#lostLogTimer);
  }

  /**
   * Reads the leader's commit index, and fails if it is below the local one. A leader always has
   * every committed entry, unless it was restored from a backup. Comparing entries is not enough:
   * it misses a restored leader whose term is no higher than that of the lost entries.
   *
   * @param staleLeader a leader from an older term, to ask instead of the current one
   */
  async #compareHistory(commit: number, staleLeader: bigint | undefined): Promise<void> {
    if (this.#isComparing) return;
    const { readIndex, signal, onFailed } = this.#options;
    this.#isComparing = true;
    const timeoutMs = staleLeader === undefined ? COMMIT_INDEX_TIMEOUT_MS : STALE_LEADER_TIMEOUT_MS;
    const leaderCommit = await readIndex.request(timeoutMs, signal, staleLeader);
    this.#isComparing = false;
    if (leaderCommit === undefined || leaderCommit >= commit) return;
    const text = `the primary's commit index went back to ${leaderCommit} from ${commit}`;
    onFailed(new SyncerError('SOURCE_HISTORY_DIVERGED', text));
  }

  /**
   * Handles a local log that has lost acknowledged entries. Leaders up to 3.5 resend them; later
   * ones never do, except by an eventual snapshot. So the learner gets a grace period and is then
   * replaced, if the options allow adding a new one. It is kept while no member can connect to it,
   * because a new learner would be just as unreachable.
   */
  #handleLostLog(acknowledged: number, last: number): void {
    const { config, errors } = this.#context;
    const text = `the leader expects the learner to have entry ${acknowledged}, but the local log ends at ${last}`;
    const error = new SyncerError('LOG_LOST', text);
    const canRejoin = config.join && config.sourceEndpoints.length > 0;
    const repairing = new SyncerError('LOG_LOST', text, {}, { next: AWAIT_LOG });
    errors.report(canRejoin && !this.#isRejoinBlocked ? repairing : error);
    if (canRejoin && this.#lostLogTimer === undefined)
      this.#awaitLog(acknowledged, error, repairing);
  }

  #awaitLog(acknowledged: number, error: SyncerError, repairing: SyncerError): void {
    const { lastIndex, isDialed, onFailed } = this.#options;
    this.#lostLogTimer = setTimeout(() => {
      this.#lostLogTimer = undefined;
      const wasBlocked = this.#isRejoinBlocked;
      this.#isRejoinBlocked = false;
      if (lastIndex() >= acknowledged) return;
      if (isDialed()) return onFailed(repairing);
      this.#isRejoinBlocked = true;
      if (!wasBlocked) this.#context.errors.record(error);
      this.#awaitLog(acknowledged, error, repairing);
    }, LOST_LOG_MS);
  }
}
