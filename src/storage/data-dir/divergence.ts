import { errorText, SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import { pause } from '../../base/util/pause.ts';
import type { AtomicFile } from './atomic-file.ts';
import type { DataDir } from './data-dir.ts';

/*
 * A source has "diverged" if it no longer has entries that it once committed, typically after a
 * restore from a backup. Replication must then stay stopped, even across restarts, until an
 * operator runs `resync`.
 */

/** Delay before reading the source's commit index a second time. */
const RECHECK_MS = 5_000;

/**
 * Runs `follow`, unless the source was previously found to have lost committed entries. That
 * finding is stored on disk, because a source that has since written as many new entries may be
 * indistinguishable from the original. A restart would then merge two histories. Throws
 * SOURCE_HISTORY_DIVERGED.
 *
 * @param notify informs the other instances once the finding is stored locally. Must not reject.
 */
export async function followUnlessDiverged<T>(
  dataDir: DataDir,
  follow: () => Promise<T>,
  notify?: (reason: string) => Promise<void>,
): Promise<T> {
  const stored = await readDivergence(dataDir);
  if (stored !== undefined) throw stored;
  try {
    return await follow();
  } catch (error) {
    const { code, message } = toSyncerError(error);
    if (code === 'SOURCE_HISTORY_DIVERGED' || code === 'STANDBY_AHEAD') {
      await recordDivergence(dataDir.sourceDiverged, message);
      await notify?.(message);
    }
    throw error;
  }
}

/**
 * Returns an error if the source has lost entry `index`, which the destination has. This covers an
 * empty data directory, which has no log to compare. A low commit index is checked twice, because a
 * single-member source briefly reports one after it starts.
 *
 * @param readCommit returns the source's commit index, or undefined if the source never answered
 */
export async function detectLostHistory(
  index: number,
  readCommit: () => Promise<number | undefined>,
  signal: AbortSignal,
): Promise<SyncerError | undefined> {
  if (((await readCommit()) ?? index) >= index) return undefined;
  await pause(RECHECK_MS, signal);
  const commit = (await readCommit()) ?? index;
  if (commit >= index) return undefined;
  const text = `the primary has only committed up to entry ${commit}, but etcd-syncer has already received entry ${index}`;
  return new SyncerError('SOURCE_HISTORY_DIVERGED', text);
}

/** Returns the stored divergence as an error, or undefined if none was recorded. */
export async function readDivergence({
  sourceDiverged,
}: DataDir): Promise<SyncerError | undefined> {
  const reason = await sourceDiverged.read();
  if (reason === undefined) return undefined;
  return new SyncerError('SOURCE_HISTORY_DIVERGED', `${sourceDiverged.path}: ${reason}`);
}

async function recordDivergence(file: AtomicFile<string>, reason: string): Promise<void> {
  try {
    await file.write(reason);
  } catch (cause) {
    const text = `${reason}; do not restart etcd-syncer, because this could not be recorded: ${errorText(cause)}`;
    throw new SyncerError('SOURCE_HISTORY_DIVERGED', text, {}, { cause });
  }
}
