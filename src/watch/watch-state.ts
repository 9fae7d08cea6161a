import type { KeyRange } from '../base/model/ranges.ts';
import type { HistoryRecord } from './history-evidence.ts';
import { fingerprintOfEvents, type HistoryFingerprint } from './history-fingerprint.ts';
import type { RevisionPart } from './messages.ts';
import type { Gap } from './range-watch.ts';
import { readWatchState, writeWatchState } from './state-file.ts';

/**
 * Why all keys must be read: there is no copy yet, or events are missing that the source can no
 * longer send.
 */
export type FullReadReason = 'first copy' | Gap | 'events lost';

export interface WatchStateOptions {
  /** The directory of standing.json. */
  readonly dir: string;
  readonly ranges: readonly KeyRange[];
  /** Has the last revisions that were received, newest first. */
  readonly log?: { newest(): Promise<Iterable<{ index: number; events: Uint8Array }>> };
  /** The revision of the state, or of a newer pending snapshot; 0 = there is neither. */
  readonly position: number;
}

/**
 * Tracks up to which revision the local copy of a watched source is complete. It also holds the
 * evidence by which a restore of the source is detected: its raft position, and a fingerprint, the
 * hash of a recent put. Both are stored in standing.json for the next start.
 */
export class WatchState {
  readonly #options: WatchStateOptions;
  /** No event is missing up to this revision. */
  completeUpTo: number;
  /**
   * Set when events are missing or there is no copy yet. The log must not be read until all keys
   * have been compared.
   */
  fullReadReason: FullReadReason | undefined;
  /** The source's raft position when it was last verified. */
  history: HistoryRecord | undefined;
  /** See `WatchStateRecord.isContradicted`. */
  isContradicted = false;
  #fingerprint: HistoryFingerprint | undefined;
  /** The revision from which the next fingerprint is computed, on demand. */
  #newestAppended: RevisionPart | undefined;
  #writing: Promise<void> = Promise.resolve();

  private constructor(
    options: WatchStateOptions,
    completeUpTo: number,
    fingerprint: HistoryFingerprint | undefined,
  ) {
    this.#options = options;
    this.completeUpTo = completeUpTo;
    this.#fingerprint = fingerprint;
  }

  /**
   * Loads the stored state, and takes the fingerprint from the end of the log if possible. Throws
   * DATA_DIR or LOG_DAMAGED.
   */
  static async open(options: WatchStateOptions): Promise<WatchState> {
    const { dir, log, position } = options;
    const record = await readWatchState(dir);
    let fingerprint = record?.fingerprint;
    for (const { index, events } of (await log?.newest()) ?? []) {
      const newer = fingerprintOfEvents(index, events);
      if (newer === undefined) continue;
      fingerprint = newer;
      break;
    }
    // Without standing.json, any existing data was received with --source=raft, and is complete up
    // to its position.
    const watchState = new WatchState(options, record?.completeUpTo ?? position, fingerprint);
    watchState.history = record?.history;
    watchState.isContradicted = record?.isContradicted === true;
    if (position === 0) watchState.fullReadReason = 'first copy';
    else if (record?.hasGap === true) watchState.fullReadReason = 'events lost';
    await watchState.save();
    return watchState;
  }

  /** Records revisions that were appended to the log. The newest provides the next fingerprint. */
  recordAppended(parts: readonly RevisionPart[]): void {
    this.#newestAppended = parts.at(-1) ?? this.#newestAppended;
  }

  /** Records that all keys were read at a revision, so that nothing is missing up to it. */
  async markResynced(revision: number, fingerprint: HistoryFingerprint | undefined): Promise<void> {
    this.completeUpTo = revision;
    this.fullReadReason = undefined;
    if ((fingerprint?.revision ?? 0) > (this.fingerprint?.revision ?? 0))
      this.#fingerprint = fingerprint;
    await this.save();
  }

  /** The fingerprint of a recent put at the source; undefined = no key was put yet. */
  get fingerprint(): HistoryFingerprint | undefined {
    const newest = this.#newestAppended;
    this.#newestAppended = undefined;
    if (newest !== undefined) {
      this.#fingerprint = fingerprintOfEvents(newest.revision, newest.bytes) ?? this.#fingerprint;
    }
    return this.#fingerprint;
  }

  /** Writes standing.json. Writes are serialized. Throws DATA_DIR. */
  async save(): Promise<void> {
    const { dir, ranges } = this.#options;
    const write = async (): Promise<void> => {
      const { completeUpTo, fingerprint, history, isContradicted } = this;
      const hasGap = this.fullReadReason !== undefined;
      await writeWatchState(dir, {
        ranges,
        completeUpTo,
        hasGap,
        fingerprint,
        history,
        isContradicted,
      });
    };
    this.#writing = this.#writing.catch(() => undefined).then(write);
    await this.#writing;
  }

  /** Waits for the writes in flight. */
  async flush(): Promise<void> {
    await this.#writing.catch(() => undefined);
  }
}
