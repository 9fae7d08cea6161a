import type { Applied } from '../base/model/changes.ts';
import type { Entry } from '../etcd/wire/types.ts';
import { TooManyKeys } from '../storage/state/live-key-reader.ts';
import type { State } from '../storage/state/state.ts';
import { applyEntry } from './apply-entry.ts';
import type { SourceProfile } from './types.ts';

/**
 * Computes an entry's effect with `applyEntry`, synchronously for almost every entry. If the entry
 * deletes so many keys that reading them would block the event loop, they are first read over
 * several turns and a promise is returned. The caller must not advance the state until that promise
 * settles.
 */
export function applyInTurns(
  entry: Entry,
  state: State,
  profile: SourceProfile,
): Applied | Promise<Applied> {
  try {
    return applyEntry(entry, state, profile);
  } catch (error) {
    if (!(error instanceof TooManyKeys)) throw error;
    return state.readAhead(error).then(() => applyInTurns(entry, state, profile));
  }
}
