import { setTimeout as sleep } from 'node:timers/promises';
import type { ErrorCode } from '../../base/errors/error-codes.ts';
import { SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import type { Member } from '../../base/model/changes.ts';
import type { Position } from '../../base/model/position.ts';
import { backoffMs } from '../../base/util/backoff.ts';
import type { Condition } from '../../base/util/condition.ts';
import { type Permit, requirePermit } from '../../clusters/overwrite/gate.ts';
import type { HistoryEvidence } from '../../clusters/overwrite/history.ts';
import { requestId } from '../../learner/membership/request-id.ts';
import type { AtomicFile } from '../../storage/data-dir/atomic-file.ts';
import type { SegmentedLog } from '../../storage/log/segmented-log.ts';
import { findSeedingProblem } from '../member-lists/versions.ts';
import { encodeNoOp } from '../core/adoption.ts';
import { EMPTY_REVISION } from '../core/adoption-guards.ts';
import type { Leader } from '../core/leader.ts';
import type { LeaderReady, MemberView } from '../core/types.ts';
import { evidenceOf, type ReseedingGuard } from './reseeding-guard.ts';
import type { Seeder } from './seeder.ts';
import type { WatchReset } from './watch-reset.ts';

/** Timeout for reading the source's commit index. */
export const READ_INDEX_TIMEOUT_MS = 5_000;
/**
 * The initial and maximum delay between attempts. The backoff protects the source, for which a
 * snapshot is expensive.
 */
const RETRY_MS = 1_000;
const BACKOFF = { firstMs: RETRY_MS, maxMs: 60_000 };
const FATAL: readonly ErrorCode[] = ['STANDBY_AHEAD', 'SOURCE_HISTORY_DIVERGED', 'STANDBY_VERSION'];
/** etcd rejects requests as "too many" while its applied index is further behind than this. */
const MAX_APPLY_GAP = 5_000;
/**
 * A promotion fails once this many attempts to send the watch-reset snapshot have failed for half
 * of the members.
 */
const RESET_ATTEMPTS = 5;
/** Likewise for the snapshot of the source that is on disk. */
const STORED_ATTEMPTS = 5;

export interface SnapshotSupplyOptions {
  /** Returns the standby's etcd members. */
  readonly members: () => readonly Member[];
  /** The local copy of the source's log. */
  readonly log: SegmentedLog;
  readonly source: {
    /** Returns the source's commit index as of this call; undefined on timeout. */
    readIndex(timeoutMs: number, signal: AbortSignal): Promise<number | undefined>;
  };
  readonly seeder: Pick<
    Seeder,
    'newest' | 'newestAgreement' | 'newestRevision' | 'newestHasAuth' | 'save' | 'send' | 'clear'
  >;
  readonly guard: Pick<ReseedingGuard, 'permit'>;
  readonly watchReset: Pick<WatchReset, 'prepare' | 'send'>;
  /** Returns a member's etcd version, which it reports when it connects. */
  readonly versionOf: (member: bigint) => string | undefined;
  /** Returns the highest revision among the standby's members. */
  readonly highestRevision: () => Promise<number>;
  /** The revision up to which a failback has saved the standby's data. It permits one seeding. */
  readonly savedRevision?: Pick<AtomicFile<number>, 'read' | 'remove'>;
  /** True during an undo, which must not need the source. The members go back in time anyway. */
  readonly isUndoing?: () => boolean;
  /** During an undo: returns the promotion's first revision if the members have been seeded since. */
  readonly findErasedPromotion?: () => Promise<number | undefined>;
  readonly logger: Logger;
  /** Records an error for `status`. */
  readonly note: (error: SyncerError) => void;
  readonly signal: AbortSignal;
}

/** The node that drives the leader. */
interface Host {
  /** Notified after each step of the leader, and at least once per tick. */
  readonly stepped: Condition;
  readonly handleReady: (ready: LeaderReady) => void;
  readonly fail: (error: SyncerError) => void;
}

/**
 * Decides when the standby's members need a snapshot, and which one. To seed a member is to send it
 * a snapshot of the source. All members are seeded when etcd-syncer starts a new raft log for the
 * standby, and a single member when it needs entries that the local log no longer has.
 *
 * A failover may instead send the watch-reset snapshot: a copy of the standby's own database, whose
 * installation cancels the members' watches (seeding/watch-reset.ts).
 */
export class SnapshotSupply {
  readonly #options: SnapshotSupplyOptions;
  readonly #leader: Leader;
  readonly #host: Host;
  #isBusy = false;
  #isSeeded = false;
  #lacksSpace = false;
  /** True if the guard could not decide about the last catch-up, as when the source is down. */
  #lacksPermit = false;
  /** The source's commit index when a download was last attempted. */
  #requestedIndex = 0;
  /**
   * Attempts left to send the snapshot on disk after replication has ended; undefined as long as a
   * majority can do without it.
   */
  #storedAttempts: number | undefined;
  /** The index of the snapshot last sent to each member, kept until that member is following. */
  readonly #sent = new Map<bigint, number>();
  /** The members whose snapshot was more than MAX_APPLY_GAP ahead, until they are following. */
  readonly #farBehind = new Set<bigint>();
  /** The permit of the reseeding in progress, which all members' transfers and retries share. */
  #reseeding: Promise<Permit<'seeding'>> | undefined;
  /** Consecutive snapshots that a member received but did not install. */
  #rejections = 0;
  /** Each member's consecutive errors from sending it the watch-reset snapshot. */
  readonly #resetErrors = new Map<bigint, readonly SyncerError[]>();

  constructor(options: SnapshotSupplyOptions, leader: Leader, host: Host) {
    this.#options = options;
    this.#leader = leader;
    this.#host = host;
  }

  get isBusy(): boolean {
    return this.#isBusy;
  }

  /** True while seeding fails for lack of disk space. */
  get lacksSpace(): boolean {
    return this.#isBusy && this.#lacksSpace;
  }

  /** The next snapshot that a member gets includes at least this source entry. */
  get nextIndex(): number {
    return Math.max(this.#options.seeder.newest ?? 0, this.#requestedIndex);
  }

  /** The index of the snapshot on disk, if an undo can seed all members with it. */
  get undoBase(): number | undefined {
    const { seeder, log, isUndoing } = this.#options;
    const { newest = -1 } = seeder;
    const isContinued = newest >= log.base.index && newest <= log.lastIndex;
    return isContinued && isUndoing?.() ? newest : undefined;
  }

  /**
   * True if a lagging member can get the snapshot on disk although replication has ended. The
   * source's leader may have sent it in place of entries while the standby was down.
   */
  get suppliesStored(): boolean {
    if (this.#storedAttempts === 0 || this.#leader.beginsWithReset) return false;
    return this.#leader.members.some(member => this.#canInstallStored(member));
  }

  #canInstallStored({ state, committed }: MemberView): boolean {
    if (state !== 'behind') return false;
    const { seeder, log } = this.#options;
    const { newest } = seeder;
    if (newest === undefined || newest < log.base.index || newest > log.lastIndex) return false;
    return (this.#leader.positionOf(newest)?.index ?? 0) > committed;
  }

  /**
   * True if lagging members can still get a snapshot although replication has ended: the
   * watch-reset snapshot.
   */
  get suppliesReset(): boolean {
    return this.#leader.beginsWithReset && this.resetFailure === undefined;
  }

  /** The last error, once the watch-reset snapshot can no longer reach a majority. */
  get resetFailure(): SyncerError | undefined {
    const { voters } = this.#leader;
    const failed = voters
      .map(({ id }) => this.#resetErrors.get(id) ?? [])
      .filter(({ length }) => length >= RESET_ATTEMPTS);
    return 2 * failed.length >= voters.length ? failed[0]?.at(-1) : undefined;
  }

  /** Starts sending snapshots to the members that need one. */
  poll(): void {
    for (const id of this.#sent.keys()) {
      if (!this.#leader.isFollowing(id)) continue;
      this.#sent.delete(id);
      this.#rejections = 0;
    }
    if (this.#reseeding && !this.#isBusy && this.#hasCurrentVoter) this.#reseeding = undefined;
    this.#advanceAppliedIndexes();
    if (!this.#isSeeded) this.#checkSeeded();
    if (this.#leader.hasEndedReplication && this.#lacksMajority)
      this.#storedAttempts ??= STORED_ATTEMPTS;
    if (!this.#isBusy && this.#needsSnapshot) void this.#seed();
    if (!this.suppliesReset) return;
    // Clients are waiting, so send this snapshot to all members in parallel.
    for (const member of this.#options.members()) {
      const position = this.#leader.beginInstall(member.id, this.#leader.endedAt ?? 0);
      if (position !== undefined) void this.#sendReset(member, position);
    }
  }

  /** A snapshot leaves etcd's applied index as it was, and an idle source has no next entry. */
  #advanceAppliedIndexes(): void {
    const leader = this.#leader;
    for (const id of this.#farBehind) {
      if (!leader.isFollowing(id) || !leader.acceptsEntries || leader.hasEndedReplication) continue;
      this.#farBehind.delete(id);
      this.#host.handleReady(leader.add([encodeNoOp(requestId(0n))]));
    }
  }

  /** Once a majority follows, a standby that is ahead has data that no failback has saved. */
  #checkSeeded(): void {
    const { savedRevision } = this.#options;
    const { voters } = this.#leader;
    const following = voters.filter(({ id }) => this.#leader.isFollowing(id));
    this.#isSeeded = 2 * following.length > voters.length;
    if (this.#isSeeded)
      savedRevision?.remove().catch(error => this.#host.fail(toSyncerError(error)));
  }

  async #sendReset(member: Member, position: Position): Promise<void> {
    const { watchReset, logger, note, signal } = this.#options;
    const fields = { member: member.id.toString(16), ...position };
    logger.info(fields, 'sending snapshot to standby member to cancel its watches');
    try {
      await watchReset.send(member, position, this.#leader.term);
      this.#resetErrors.delete(member.id);
    } catch (error) {
      if (signal.aborted) return;
      const failure = toSyncerError(error);
      const before = this.#resetErrors.get(member.id) ?? [];
      this.#resetErrors.set(member.id, [...before, failure].slice(-RESET_ATTEMPTS));
      note(failure);
      logger.warn(
        { ...fields, reason: failure.message },
        'could not send snapshot to standby member',
      );
      await sleep(RETRY_MS);
    }
    this.#host.handleReady(this.#leader.finishInstall(member.id));
  }

  /** True if the leader has no majority until it downloads a snapshot, or a member returns. */
  get needsDownload(): boolean {
    const { isLeading, hasQuorum } = this.#leader;
    const canSupply = (): boolean => this.suppliesStored || this.suppliesReset;
    return isLeading && hasQuorum && this.#lacksMajority && !canSupply();
  }

  /** True if the leader has no majority until the guard permits sending the snapshot on disk. */
  get awaitsPermit(): boolean {
    const isNeeded = this.#leader.hasQuorum && this.#lacksMajority && this.suppliesStored;
    return isNeeded && this.#isBusy && this.#lacksPermit;
  }

  get #lacksMajority(): boolean {
    const { voters } = this.#leader;
    const missing = voters.filter(({ state }) => state === 'behind' || state === 'away');
    return 2 * missing.length >= voters.length;
  }

  get #needsSnapshot(): boolean {
    // Once replication has ended, the source's history diverges from the standby's, so nothing is
    // downloaded. A minority gets its snapshot from the standby's next leader.
    if (this.#leader.hasEndedReplication)
      return this.#storedAttempts !== undefined && this.suppliesStored;
    return (
      this.#leader.needsBaseSnapshot || this.#leader.members.some(({ state }) => state === 'behind')
    );
  }

  async #seed(): Promise<void> {
    this.#isBusy = true;
    const { signal, logger, note } = this.#options;
    let failures = this.#rejections;
    while (this.#needsSnapshot && this.#leader.isLeading && !signal.aborted) {
      try {
        this.#lacksSpace = false;
        await this.#seedOnce();
        failures = 0;
      } catch (error) {
        if (signal.aborted) break;
        const failure = toSyncerError(error);
        this.#lacksSpace = failure.code === 'SNAPSHOT_WRITE';
        if (this.#storedAttempts) this.#storedAttempts -= 1;
        if (FATAL.includes(failure.code)) {
          this.#host.fail(failure);
          break;
        }
        note(failure);
        const fields = { code: failure.code, reason: failure.message };
        logger.warn(fields, 'could not seed the standby, trying again');
        failures += 1;
        if (await this.#backOff(failures)) failures = 0;
      }
    }
    this.#isBusy = false;
  }

  /** Returns true, and at once, if replication ends meanwhile: a failover is then waiting. */
  async #backOff(failures: number): Promise<boolean> {
    const { hasEndedReplication } = this.#leader;
    const hasJustEnded = (): boolean => this.#leader.hasEndedReplication !== hasEndedReplication;
    const options = { timeoutMs: backoffMs(failures, BACKOFF), signal: this.#options.signal };
    return await this.#host.stepped.until(hasJustEnded, options).catch(() => false);
  }

  async #seedOnce(): Promise<void> {
    const { seeder, source, members, signal, logger } = this.#options;
    // Members may have served clients everything that the source has committed so far, so the
    // snapshot must not be older.
    const { undoBase } = this;
    const minIndex = this.#leader.hasEndedReplication
      ? undefined
      : (undoBase ?? (await source.readIndex(READ_INDEX_TIMEOUT_MS, signal)));
    if (this.#leader.needsBaseSnapshot) {
      if (minIndex === undefined) return;
      // The members may have to hash their databases to show that an older snapshot will do.
      const isOlder = (seeder.newest ?? 0) < minIndex;
      if (isOlder && !(await this.#canUseExistingSnapshot())) await this.#ensureSnapshot(minIndex);
      const permit = await (undoBase === undefined
        ? this.#permitReseeding()
        : this.#permitUndo(undoBase));
      const problem = await this.#findVersionProblem(members());
      if (problem !== undefined) throw new SyncerError('STANDBY_VERSION', problem);
      this.#reseeding = Promise.resolve(permit);
      this.#host.handleReady(this.#leader.startLog(permit, seeder.newest ?? 0));
      logger.info(
        { source_index: seeder.newest },
        'seeding the standby from a snapshot of the primary',
      );
      return;
    }
    await this.#seedLaggingMembers(minIndex);
  }

  /**
   * Sends the newest snapshot to all lagging members at once, including those that turn out to lag
   * meanwhile. One member's failure does not stop the others, and is thrown at the end.
   *
   * @param minIndex undefined without a source, when only the snapshot on disk can be sent
   */
  async #seedLaggingMembers(minIndex: number | undefined): Promise<void> {
    const { seeder, signal } = this.#options;
    // A member that is added meanwhile waits, because the database in transit does not list it.
    const members = this.#options.members();
    const { newest } = seeder;
    const attempts = new Map<bigint, 'running' | 'sent' | 'unusable' | SyncerError>();
    const outcomes = () => [...attempts.values()];
    for (;;) {
      for (const view of this.#leader.members) {
        const member = members.find(({ id }) => id === view.id);
        if (view.state !== 'behind' || member === undefined || attempts.has(view.id)) continue;
        if (minIndex === undefined && !this.#canInstallStored(view)) continue;
        attempts.set(view.id, 'running');
        void this.#install(member, view.committed, newest)
          .catch(toSyncerError)
          .then(outcome => attempts.set(view.id, outcome));
      }
      if (!outcomes().includes('running')) break;
      await this.#host.stepped.next(signal);
    }
    if (outcomes().includes('unusable')) await this.#obtainUsableSnapshot(minIndex ?? 0);
    const failure = outcomes().find(outcome => outcome instanceof SyncerError);
    if (failure !== undefined) throw failure;
  }

  /** Returns the reason why these members must not get the newest snapshot, if there is one. */
  async #findVersionProblem(members: readonly Member[]): Promise<string | undefined> {
    const { versionOf, seeder } = this.#options;
    const versions = members.flatMap(({ id }) => versionOf(id) ?? []);
    return await findSeedingProblem(versions, () => seeder.newestHasAuth());
  }

  /**
   * Returns true if the snapshot that the source's leader sent to the learner can seed the standby.
   * It may be older than the source's commit index, which is safe only if the members have never
   * served this source's data: they are empty, or still have the data that was saved from them.
   */
  async #canUseExistingSnapshot(): Promise<boolean> {
    const { seeder, log, highestRevision, savedRevision } = this.#options;
    if (seeder.newest === undefined || seeder.newest < log.base.index) return false;
    if (this.#leader.members.some(({ state }) => state === 'away')) return false;
    const revision = await highestRevision();
    return revision <= EMPTY_REVISION || revision === (await savedRevision?.read());
  }

  /**
   * Throws STANDBY_SNAPSHOT_REJECTED if the member did not install its last snapshot. A member
   * acknowledges the transfer before raft sees the snapshot, so the only sign of a rejection is
   * that the member is still behind.
   */
  #checkInstalled(id: bigint, committed: number): void {
    const index = this.#sent.get(id);
    this.#sent.delete(id);
    if (index === undefined || committed >= index) return;
    this.#rejections += 1;
    const text = `member ${id.toString(16)} received the snapshot at index ${index}, but is still at index ${committed}`;
    throw new SyncerError('STANDBY_SNAPSHOT_REJECTED', text);
  }

  /**
   * Downloads a snapshot unless one at or after `minIndex` is on disk. Throws STANDBY_SNAPSHOT_OLD
   * if the download is older.
   */
  async #ensureSnapshot(minIndex: number): Promise<void> {
    const { seeder } = this.#options;
    if ((seeder.newest ?? 0) >= minIndex) return;
    this.#requestedIndex = minIndex;
    await seeder.save();
    const { newest = 0 } = seeder;
    if (newest >= minIndex) return;
    const text = `a member of the primary sent a snapshot at index ${newest}, but the primary has already committed index ${minIndex}`;
    throw new SyncerError('STANDBY_SNAPSHOT_OLD', text);
  }

  /** Asks the guard, because the standby may have the only copy of its data. */
  async #permitReseeding(): Promise<Permit<'seeding'>> {
    const { seeder, guard } = this.#options;
    const snapshot = { index: seeder.newest ?? 0, revision: await seeder.newestRevision() };
    const isFailover = this.#leader.hasEndedReplication;
    return await guard.permit({ snapshot, majority: seeder.newestAgreement, isFailover });
  }

  /** After an outage, all members may lag, and their snapshots are a reseeding like any other. */
  async #permitCatchUp(): Promise<Permit<'seeding'>> {
    const evidence = evidenceOf(
      { continuity: { kind: 'log' } },
      this.#options.seeder.newestAgreement,
    );
    this.#lacksPermit = false;
    if (this.#hasCurrentVoter) return requirePermit(evidence, 'SOURCE_HISTORY_DIVERGED');
    this.#reseeding ??= this.#permitReseeding();
    return await this.#reseeding.catch((error: unknown) => {
      this.#reseeding = undefined;
      this.#lacksPermit = true;
      throw error;
    });
  }

  /** True if a voter has every entry that precedes the local log, and so needs no snapshot. */
  get #hasCurrentVoter(): boolean {
    const leader = this.#leader;
    const { base } = this.#options.log;
    return leader.voters.some(
      ({ state, match }) => state === 'following' && leader.sourceAt(match) >= base.index,
    );
  }

  /**
   * The undo has saved the standby's data. But if another instance has completed it, the standby may
   * have more than the base and the log.
   */
  async #permitUndo(base: number): Promise<Permit<'seeding'>> {
    const { findErasedPromotion, seeder, log, highestRevision, savedRevision } = this.#options;
    const openRevision = await findErasedPromotion?.();
    let history: HistoryEvidence = { continuity: { kind: 'first-copy' } };
    if (openRevision !== undefined) {
      // Each later entry uses at most one revision.
      const data = (await seeder.newestRevision()) + log.lastIndex - base;
      const target = await highestRevision();
      const isSaved = target >= openRevision && target <= ((await savedRevision?.read()) ?? 0);
      if (!isSaved) history = { continuity: { kind: 'log' }, revisions: { target, data } };
    }
    return requirePermit(evidenceOf(history, seeder.newestAgreement), ({ reason }) => {
      const text = `${reason}, as far as this instance has received it: if the primary is lost, stop this instance and promote with --standby-only`;
      return new SyncerError('STANDBY_SNAPSHOT_OLD', text);
    });
  }

  /** Sends a member the snapshot at source index `index`, if it can be used now. */
  async #install(
    member: Member,
    committed: number,
    index: number | undefined,
  ): Promise<'sent' | 'unusable'> {
    const { seeder, logger } = this.#options;
    const { id } = member;
    this.#checkInstalled(id, committed);
    const problem = await this.#findVersionProblem([member]);
    if (problem !== undefined) throw new SyncerError('STANDBY_PATCH_FIRST', problem);
    const mayInstall = (): boolean => !this.#leader.mustAwaitCommit(id, index ?? 0);
    await this.#host.stepped.until(mayInstall, { timeoutMs: RETRY_MS });
    if (index === undefined || !this.#isUsable(index)) return 'unusable';
    const permit = await this.#permitCatchUp();
    const position = this.#isUsable(index) ? this.#leader.beginInstall(id, index) : undefined;
    if (position === undefined) return 'unusable';
    logger.info({ member: id.toString(16), ...position }, 'sending snapshot to standby member');
    if (position.index - committed > MAX_APPLY_GAP) this.#farBehind.add(id);
    try {
      await seeder.send(member, position, this.#leader.term, permit);
      this.#sent.set(id, position.index);
      return 'sent';
    } finally {
      this.#host.handleReady(this.#leader.finishInstall(id));
    }
  }

  /** During any wait, a newer snapshot may arrive, or the watch reset may restart the log. */
  #isUsable(index: number): boolean {
    const { seeder, log } = this.#options;
    const isCoveredByLog = index >= log.base.index && index <= log.lastIndex;
    return (
      isCoveredByLog && index === seeder.newest && this.#leader.isLeading && this.#needsSnapshot
    );
  }

  /** Downloads a newer snapshot, or waits a while for the one on disk to become usable. */
  async #obtainUsableSnapshot(minIndex: number): Promise<void> {
    const { seeder, log } = this.#options;
    const { newest = 0 } = seeder;
    const isUsable = this.#leader.members.every(
      each => each.state !== 'behind' || this.#canInstallStored(each),
    );
    if (isUsable || !this.#needsSnapshot) return;
    // If the local log has not reached the snapshot yet, wait for the log. Downloading a newer
    // snapshot would only make the members wait longer.
    const mayDownload = newest <= log.lastIndex && !this.#leader.hasEndedReplication;
    const isMapped = (): boolean => this.#leader.isMapped(newest);
    if (newest < minIndex && mayDownload) await this.#ensureSnapshot(minIndex);
    // The caller retries at once, and each attempt queries the source. So wait for the log to
    // reach the snapshot or, if it already has, for a fixed time.
    else if (isMapped()) await sleep(RETRY_MS);
    else await this.#host.stepped.until(isMapped, { timeoutMs: RETRY_MS });
  }
}
