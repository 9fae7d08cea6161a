import type { ErrorLog } from '../../base/errors/error-log.ts';
import { SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import type { SegmentedLog } from '../log/segmented-log.ts';
import type { State } from '../state/state.ts';

interface LogSpaceOptions {
  readonly log: SegmentedLog;
  readonly state: State;
  /** Log size at which appends are dropped (`--log-max-size`). */
  readonly maxBytes: number;
  /** No passive instance needs the entries up to this index. */
  readonly unneededUpTo: () => number;
  readonly errors: ErrorLog;
  readonly onFailed: (error: SyncerError) => void;
}

/**
 * Trims the local raft log, and reports when it is full. An entry can go once the destination has
 * it and the state has it on disk (`state.durable`).
 */
export class LogSpace {
  readonly #options: LogSpaceOptions;
  #isFull = false;

  constructor(options: LogSpaceOptions) {
    this.#options = options;
  }

  /** Call after the destination has confirmed more entries. */
  async trim(): Promise<void> {
    const { log, maxBytes } = this.#options;
    await log.trim(await this.#trimmableIndex());
    if (log.sizeBytes < maxBytes) this.#isFull = false;
  }

  /**
   * Call when an append is dropped. Reports LOG_FULL once while the log stays full, and trims
   * again, because the most recently confirmed entries may not have been durable at the last trim.
   */
  handleFull(): void {
    const { log, state, maxBytes, errors, onFailed } = this.#options;
    if (!this.#isFull) {
      errors.report(
        new SyncerError('LOG_FULL', `the local log has reached its limit of ${maxBytes} bytes`),
      );
    }
    this.#isFull = true;
    // A full log is trimmed regardless of what passive instances need.
    log.trim(state.durable.index).catch((error: unknown) => onFailed(toSyncerError(error)));
  }

  /**
   * The index up to which the log may be trimmed. Entries that passive instances need are kept
   * while the log is at most half full, and the disk has room.
   */
  async #trimmableIndex(): Promise<number> {
    const { log, state, maxBytes, unneededUpTo } = this.#options;
    const { index } = state.durable;
    if (unneededUpTo() >= index || log.sizeBytes > maxBytes / 2) return index;
    const { limitBytes } = await log.measureDisk();
    return log.sizeBytes > limitBytes / 2 ? index : Math.min(index, unneededUpTo());
  }
}
