import { SyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import type { Condition } from '../../base/util/condition.ts';
import type { Leader } from '../core/leader.ts';
import { removalOf } from '../core/leadership-transfer.ts';
import { leadershipOf } from '../core/terms.ts';
import type { LeaderReady } from '../core/types.ts';
import type { DatabaseSupply } from '../seeding/snapshot-supply.ts';
import type { WatchReset } from './watch-reset.ts';

/** How long to wait for lagging members once a majority has caught up. */
const STRAGGLER_MS = 3_000;

export interface LeaderStepsOptions {
  /** The virtual members other than the one that leads. */
  readonly others: readonly bigint[];
  /** Returns a new ID for each injected request. */
  readonly requestId: () => bigint;
  readonly watchReset: Pick<WatchReset, 'prepare'>;
  readonly logger: Logger;
}

/** The node that drives the leader. */
interface Host {
  /** Notified after each step of the leader, and at least once per tick. */
  readonly stepped: Condition;
  readonly snapshots: Pick<DatabaseSupply, 'suppliesReset' | 'resetFailure'>;
  readonly take: (ready: LeaderReady) => void;
  readonly holdWrites: () => void;
  /**
   * True once the leadership transfer has started. It starts automatically if a real member is
   * elected after `end`.
   */
  readonly isHandingOver: () => boolean;
  readonly beginHandOver: (successor: bigint | undefined) => void;
}

/**
 * The steps of a promotion that the standby's leader performs. The caller runs them in this order:
 * `end`, `skipRevisions`, `resetWatches`, `transferLeadership`.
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
   * Ends replication for good. Later client writes are applied at the standby only.
   *
   * @param revisionsToSkip how many revisions `skipRevisions` must skip before those writes
   */
  async end(owed: number, signal: AbortSignal): Promise<void> {
    this.#host.take(this.#leader.close(owed));
    await this.#host.stepped.until(() => this.#leader.hasEnded, { signal });
  }

  /**
   * Skips the revisions that the source may have issued. Client writes are held until this is done.
   */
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
      'the standby elected its own leader before any revisions were skipped: restart all clients that cache revisions';
    this.#options.logger.warn(text);
  }

  /**
   * Cancels the watches that are open at the members. Call it after `skipRevisions`. Client writes
   * are held until this is done.
   */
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
   * Removes all virtual members except the leader, then starts the transfer of leadership to a real
   * member. The transfer is complete when the last virtual member has been removed too.
   *
   * @param lastRequests returns requests for the members to apply first. They may be applied more
   *   than once.
   */
  async giveAway(lastRequests: () => readonly Uint8Array[], signal: AbortSignal): Promise<void> {
    const { requestId, others } = this.#options;
    // The members would never catch up under continuous writes. Held writes are proposed to the
    // next leader.
    this.#host.holdWrites();
    let asked: number | undefined;
    while (!this.#host.isHandingOver()) {
      await this.#untilLevel(signal);
      const { isLeading, term } = this.#leader;
      if (!isLeading) continue;
      if (asked === leadershipOf(term)) break;
      // Propose the removals once per leadership: those of an earlier leadership may not have
      // reached the members.
      asked = leadershipOf(term);
      this.#host.take(this.#leader.add(lastRequests()));
      this.#host.take(this.#leader.leave(others.map(id => removalOf(id, requestId()))));
    }
    const { members, end } = this.#leader;
    this.#host.beginHandOver(members.find(({ match }) => match === end)?.id);
  }

  /**
   * Waits until all members have all entries. Once a majority has them, the others get only
   * STRAGGLER_MS: their disks may hang, or they may need a snapshot that is no longer available.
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

  /**
   * Throws PROMOTE_INCONSISTENT if at least half of the members need a snapshot that they cannot
   * get. After replication has ended, no snapshot of the source is sent.
   */
  #refuseBehind(): void {
    const { members } = this.#leader;
    const { suppliesReset, resetFailure } = this.#host.snapshots;
    if (suppliesReset) return;
    if (resetFailure !== undefined) {
      const text = `the standby members could not install the snapshot that cancels their watches (${resetFailure.message}): fix the cause and restart etcd-syncer to resume the promotion, or start one member with \`etcd --force-new-cluster\``;
      throw new SyncerError('PROMOTE_INCONSISTENT', text);
    }
    if (members.filter(({ state }) => state === 'behind').length < members.length / 2) return;
    const text =
      'too many standby members are missing entries that can no longer be sent: find the member with the highest revision (`etcdctl endpoint status`) and restart it as a new cluster with `etcd --force-new-cluster`';
    throw new SyncerError('PROMOTE_INCONSISTENT', text);
  }
}
