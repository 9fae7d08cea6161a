import { existsSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { errorText, toSyncerError } from '../base/errors/errors.ts';
import { startTask } from '../base/tasks.ts';
import { diskSpaceShortage, makeDirectory, RESERVE_BYTES } from '../base/util/files.ts';
import { orAborted } from '../base/util/or-aborted.ts';
import { formatBytes, formatCountOf } from '../base/util/units.ts';
import { type SavedChanges, type SaveOptions, saveChanges } from './save.ts';
import { saveHistory } from './save-history.ts';

/** How long a failover waits for a save that makes no progress. */
const FAILOVER_STALL_MS = 10_000;
/** The largest database that a failover downloads for the sake of a test's writes. */
const FAILOVER_SNAPSHOT_BYTES = 128 * 1024 ** 2;
const POLL_MS = 250;
const MIN_RESERVE_BYTES = 32 * 1024 ** 2;
const DISK_FULL = /ENOSPC|EDQUOT/;

/** The saved writes, or the reason why they are discarded without a copy. */
export type SaveOutcome = SavedChanges | { readonly unsaved: string };

export interface RehearsalSaveOptions extends Omit<SaveOptions, 'promoted'> {
  /** True if the source may lack the standby's earlier data too, as after either was replaced. */
  readonly isUnproven?: boolean;
}

/**
 * Tries once to save a rehearsal's writes. They are only a test's, so an undo continues without them
 * if the disk is full, and a failover whatever goes wrong. A failed attempt leaves no files.
 *
 * @param isFailover may become true while the save runs
 */
export async function saveRehearsal(
  options: RehearsalSaveOptions,
  isFailover: () => boolean,
): Promise<SaveOutcome> {
  const { folder, policy } = options;
  using _ = startTask("saving the rehearsal's writes");
  using limit = new FailoverLimit(isFailover);
  const signal = AbortSignal.any([options.signal, limit.signal]);
  try {
    return await orAborted(save({ ...options, onProgress: limit.advance, signal }, limit), signal);
  } catch (error) {
    await rm(folder, { recursive: true, force: true, maxRetries: 3 }).catch(cause =>
      policy.logger.warn(
        { folder, reason: errorText(cause) },
        'could not remove an unfinished copy',
      ),
    );
    options.signal.throwIfAborted();
    const unsaved = errorText(error);
    const lacksRoom = toSyncerError(error).code === 'SNAPSHOT_WRITE' || DISK_FULL.test(unsaved);
    if (!(lacksRoom || isFailover())) throw error;
    policy.logger.warn({ reason: unsaved }, "could not save the rehearsal's writes");
    return { unsaved };
  }
}

/** Takes the changes from the standby's history if possible, and otherwise from a snapshot. */
async function save(options: RehearsalSaveOptions, limit: FailoverLimit): Promise<SavedChanges> {
  const { from, folder, commonRevision, isUnproven, policy, signal } = options;
  await makeDirectory(dirname(folder));
  const { dbSize, errors } = await from.client.status();
  signal.throwIfAborted();
  const bytes = Number(dbSize ?? 0);
  const isContinued = commonRevision > 0 && commonRevision <= from.revision;
  // A member reads all of a watch's past events into memory, and these have filled its quota.
  const isFull = errors.some(text => text.includes('NOSPACE'));
  if (isContinued && !isFull && !(isUnproven && limit.allowsSnapshot(bytes))) {
    const saved = await saveHistory({ ...options, reserveBytes: MIN_RESERVE_BYTES });
    if (saved !== undefined) return saved;
  }
  limit.beginSnapshot(bytes);
  return await saveChanges({
    ...options,
    policy: limit.isFailover() ? { ...policy, limiter: undefined } : policy,
    reserveBytes: reserveFor(bytes),
  });
}

/** For the report of a failover that has ended a rehearsal. */
export function describeSave(outcome: SaveOutcome): string {
  if ('unsaved' in outcome) return `the rehearsal's writes were not saved: ${outcome.unsaved}`;
  const file = join(outcome.folder, 'changes.jsonl');
  return `the rehearsal's writes were discarded, after saving ${formatCountOf(outcome.changes, 'change')} in ${file}`;
}

/** For the plan of an undo: says if `dir` has no room for a database of that size. */
export async function saveWarnings(dir: string, databaseBytes: number): Promise<string[]> {
  // On another host than the service's, the save creates it.
  if (!existsSync(dir)) return [];
  const shortage = await diskSpaceShortage(dir, databaseBytes, reserveFor(databaseBytes));
  if (shortage === undefined) return [];
  return [`the rehearsal's writes may be discarded without a copy: ${dir} has ${shortage}`];
}

/** The backlog may have used up the usual reserve. This leaves room for changes.jsonl and the catch-up. */
function reserveFor(databaseBytes: number): number {
  return Math.min(RESERVE_BYTES, MIN_RESERVE_BYTES + 2 * databaseBytes);
}

/** Ends a save for which a failover should not wait. */
class FailoverLimit implements Disposable {
  readonly isFailover: () => boolean;
  readonly #abort = new AbortController();
  readonly #timer = setInterval(() => this.#check(), POLL_MS);
  #advancedMs = performance.now();
  #snapshotBytes = 0;

  constructor(isFailover: () => boolean) {
    this.isFailover = isFailover;
  }

  get signal(): AbortSignal {
    return this.#abort.signal;
  }

  readonly advance = (): void => {
    this.#advancedMs = performance.now();
  };

  allowsSnapshot(bytes: number): boolean {
    return bytes <= FAILOVER_SNAPSHOT_BYTES || !this.isFailover();
  }

  /** Throws if a failover is already waiting, and the snapshot is too large for it. */
  beginSnapshot(bytes: number): void {
    this.#snapshotBytes = bytes;
    this.advance();
    this.#check();
    this.signal.throwIfAborted();
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer);
  }

  #check(): void {
    if (!this.isFailover()) this.advance();
    else if (!this.allowsSnapshot(this.#snapshotBytes)) {
      const text = `they cannot be read from the standby's history, and a failover does not wait for a snapshot of ${formatBytes(this.#snapshotBytes)}`;
      this.#abort.abort(new Error(text));
    } else if (performance.now() - this.#advancedMs >= FAILOVER_STALL_MS)
      this.#abort.abort(new Error(`the save made no progress for ${FAILOVER_STALL_MS / 1_000} s`));
  }
}
