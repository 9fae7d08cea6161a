import { SyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import { startTask } from '../../base/tasks.ts';
import type { Condition } from '../../base/util/condition.ts';
import { EntryType } from '../../etcd/wire/types.ts';
import { encodeNoOp } from '../core/adoption.ts';
import type { EndReason } from '../core/end-reason.ts';
import type { Leader } from '../core/leader.ts';
import { encodeRemoval } from '../core/leadership-transfer.ts';
import type { KeptWatches, PendingSkip } from '../core/promotion-state.ts';
import { leadershipOf } from '../core/terms.ts';
import type { LeaderReady } from '../core/types.ts';
import type { SnapshotSupply } from '../seeding/snapshot-supply.ts';
import type { WatchReset } from '../seeding/watch-reset.ts';

/** How long to wait for lagging members once a majority has caught up. */
const STRAGGLER_MS = 3_000;

export interface LeaderStepsOptions {
  /** Returns any unstarted second member, and then the virtual members that do not lead. */
  readonly departing: () => readonly bigint[];
  /** Returns a new ID for each injected request. */
  readonly requestId: () => bigint;
  readonly watchReset: Pick<WatchReset, 'prepare'>;
  readonly logger: Logger;
}

export interface TransferOptions {
  /** Returns membership changes to make before the removals. They may be applied more than once. */
  readonly additions?: () => readonly Uint8Array[];
  /** Overrides STRAGGLER_MS. */
  readonly stragglerMs?: number;
}

export interface SkipRound {
  readonly entries: readonly Uint8Array[];
  readonly remaining: PendingSkip;
}

/** The node that drives the leader. */
interface Host {
  /** Notified after each step of the leader, and at least once per tick. */
  readonly stepped: Condition;
  readonly snapshots: Pick<SnapshotSupply, 'suppliesReset' | 'suppliesStored' | 'resetFailure'>;
  readonly handleReady: (ready: LeaderReady) => void;
  readonly holdWrites: () => void;
  /**
   * True once the leadership transfer has started. It starts automatically if a real member is
   * elected after `end`.
   */
  readonly isTransferringLeadership: () => boolean;
  readonly startLeadershipTransfer: (successor: bigint | undefined) => void;
  /** See `LeadershipTransfer.handOver`. */
  readonly handOver: (encode: () => readonly Uint8Array[]) => void;
}

/**
 * The steps of a promotion that etcd-syncer performs as the standby's raft leader. The caller runs
 * them in this order: `end`, `skipRevisions`, `resetWatches`, `transferLeadership`. The middle two
 * matter only if source writes may have been lost. The last removes the virtual members.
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
   * Ends replication for good. Later client writes wait for the standby's own leader.
   *
   * @param revisionsToSkip how many revisions `skipRevisions` must skip before those writes
   * @param kept also binds a later process
   * @param jump how many more `resetWatches` must skip
   */
  async end(
    revisionsToSkip: number,
    signal: AbortSignal,
    kept: KeptWatches = 'none',
    endReason?: EndReason,
    jump = 0,
  ): Promise<void> {
    this.#host.handleReady(this.#leader.endReplication(revisionsToSkip, kept, endReason, jump));
    await this.#host.stepped.until(() => this.#leader.hasEndedReplication, { signal });
  }

  /**
   * Commits an entry before any other step has an effect (cluster/promotion-mark.ts). Client writes are
   * queued from now on.
   */
  async commitFirst(
    encode: () => Uint8Array,
    signal: AbortSignal,
    stragglerMs?: number,
  ): Promise<void> {
    this.#host.holdWrites();
    await this.#oncePerLeadership(
      () => this.#host.handleReady(this.#leader.add([encode()])),
      signal,
      stragglerMs,
    );
  }

  /**
   * Raises the standby's revision past those that the source may have issued but never replicated.
   * Client writes are queued until this is done.
   */
  async skipRevisions(
    readRevision: () => Promise<number>,
    buildRound: (revision: number) => Promise<SkipRound>,
    signal: AbortSignal,
  ): Promise<void> {
    if (this.#leader.skip.owed === 0) return;
    using task = startTask('skipping revisions', 'revisions', this.#leader.skip.owed);
    let first: number | undefined;
    while (this.#leader.skip.owed > 0 && !this.#host.isTransferringLeadership()) {
      await this.#waitUntilCaughtUp(signal);
      if (this.#leader.skip.owed === 0) return;
      const revision = await readRevision();
      first ??= revision;
      task.report(revision - first, revision - first + this.#leader.skip.owed);
      // Another instance may have skipped revisions meanwhile. If so, this entry cannot be committed.
      await this.#oncePerLeadership(
        () => this.#host.handleReady(this.#leader.add([encodeNoOp(this.#options.requestId())])),
        signal,
        0,
      );
      if (this.#host.isTransferringLeadership()) break;
      const { entries, remaining } = await buildRound(revision);
      this.#host.handleReady(this.#leader.addRevisionSkips(entries, remaining));
    }
    if (this.#leader.skip.owed === 0) return;
    const text =
      'the standby got another leader before this instance had skipped all revisions: unless another promotion skipped them, restart all clients that cache revisions';
    this.#options.logger.warn(text);
  }

  /**
   * Cancels the watches that are open at the members, so that their clients list again (see
   * watch-reset.ts). Call it after `skipRevisions`. Client writes are queued until this is done.
   * Returns true if the members get a snapshot for it.
   *
   * @param minJump returns how many revisions that snapshot should skip, once it is saved
   */
  async resetWatches(signal: AbortSignal, minJump?: () => Promise<number>): Promise<boolean> {
    if (!this.#leader.skip.isResetDue) return this.#leader.beginsWithReset;
    this.#host.holdWrites();
    await this.#waitUntilCaughtUp(signal);
    if (this.#host.isTransferringLeadership()) return false;
    const hasSnapshot = await this.#options.watchReset.prepare(this.#leader.lastIndex, signal);
    const jump = hasSnapshot ? await minJump?.() : 0;
    this.#host.handleReady(this.#leader.decideReset(hasSnapshot, jump));
    const isResetDecided = (): boolean =>
      !this.#leader.skip.isResetDue || this.#host.isTransferringLeadership();
    await this.#host.stepped.until(isResetDecided, { signal });
    return hasSnapshot;
  }

  /**
   * Removes all virtual members except the leader, then starts the transfer of leadership to a real
   * member. The transfer is complete when the last virtual member has been removed too.
   *
   * @param lastRequests returns requests for the members to apply first. They may be applied more
   *   than once.
   */
  async transferLeadership(
    lastRequests: () => readonly Uint8Array[],
    signal: AbortSignal,
    { additions = () => [], stragglerMs }: TransferOptions = {},
  ): Promise<void> {
    const { requestId, departing } = this.#options;
    // The members would never catch up under continuous writes. Held writes are proposed to the
    // next leader.
    this.#host.holdWrites();
    await this.#removeSpareMembers(signal, stragglerMs);
    await this.#oncePerLeadership(
      () => {
        this.#host.handleReady(this.#leader.add(lastRequests()));
        const removals = departing().map(id => encodeRemoval(id, requestId()));
        this.#host.handleReady(
          this.#leader.add([...additions(), ...removals], EntryType.ConfChange),
        );
      },
      signal,
      stragglerMs,
    );
    if (this.#host.isTransferringLeadership()) this.#host.handOver(lastRequests);
    // etcd syncs its commit index only together with an entry. Without one more, members that crash
    // forget the removals, and can then elect a leader only if all of them are up.
    await this.#oncePerLeadership(
      () => this.#host.handleReady(this.#leader.addLast(encodeNoOp(requestId()))),
      signal,
      0,
    );
    const { voters, lastIndex } = this.#leader;
    this.#host.startLeadershipTransfer(voters.find(({ match }) => match === lastIndex)?.id);
  }

  /**
   * Leaves n real and n + 1 virtual members. A member may campaign before it learns that the other
   * removals are committed, and the real members plus the last virtual one must then be a quorum.
   */
  async #removeSpareMembers(signal: AbortSignal, stragglerMs?: number): Promise<void> {
    const { requestId, departing } = this.#options;
    const spare = departing().slice(0, -this.#leader.voters.length);
    if (spare.length === 0) return;
    const remove = (): void => {
      const removals = spare.map(id => encodeRemoval(id, requestId()));
      this.#host.handleReady(this.#leader.add(removals, EntryType.ConfChange));
    };
    await this.#oncePerLeadership(remove, signal, stragglerMs);
  }

  /**
   * Proposes entries, and waits until the members have them. Proposes them again in each new
   * leadership, because those of an earlier one may not have reached the members.
   */
  async #oncePerLeadership(
    propose: () => void,
    signal: AbortSignal,
    stragglerMs?: number,
  ): Promise<void> {
    let proposedIn: number | undefined;
    while (!this.#host.isTransferringLeadership()) {
      await this.#waitUntilCaughtUp(signal, stragglerMs);
      const { isLeading, term } = this.#leader;
      if (!isLeading) continue;
      if (proposedIn === leadershipOf(term)) return;
      proposedIn = leadershipOf(term);
      propose();
    }
  }

  /**
   * Waits until all members have all entries. Once a majority has them, the others get only
   * `stragglerMs`: their disks may hang, or they may need a snapshot that is no longer available.
   */
  async #waitUntilCaughtUp(signal: AbortSignal, stragglerMs = STRAGGLER_MS): Promise<void> {
    for (let majoritySinceMs: number | undefined; !this.#host.isTransferringLeadership();) {
      if (this.#leader.areAllCaughtUp) return;
      this.#requireRecoverableMajority();
      const nowMs = performance.now();
      majoritySinceMs = this.#leader.isMajorityCaughtUp ? (majoritySinceMs ?? nowMs) : undefined;
      if (majoritySinceMs !== undefined && nowMs - majoritySinceMs >= stragglerMs) return;
      await this.#host.stepped.next(signal);
    }
  }

  /**
   * Throws PROMOTE_INCONSISTENT if at least half of the members need a snapshot that they cannot
   * get. After replication has ended, no snapshot of the source is downloaded.
   */
  #requireRecoverableMajority(): void {
    const { voters } = this.#leader;
    const { suppliesReset, suppliesStored, resetFailure } = this.#host.snapshots;
    if (suppliesReset || suppliesStored) return;
    if (resetFailure !== undefined) {
      const text = `the standby members could not install the snapshot that skips revisions or cancels watches (${resetFailure.message}): fix the cause and restart etcd-syncer to resume the promotion, or stop every instance and run \`etcd-syncer promote --accept-loss --standby-only\``;
      throw new SyncerError('PROMOTE_INCONSISTENT', text);
    }
    if (voters.filter(({ state }) => state === 'behind').length < voters.length / 2) return;
    const text =
      'too many standby members are missing entries that can no longer be sent: stop etcd-syncer, and run `etcd-syncer promote --accept-loss --standby-only`';
    throw new SyncerError('PROMOTE_INCONSISTENT', text);
  }
}
