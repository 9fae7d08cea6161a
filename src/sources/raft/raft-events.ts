import { SyncerError } from '../../base/errors/errors.ts';
import type { RunContext } from '../../config/context.ts';
import type { RaftEvent } from '../../raft/types.ts';
import type { ReadIndex } from './read-index.ts';

/** How long a leader may take to come back to where our log ends. */
const LOST_LOG_MS = 5_000;
/** How long to wait for a leader's commit index when checking that it has lost no committed entries. */
const HISTORY_MS = 10_000;
/** The shorter wait for a leader that may be deposed: time for one question only, since a follower forwards it. */
const OUTDATED_MS = 1_000;

interface RaftEventsOptions {
  readonly lastIndex: () => number;
  /** True when a member has reached us on this seat. */
  readonly isDialed: () => boolean;
  readonly onLeader: (leader: bigint) => void;
  readonly readIndex: ReadIndex;
  /** Ends questions to the leader. */
  readonly signal: AbortSignal;
  /** Replication on this seat has to end. */
  readonly onFailed: (error: SyncerError) => void;
}

/** Turns the learner's events into log lines, metrics, or the end of the replication. */
export class RaftEvents {
  readonly #context: RunContext;
  readonly #options: RaftEventsOptions;
  #lostLogTimer: NodeJS.Timeout | undefined;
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
        this.#logLost(event.acknowledged, event.last);
        return;
      case 'diverged': {
        const text = `the source has another entry ${event.index} than the one that it had committed before: it was restored, set up anew, or forced to go on without its last writes`;
        onFailed(new SyncerError('SOURCE_HISTORY_DIVERGED', text));
        return;
      }
      case 'behind':
        void this.#compareHistory(event.commit, event.outdated);
        return;
      case 'read-index':
        readIndex.answered(event.context, event.index);
        return;
      case 'vote':
        metrics.add('etcd_syncer_votes_total', 1, { granted: String(event.granted) });
        logger.warn(
          { candidate: event.candidate.toString(16), granted: event.granted },
          'asked for a vote',
        );
        return;
      case 'timeout-now-ignored':
        logger.warn({ from: event.from.toString(16) }, 'the leader wanted us to campaign: ignored');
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
   * Asks the leader for its commit index, and fails if that is below ours. Every leader has all committed entries, unless
   * it was restored from a backup; its entries do not reveal that if it was elected in the term of the lost ones or
   * earlier.
   */
  async #compareHistory(commit: number, outdated: bigint | undefined): Promise<void> {
    if (this.#isComparing) return;
    const { readIndex, signal, onFailed } = this.#options;
    this.#isComparing = true;
    const timeoutMs = outdated === undefined ? HISTORY_MS : OUTDATED_MS;
    const told = await readIndex.ask(timeoutMs, signal, outdated);
    this.#isComparing = false;
    if (told === undefined || told >= commit) return;
    const text = `the source has committed ${told} entries, and had committed ${commit} before`;
    onFailed(new SyncerError('SOURCE_HISTORY_DIVERGED', text));
  }

  /**
   * Handles a log that has lost acknowledged entries. Leaders up to 3.5 go back to where our log ends; later ones never
   * do, except by an eventual snapshot. So the seat gets some time and is then given up, if we may take a new one. It is
   * kept while no member reaches us: none would reach us on a new seat either.
   */
  #logLost(acknowledged: number, last: number): void {
    const { config, errors } = this.#context;
    const text = `the leader counts on entry ${acknowledged}, our log ends at ${last}`;
    const error = new SyncerError('LOG_LOST', text);
    errors.report(error);
    if (!config.join || config.sourceEndpoints.length === 0) return;
    if (this.#lostLogTimer === undefined) this.#awaitLog(acknowledged, error);
  }

  #awaitLog(acknowledged: number, error: SyncerError): void {
    const { lastIndex, isDialed, onFailed } = this.#options;
    this.#lostLogTimer = setTimeout(() => {
      this.#lostLogTimer = undefined;
      if (lastIndex() >= acknowledged) return;
      if (isDialed()) onFailed(error);
      else this.#awaitLog(acknowledged, error);
    }, LOST_LOG_MS);
  }
}
