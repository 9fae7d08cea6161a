import { setTimeout as sleep } from 'node:timers/promises';
import { SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import type { Member } from '../../base/model/changes.ts';
import type { Position } from '../../base/model/position.ts';
import type { Condition } from '../../base/util/condition.ts';
import type { SegmentedLog } from '../../storage/log/segmented-log.ts';
import type { Leader } from '../core/leader.ts';
import type { LeaderReady } from '../core/types.ts';
import type { WatchReset } from '../promote/watch-reset.ts';
import type { Seeder } from './seeder.ts';

/** Time that the source is given to tell its commit index. */
export const READ_MS = 5_000;
/** The pause between two attempts, at first and at most: a snapshot costs the source more than it costs us. */
const AGAIN_MS = 1_000;
const MAX_AGAIN_MS = 60_000;
/** The revision of an etcd that nothing was written to. */
const EMPTY_REVISION = 1;
/** A promotion fails after this many attempts to send its snapshot to half of the members. */
const RESET_ATTEMPTS = 5;

export interface DatabaseSupplyOptions {
  /** The real members. */
  readonly members: readonly Member[];
  /** Our copy of the source's log. */
  readonly log: SegmentedLog;
  readonly source: {
    /** An index that was committed when this was called; undefined when the source told none in time. */
    readIndex(timeoutMs: number, signal: AbortSignal): Promise<number | undefined>;
  };
  readonly seeder: Pick<Seeder, 'newest' | 'newestRevision' | 'save' | 'send' | 'clear'>;
  readonly watchReset: Pick<WatchReset, 'prepare' | 'send'>;
  /** The newest revision that a member of the standby has. */
  readonly highestRevision: () => Promise<number>;
  readonly logger: Logger;
  /** Keeps an error for `status`. */
  readonly note: (error: SyncerError) => void;
  readonly signal: AbortSignal;
}

/** The shell that drives the leader. */
interface Host {
  /** Notified after each step of the leader. */
  readonly stepped: Condition;
  readonly take: (ready: LeaderReady) => void;
  /** Returns true while a change of members may be under way, which a database would not have. */
  readonly isChanging: () => boolean;
  readonly fail: (error: SyncerError) => void;
}

/** Decides when members of the standby get a database of the source, and which: when all begin anew, or one is behind our log. */
export class DatabaseSupply {
  readonly #options: DatabaseSupplyOptions;
  readonly #leader: Leader;
  readonly #host: Host;
  #isBusy = false;
  /** The index of the snapshot that each member was sent, until the member follows. */
  readonly #sent = new Map<bigint, number>();
  /** Snapshots in a row that a member did not install. */
  #rejections = 0;
  /** By member, the errors in a row of sending it the snapshot that cancels its watches. */
  readonly #resetErrors = new Map<bigint, readonly SyncerError[]>();

  constructor(options: DatabaseSupplyOptions, leader: Leader, host: Host) {
    this.#options = options;
    this.#leader = leader;
    this.#host = host;
  }

  get isBusy(): boolean {
    return this.#isBusy;
  }

  /** True when members that are behind can still get a snapshot after the end of replication. */
  get suppliesReset(): boolean {
    return this.#leader.beginsWithReset && this.resetFailure === undefined;
  }

  /** The last error, once no majority can be given that snapshot. */
  get resetFailure(): SyncerError | undefined {
    const failed = [...this.#resetErrors.values()].filter(({ length }) => length >= RESET_ATTEMPTS);
    return 2 * failed.length >= this.#options.members.length ? failed[0]?.at(-1) : undefined;
  }

  /** Starts sending snapshots to the members that need one. */
  look(): void {
    for (const id of this.#sent.keys()) {
      if (!this.#leader.isFollowing(id)) continue;
      this.#sent.delete(id);
      this.#rejections = 0;
    }
    if (!this.#isBusy && this.#needsDatabase) void this.#seed();
    if (!this.suppliesReset) return;
    // Clients are waiting, so all members get this one at the same time.
    for (const member of this.#options.members) {
      const position = this.#leader.install(member.id, this.#leader.endedAt ?? 0);
      if (position !== undefined) void this.#sendReset(member, position);
    }
  }

  async #sendReset(member: Member, position: Position): Promise<void> {
    const { watchReset, logger, note, signal } = this.#options;
    const facts = { member: member.id.toString(16), ...position };
    logger.info(facts, 'sending a standby member the snapshot that cancels its watches');
    try {
      await watchReset.send(member, position, this.#leader.term);
      this.#resetErrors.delete(member.id);
    } catch (error) {
      if (signal.aborted) return;
      const failure = toSyncerError(error);
      const before = this.#resetErrors.get(member.id) ?? [];
      this.#resetErrors.set(member.id, [...before, failure].slice(-RESET_ATTEMPTS));
      note(failure);
      logger.warn({ ...facts, reason: failure.message }, 'could not send the snapshot');
      await sleep(AGAIN_MS);
    }
    this.#host.take(this.#leader.installed(member.id));
  }

  get #needsDatabase(): boolean {
    // After the end the source has gone on without the standby: the next leader sends a database of the standby.
    if (this.#leader.hasEnded || this.#host.isChanging()) return false;
    return this.#leader.needsBase || this.#leader.members.some(({ state }) => state === 'behind');
  }

  async #seed(): Promise<void> {
    this.#isBusy = true;
    const { signal, logger, note } = this.#options;
    let delayMs = Math.min(AGAIN_MS * 2 ** this.#rejections, MAX_AGAIN_MS);
    while (this.#needsDatabase && this.#leader.isLeading && !signal.aborted) {
      try {
        await this.#seedOnce();
        delayMs = AGAIN_MS;
      } catch (error) {
        if (signal.aborted) break;
        const failure = toSyncerError(error);
        if (failure.code === 'STANDBY_AHEAD') {
          this.#host.fail(failure);
          break;
        }
        note(failure);
        const facts = { code: failure.code, reason: failure.message };
        logger.warn(facts, 'could not give the standby a database, trying again');
        await sleep(delayMs, undefined, { signal }).catch(() => undefined);
        delayMs = Math.min(2 * delayMs, MAX_AGAIN_MS);
      }
    }
    this.#isBusy = false;
  }

  async #seedOnce(): Promise<void> {
    const { seeder, source, members, signal, logger } = this.#options;
    // Members may have shown clients all that the source has committed by now, and must not go back.
    const floor = await source.readIndex(READ_MS, signal);
    if (floor === undefined) return;
    if (this.#leader.needsBase) {
      if (!(await this.#isHeldSnapshotEnough())) await this.#save(floor);
      await this.#refuseNewer();
      this.#host.take(this.#leader.begin(seeder.newest ?? 0));
      logger.info(
        { source_index: seeder.newest },
        'the standby begins with a database of the source',
      );
      return;
    }
    for (const { id, state, committed } of this.#leader.members) {
      const member = members.find(each => each.id === id);
      if (state !== 'behind' || member === undefined) continue;
      this.#checkInstalled(id, committed);
      await this.#install(member, floor);
    }
  }

  /**
   * True when the snapshot that the source's leader has sent to our learner can seed the standby. It is older than what the
   * source has committed by now, which is safe only for members that have never shown a client anything.
   */
  async #isHeldSnapshotEnough(): Promise<boolean> {
    const { seeder, log, highestRevision } = this.#options;
    if (seeder.newest === undefined || seeder.newest < log.base.index) return false;
    const areAllKnown = this.#leader.members.every(({ state }) => state !== 'away');
    return areAllKnown && (await highestRevision()) <= EMPTY_REVISION;
  }

  /** A member accepts the transfer before its raft sees the snapshot. A rejection shows only in that it is still behind. */
  #checkInstalled(id: bigint, committed: number): void {
    const index = this.#sent.get(id);
    this.#sent.delete(id);
    if (index === undefined || committed >= index) return;
    this.#rejections += 1;
    const text = `member ${id.toString(16)} received the snapshot at index ${index}, but is still at index ${committed}`;
    throw new SyncerError('STANDBY_SNAPSHOT_REJECTED', text);
  }

  /**
   * Ensures that we hold a snapshot that is not older than entry `floor`. Errors: those of Seeder.save,
   * STANDBY_SNAPSHOT_OLD.
   */
  async #save(floor: number): Promise<void> {
    const { seeder } = this.#options;
    if ((seeder.newest ?? 0) >= floor) return;
    await seeder.save();
    const { newest = 0 } = seeder;
    if (newest >= floor) return;
    const text = `the member of the source that was asked has come to entry ${newest}, and ${floor} is committed`;
    throw new SyncerError('STANDBY_SNAPSHOT_OLD', text);
  }

  /**
   * A standby that has more than the source may be all that is left of it: a source that was restored from a backup must not take that
   * away. Errors: STANDBY_AHEAD, STANDBY_UNREACHABLE.
   */
  async #refuseNewer(): Promise<void> {
    const { seeder, highestRevision } = this.#options;
    const [source, standby] = [await seeder.newestRevision(), await highestRevision()];
    if (standby <= source) return;
    const text = `the standby is at revision ${standby}, the source at ${source}`;
    throw new SyncerError('STANDBY_AHEAD', text);
  }

  async #install(member: Member, floor: number): Promise<void> {
    const { seeder, log, logger } = this.#options;
    const { id } = member;
    const { newest = 0 } = seeder;
    // Our log has not reached the snapshot yet. A newer snapshot would make the member wait longer.
    const isAhead = newest > log.lastIndex;
    const joinsOn = newest >= log.base.index && !isAhead;
    const position = joinsOn ? this.#leader.install(id, newest) : undefined;
    if (position === undefined) {
      const isAssigned = (): boolean => this.#leader.isAssigned(newest);
      if (newest < floor && !isAhead) await this.#save(floor);
      // Each attempt sends the source a request, so one that has no event to wait for pauses.
      else if (isAssigned()) await sleep(AGAIN_MS);
      else await this.#host.stepped.until(isAssigned, { timeoutMs: AGAIN_MS });
      return;
    }
    logger.info(
      { member: id.toString(16), ...position },
      'sends a member of the standby a database',
    );
    try {
      await seeder.send(member, position, this.#leader.term);
      this.#sent.set(id, position.index);
    } finally {
      this.#host.take(this.#leader.installed(id));
    }
  }
}
