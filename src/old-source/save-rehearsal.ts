import { existsSync } from 'node:fs';
import { mkdir, rm } from 'node:fs/promises';
import { dirname } from 'node:path';
import { errorText, toSyncerError } from '../base/errors/errors.ts';
import { diskSpaceShortage, RESERVE_BYTES } from '../base/util/files.ts';
import { orAborted } from '../base/util/or-aborted.ts';
import { type SavedChanges, type SaveOptions, saveChanges } from './save.ts';

/** How long a failover waits for the save. */
const FAILOVER_LIMIT_MS = 10_000;
const POLL_MS = 250;
const MIN_RESERVE_BYTES = 32 * 1024 ** 2;
const DISK_FULL = /ENOSPC|EDQUOT/;

/** The saved writes, or the reason why they are discarded without a copy. */
export type SaveOutcome = SavedChanges | { readonly unsaved: string };

/**
 * Tries once to save a rehearsal's writes. They are only a test's, so an undo continues without them
 * if the disk is full, and a failover whatever goes wrong. A failed attempt leaves no files.
 *
 * @param isFailover may become true while the save runs
 */
export async function saveRehearsal(
  options: Omit<SaveOptions, 'promoted'>,
  isFailover: () => boolean,
): Promise<SaveOutcome> {
  const { from, folder, policy } = options;
  using limit = failoverLimit(isFailover);
  const signal = AbortSignal.any([options.signal, limit.signal]);
  try {
    await mkdir(dirname(folder), { recursive: true, mode: 0o700 });
    const { dbSize } = await orAborted(from.client.status(), signal);
    const reserveBytes = reserveFor(Number(dbSize ?? 0));
    return await orAborted(saveChanges({ ...options, reserveBytes, signal }), signal);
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

/** For the plan of an undo: says if `dir` has no room for a database of that size. */
export async function saveWarnings(dir: string, databaseBytes: number): Promise<string[]> {
  // On another host than the service's, the save creates it.
  if (!existsSync(dir)) return [];
  const shortage = await diskSpaceShortage(dir, databaseBytes, reserveFor(databaseBytes));
  if (shortage === undefined) return [];
  return [`the rehearsal's writes will be discarded without a copy: ${dir} has ${shortage}`];
}

/** The backlog may have used up the usual reserve. This leaves room for changes.jsonl and the catch-up. */
function reserveFor(databaseBytes: number): number {
  return Math.min(RESERVE_BYTES, MIN_RESERVE_BYTES + 2 * databaseBytes);
}

function failoverLimit(isFailover: () => boolean): Disposable & { readonly signal: AbortSignal } {
  const limit = new AbortController();
  let sinceMs = performance.now();
  const timer = setInterval(() => {
    if (!isFailover()) sinceMs = performance.now();
    else if (performance.now() - sinceMs >= FAILOVER_LIMIT_MS)
      limit.abort(
        new Error(`a failover waits at most ${FAILOVER_LIMIT_MS / 1_000} s for the save`),
      );
  }, POLL_MS);
  return { signal: limit.signal, [Symbol.dispose]: () => clearInterval(timer) };
}
