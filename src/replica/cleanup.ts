import type { Leader } from './core/leader.ts';
import type { SnapshotSupplyOptions } from './seeding/snapshot-supply.ts';

const CLEANUP_MS = 5_000;
/**
 * Fractions of --log-max-size. Above the first, entries that all members have are trimmed. Above
 * the second, so are those that only a majority has.
 */
const TRIM_RATIO = 0.5;
const FORCED_TRIM_RATIO = 0.8;

export interface CleanupOptions extends Pick<SnapshotSupplyOptions, 'log' | 'seeder'> {
  readonly maxLogBytes: number;
}

interface CleanupHost {
  areAllFollowing(): boolean;
  fail(error: unknown): void;
}

/** Frees what no connected member needs: snapshots, and log entries once the log is half full. */
export class Cleanup {
  readonly #options: CleanupOptions;
  readonly #leader: Leader;
  readonly #host: CleanupHost;
  #timer: NodeJS.Timeout | undefined;

  constructor(options: CleanupOptions, leader: Leader, host: CleanupHost) {
    this.#options = options;
    this.#leader = leader;
    this.#host = host;
  }

  start(): void {
    this.#timer ??= setInterval(() => void this.#cleanUp(), CLEANUP_MS);
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  async #cleanUp(): Promise<void> {
    const { seeder, log, maxLogBytes } = this.#options;
    // Keep everything once replication has ended: a member that lacks entries can no longer be sent
    // a snapshot of the source.
    if (!this.#leader.isLeading || this.#leader.hasEnded) return;
    try {
      if (this.#host.areAllFollowing() && seeder.newest !== undefined) await seeder.clear();
      const usage = log.sizeBytes / maxLogBytes;
      if (usage > FORCED_TRIM_RATIO) {
        // A full log would stall all members. Trim past a member that hangs or is slow to install
        // its snapshot, and reseed it later.
        await log.trim(this.#leader.trimmableIndex);
      } else if (usage > TRIM_RATIO && this.#host.areAllFollowing()) {
        await log.trim(this.#leader.firstNeededIndex - 1);
      }
    } catch (error) {
      this.#host.fail(error);
    }
  }
}
