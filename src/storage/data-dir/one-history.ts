import { errorText, SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import { pause } from '../../base/util/pause.ts';
import type { DataDir } from './data-dir.ts';
import type { Slot } from './slot.ts';

/** Time before the source is asked a second time how far it has committed. */
const AGAIN_MS = 5_000;

/**
 * Follows the source, unless it was seen before to have lost what it had committed. That is written down, since a
 * source that has written as much anew since then may not be told from the former one: whoever starts us again after
 * a failure would have us merge two histories. Errors: SOURCE_HISTORY_DIVERGED, DATA_DIR, those of `follow`.
 *
 * @param tell tells the other replicas, once it is written down here. Never rejects
 */
export async function inOneHistory(
  dataDir: DataDir,
  follow: () => Promise<void>,
  tell: (reason: string) => Promise<void>,
): Promise<void> {
  const before = await readDivergence(dataDir);
  if (before !== undefined) throw before;
  try {
    await follow();
  } catch (error) {
    const { code, message } = toSyncerError(error);
    if (code === 'SOURCE_HISTORY_DIVERGED') {
      await note(dataDir.sourceDiverged, message);
      await tell(message);
    }
    throw error;
  }
}

/**
 * Returns an error when the source has lost what it had committed: entry `index`, which the destination has. An empty
 * data directory has no log that could tell. Asks twice and believes the second answer: a source of one member does not
 * know for a moment after its start how far it had committed. Errors: the signal's reason.
 *
 * @param ask returns the source's commit index; undefined = the source never told
 */
export async function historyLost(
  index: number,
  ask: () => Promise<number | undefined>,
  signal: AbortSignal,
): Promise<SyncerError | undefined> {
  if (((await ask()) ?? index) >= index) return undefined;
  await pause(AGAIN_MS, signal);
  const told = (await ask()) ?? index;
  if (told >= index) return undefined;
  const text = `the source has committed ${told} entries, and the destination has its entry ${index}`;
  return new SyncerError('SOURCE_HISTORY_DIVERGED', text);
}

/**
 * Reads why the source is not followed any more from this data directory; undefined = no divergence was noted. Errors:
 * DATA_DIR.
 */
export async function readDivergence({
  sourceDiverged,
}: DataDir): Promise<SyncerError | undefined> {
  const reason = await sourceDiverged.read();
  if (reason === undefined) return undefined;
  return new SyncerError('SOURCE_HISTORY_DIVERGED', `${sourceDiverged.path}: ${reason}`);
}

async function note(slot: Slot<string>, reason: string): Promise<void> {
  try {
    await slot.write(reason);
  } catch (cause) {
    const text = `${reason}; do not start again: ${errorText(cause)}`;
    throw new SyncerError('SOURCE_HISTORY_DIVERGED', text, {}, { cause });
  }
}
