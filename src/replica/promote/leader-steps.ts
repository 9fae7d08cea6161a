import { SyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import type { Condition } from '../../base/util/condition.ts';
import type { Leader } from '../core/leader.ts';
import { removalOf } from '../core/leadership-transfer.ts';
import { leadershipOf } from '../core/terms.ts';
import type { LeaderReady } from '../core/types.ts';
import type { DatabaseSupply } from '../seeding/snapshot-supply.ts';
import type { WatchReset } from './watch-reset.ts';

/** How long members that lack something are waited for when the others have all. */
const STRAGGLER_MS = 3_000;

export interface LeaderStepsOptions {
  /** The virtual members other than the one that leads. */
  readonly others: readonly bigint[];
  /** Returns a new ID for each request of ours. */
  readonly requestId: () => bigint;
  readonly watchReset: Pick<WatchReset, 'prepare'>;
  readonly logger: Logger;
}

/** The shell that drives the leader. */
interface Host {
  /** Notified after each step of the leader, and at least with every tick. */
  readonly stepped: Condition;
  readonly snapshots: Pick<DatabaseSupply, 'suppliesReset' | 'resetFailure'>;
  readonly take: (ready: LeaderReady) => void;
  readonly holdWrites: () => void;
  /** True once the leadership transfer has begun. It begins by itself if a real member is elected after `end`. */
  readonly isHandingOver: () => boolean;
  readonly beginHandOver: (successor: bigint | undefined) => void;
}

/**
 * The steps of a promotion that the standby's leader performs. The caller runs them in this order: `end`, `leaveOut`,
 * `resetWatches`, `giveAway`.
 */
export class LeaderSteps {
  readonly #options: LeaderStepsOptions;
  readonly #leader: Leader;
  readonly #host: Host;

  constructor(options: LeaderStepsOptions, leader: Leader, host: Host) {
    this.#options = options;
    this.#leader = leader;
    this.#host = host;
  }

  /**
   * Stops following the source for good; what clients write from now on is the standby's own.
   *
   * @param owed revisions to leave out before that: see `leaveOut`
   */
  async end(owed: number, signal: AbortSignal): Promise<void> {
    this.#host.take(this.#leader.close(owed));
    await this.#host.stepped.until(() => this.#leader.hasEnded, { signal });
  }

  /** Leaves out the revisions that are owed. Clients' writes wait for it. */
  async leaveOut(
    entries: (count: number) => Promise<readonly Uint8Array[]>,
    signal: AbortSignal,
  ): Promise<void> {
    while (this.#leader.owed > 0 && !this.#host.isHandingOver()) {
      await this.#untilLevel(signal);
      const { owed } = this.#leader;
      if (owed > 0) this.#host.take(this.#leader.pay(await entries(owed)));
    }
    if (this.#leader.owed === 0) return;
    const text =
      'the standby leads itself already, and no revisions were left out: start anew what keeps them';
    this.#options.logger.warn(text);
  }

  /** After `leaveOut`, cancels the watches that are open at the members. Clients' writes wait for it. */
  async resetWatches(signal: AbortSignal): Promise<void> {
    if (!this.#leader.isResetDue) return;
    this.#host.holdWrites();
    await this.#untilLevel(signal);
    if (this.#host.isHandingOver()) return;
    const hasSnapshot = await this.#options.watchReset.prepare(this.#leader.end, signal);
    this.#host.take(this.#leader.settleReset(hasSnapshot));
    const isSettled = (): boolean => !this.#leader.isResetDue || this.#host.isHandingOver();
    await this.#host.stepped.until(isSettled, { signal });
  }

  /**
   * Removes all our members of the standby but the one that speaks, and has a real member lead. The hand-over is
   * complete when our last member was removed, too.
   *
   * @param lastRequests returns requests that members apply before that; they may be applied more than once
   */
  async giveAway(lastRequests: () => readonly Uint8Array[], signal: AbortSignal): Promise<void> {
    const { requestId, others } = this.#options;
    // With writes going on, members would never be level. They are passed on to the member that leads next.
    this.#host.holdWrites();
    let asked: number | undefined;
    while (!this.#host.isHandingOver()) {
      await this.#untilLevel(signal);
      const { isLeading, term } = this.#leader;
      if (!isLeading) continue;
      if (asked === leadershipOf(term)) break;
      // Removals that a former leadership has added may not have reached the members.
      asked = leadershipOf(term);
      this.#host.take(this.#leader.add(lastRequests()));
      this.#host.take(this.#leader.leave(others.map(id => removalOf(id, requestId()))));
    }
    const { members, end } = this.#leader;
    this.#host.beginHandOver(members.find(({ match }) => match === end)?.id);
  }

  /**
   * Waits until all members have all entries, or a majority has them and the others don't catch up in time: their disks
   * hang, or nobody can give them a database.
   */
  async #untilLevel(signal: AbortSignal): Promise<void> {
    for (let safeMs: number | undefined; !this.#host.isHandingOver(); ) {
      if (this.#leader.isEven) return;
      this.#refuseBehind();
      const nowMs = performance.now();
      safeMs = this.#leader.isSafe ? (safeMs ?? nowMs) : undefined;
      if (safeMs !== undefined && nowMs - safeMs >= STRAGGLER_MS) return;
      await this.#host.stepped.next(signal);
    }
  }

  /** Errors: PROMOTE_INCONSISTENT when half of the members or more need a database, which none is given after the end. */
  #refuseBehind(): void {
    const { members } = this.#leader;
    const { suppliesReset, resetFailure } = this.#host.snapshots;
    if (suppliesReset) return;
    if (resetFailure !== undefined) {
      const text = `the members did not take the snapshot that cancels their watches (${resetFailure.message}): remove the cause and restart etcd-syncer, which continues the promotion. Or start one member with \`etcd --force-new-cluster\``;
      throw new SyncerError('PROMOTE_INCONSISTENT', text);
    }
    if (members.filter(({ state }) => state === 'behind').length < members.length / 2) return;
    const text =
      'no majority of the standby can be given what it lacks: make the member with the highest revision (`etcdctl endpoint status`) a cluster of its own, with `etcd --force-new-cluster`';
    throw new SyncerError('PROMOTE_INCONSISTENT', text);
  }
}
