import { formatCount } from '../../base/util/units.ts';
import type { Problem } from './readiness.ts';

/** A wider gap would take too long to close, and is only reported. */
const MAX_GAP = 50_000_000;
const STANDBY_BATCH = 10_000;
/** Well below the 5,000 entries that etcd keeps for a slow follower. */
const SOURCE_BATCH = 1_000;
/**
 * A round begins when logins pause. Each recent round lengthens that pause by as much, so that
 * periodic logins leave a round for the moment at which their clients move.
 */
const QUIET_MS = 1_000;
/** Logins that never pause get a round after this long, from the first half of the budget. */
const MAX_DELAY_MS = 60_000;
/** The source's budget: this many rounds at once, and one more for each interval. */
const MAX_ROUNDS = 10;
const ROUND_INTERVAL_MS = 600_000;
/** A lead of a few logins, such as an operator's, is shown but draws no warning. */
const TOLERATED_LEAD = 32;
/** Nor do a few logins at a standby that was ahead already, as it is after a rehearsal. */
const TOLERATED_LOGINS = 4;
/** etcd's default --auth-token-ttl. An older token may no longer be in use. */
const TOKEN_TTL_MS = 300_000;

/** The last index of each cluster's log, for the same data. */
export interface Indexes {
  readonly source: number;
  readonly standby: number;
}

/** A batch of entries without effect, to be added to one cluster's log only. */
export interface Padding {
  readonly at: keyof Indexes;
  readonly count: number;
}

/**
 * Decides when to level the clusters' raft indexes, which each injected entry moves apart. A simple
 * token names the index of its login, and etcd waits for that index before it accepts or rejects
 * the token. A client that moves to a cluster with a lower index therefore hangs.
 *
 * A standby that is behind is always padded. The source is padded only if it has not reached a
 * token of the standby by itself, and only in a few rounds, each of which closes the whole gap.
 */
export class IndexGap {
  readonly #mayPadSource: boolean;
  #token = { index: 0, atMs: Number.NEGATIVE_INFINITY };
  /** The times of the latest logins, oldest first. */
  #loginsMs: readonly number[] = [];
  /** Since when the newest token has been ahead of the source. */
  #aheadSinceMs: number | undefined;
  /** The source index at which the current round ends. */
  #roundEnd = 0;
  /** The batches left in that round, in case they do not arrive. */
  #batchesLeft = 0;
  /** When the source's budget is complete again. */
  #refilledMs = Number.NEGATIVE_INFINITY;

  constructor(mayPadSource: boolean) {
    this.#mayPadSource = mayPadSource;
  }

  /** Call this for each simple token that the standby issues to a client. */
  tokenIssued(index: number, atMs: number): void {
    this.#token = { index, atMs };
    this.#loginsMs = [...this.#loginsMs.slice(-TOLERATED_LOGINS), atMs];
  }

  /**
   * Like `tokenIssued`, for a login of etcd-syncer's own user. That is usually one of its commands,
   * whose token never moves, so it draws no warning in the status. An application may share the
   * user, so the token is still levelled, and still reported before a planned operation.
   */
  ownTokenIssued(index: number, atMs: number): void {
    this.#token = { index, atMs };
  }

  /** The entries that the source must add before it answers every token of the standby. */
  tokensAhead({ source }: Indexes): number {
    return Math.max(0, this.#token.index - source);
  }

  /** Returns the next batch. Call this again once it is committed or lost. */
  next(indexes: Indexes, nowMs: number): Padding | undefined {
    const { source, standby } = indexes;
    if (Math.abs(standby - source) > MAX_GAP) return undefined;
    if (standby < source)
      return { at: 'standby', count: Math.min(STANDBY_BATCH, source - standby) };
    const isInRound = source < this.#roundEnd && this.#batchesLeft > 0;
    if (!(isInRound || this.#beginRound(indexes, nowMs))) return undefined;
    this.#batchesLeft -= 1;
    // The standby gets one entry in place of the batch.
    return { at: 'source', count: Math.min(SOURCE_BATCH, standby - source + 1) };
  }

  /** @param nowMs if given, tokens that are few, may have expired or are about to be levelled are ignored */
  problems(indexes: Indexes, nowMs?: number): readonly Problem[] {
    const code = 'STANDBY_INDEX_GAP';
    const deficit = indexes.source - indexes.standby;
    if (deficit > 0) {
      const isPadding = deficit <= MAX_GAP;
      const text = `the standby's raft index is ${formatCount(deficit)} below the primary's, so simple tokens of the primary hang there${isPadding ? ' until etcd-syncer has raised it' : ''}`;
      return [{ code, text, isBlocker: isPadding }];
    }
    const lead = this.tokensAhead(indexes);
    const isPassing =
      nowMs !== undefined &&
      (this.#loginsMs.filter(atMs => nowMs - atMs <= TOKEN_TTL_MS).length <= TOLERATED_LOGINS ||
        this.#isAboutToLevel(nowMs));
    if (lead <= TOLERATED_LEAD || isPassing) return [];
    const text = `simple tokens of the standby are ${formatCount(lead)} raft entries ahead of the primary, so a client that takes one there hangs until a switchover`;
    return [{ code, text, isBlocker: false, endsWithPromotion: true }];
  }

  #beginRound(indexes: Indexes, nowMs: number): boolean {
    this.#aheadSinceMs = this.tokensAhead(indexes) > 0 ? (this.#aheadSinceMs ?? nowMs) : undefined;
    if (this.#aheadSinceMs === undefined || !this.#hasBudget(nowMs)) return false;
    const isOverdue =
      nowMs - this.#aheadSinceMs >= MAX_DELAY_MS && this.#usedRounds(nowMs) < MAX_ROUNDS / 2;
    if (nowMs < this.#quietAtMs(nowMs) && !isOverdue) return false;
    this.#aheadSinceMs = undefined;
    this.#refilledMs = Math.max(this.#refilledMs, nowMs) + ROUND_INTERVAL_MS;
    this.#roundEnd = indexes.standby;
    this.#batchesLeft = 2 * Math.ceil((indexes.standby - indexes.source + 1) / SOURCE_BATCH);
    return true;
  }

  #isAboutToLevel(nowMs: number): boolean {
    return (
      this.#mayPadSource &&
      this.#usedRounds(nowMs) < MAX_ROUNDS / 2 &&
      nowMs < this.#quietAtMs(nowMs) + QUIET_MS
    );
  }

  #hasBudget(nowMs: number): boolean {
    return this.#mayPadSource && this.#usedRounds(nowMs) < MAX_ROUNDS;
  }

  #quietAtMs(nowMs: number): number {
    return this.#token.atMs + (1 + this.#usedRounds(nowMs)) * QUIET_MS;
  }

  #usedRounds(nowMs: number): number {
    return Math.max(0, Math.ceil((this.#refilledMs - nowMs) / ROUND_INTERVAL_MS));
  }
}
