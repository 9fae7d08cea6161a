import { startTicking, type Ticker } from '../../base/util/pause.ts';
import type { Leader } from '../core/leader.ts';
import { lastUnneeded, type Needs, type Pressure, pressureOn } from '../core/retention.ts';
import type { SnapshotSupply, SnapshotSupplyOptions } from '../seeding/snapshot-supply.ts';

const CLEANUP_MS = 250;
/** An unused snapshot is kept this long, for members that start a little after the others. */
const SNAPSHOT_GRACE_MS = 3_000;
/** Kept while there is room: a promotion searches the latest entries for direct writes. */
const RECENT_BYTES = 128 * 1024 * 1024;
/** A log under pressure that commits nothing for this long is assumed to be waiting for space. */
const STUCK_MS = 1_000;

export interface CleanupOptions extends Pick<SnapshotSupplyOptions, 'log' | 'seeder'> {
  readonly maxLogBytes: number;
}

interface CleanupHost {
  readonly snapshots: Pick<SnapshotSupply, 'nextIndex' | 'lacksSpace'>;
  areAllFollowing(): boolean;
  keepsBase?(): boolean;
  fail(error: unknown): void;
}

/** Frees the log entries (core/retention.ts) and snapshots that the standby no longer needs. */
export class Cleanup {
  readonly #options: CleanupOptions;
  readonly #leader: Leader;
  readonly #host: CleanupHost;
  #ticker: Ticker | undefined;
  #isBusy = false;
  #snapshotNeededMs = performance.now();
  #lastCommit = { index: 0, atMs: performance.now() };

  constructor(options: CleanupOptions, leader: Leader, host: CleanupHost) {
    this.#options = options;
    this.#leader = leader;
    this.#host = host;
  }

  start(): void {
    this.#ticker ??= startTicking(() => void this.#cleanUp(), CLEANUP_MS);
    void this.#cleanUp();
  }

  stop(): void {
    this.#ticker?.stop();
    this.#ticker = undefined;
  }

  async #cleanUp(): Promise<void> {
    if (this.#isBusy) return;
    this.#isBusy = true;
    const { log, seeder, maxLogBytes } = this.#options;
    try {
      await log.fitToDisk();
      // Keep everything once replication has ended: no new snapshot of the source can be taken.
      if (this.#ticker === undefined || this.#leader.hasEndedReplication) return;
      if (this.#host.keepsBase?.()) return;
      const nowMs = performance.now();
      const usage = pressureOn(log, maxLogBytes);
      const isStuck = this.#checkStuck(usage, nowMs);
      this.#leader.setLogStuck(isStuck);
      const blocksProgress =
        this.#host.snapshots.lacksSpace || (isStuck && !this.#leader.isLeading);
      const pressure = blocksProgress ? 'critical' : usage;
      const index = Math.min(lastUnneeded(this.#needs, pressure), log.hardState.commit);
      await log.trim(index, this.#recentBytes(pressure));
      if (!this.#isSnapshotUnused || this.#host.keepsBase?.()) this.#snapshotNeededMs = nowMs;
      else if (nowMs - this.#snapshotNeededMs >= SNAPSHOT_GRACE_MS) await seeder.clear();
    } catch (error) {
      this.#host.fail(error);
    } finally {
      this.#isBusy = false;
    }
  }

  #recentBytes(pressure: Pressure): number {
    if (pressure === 'low') return RECENT_BYTES;
    const { log, maxLogBytes } = this.#options;
    return pressure === 'high' ? Math.min(RECENT_BYTES, maxLogBytes, log.disk.limitBytes) / 8 : 0;
  }

  #checkStuck(pressure: Pressure, nowMs: number): boolean {
    const { hardState, base } = this.#options.log;
    const index = hardState.commit;
    if (index !== this.#lastCommit.index) this.#lastCommit = { index, atMs: nowMs };
    const couldFreeSpace = pressure !== 'low' && index > base.index;
    return couldFreeSpace && nowMs - this.#lastCommit.atMs >= STUCK_MS;
  }

  get #needs(): Needs {
    const leader = this.#leader;
    const { lastIndex } = this.#options.log;
    const snapshotIndex = this.#host.snapshots.nextIndex;
    // Such a log is of no use, even to a failover, until it has grown.
    const isTooShortToLead = lastIndex < (leader.requiredSourceIndex ?? 0);
    const majorityIndex = Math.max(
      leader.trimmableIndex,
      leader.surpassedIndex,
      leader.needsBaseSnapshot ? snapshotIndex : 0,
      isTooShortToLead ? lastIndex : 0,
    );
    const needsOf = (areVoters: boolean): Needs['members'] =>
      leader.members
        .filter(({ isVoter }) => isVoter === areVoters)
        .map(({ state, match }) => ({ state, index: leader.sourceAt(match) }));
    return { members: needsOf(true), nonVoters: needsOf(false), majorityIndex, snapshotIndex };
  }

  /** Until a majority has its entries, a snapshot may be their only copy outside the source. */
  get #isSnapshotUnused(): boolean {
    const { newest } = this.#options.seeder;
    return newest !== undefined && this.#leader.confirmed >= newest && this.#host.areAllFollowing();
  }
}
