import { SyncerError } from '../../base/errors/errors.ts';
import type { Change } from '../../base/model/changes.ts';
import type { KeyFilter } from '../../base/model/key-filter.ts';
import type { SourceEntry } from '../../base/model/position.ts';
import { contradicts, wasQuietAt } from '../../checkpoint/known-entry.ts';
import type { Checkpoint } from '../../checkpoint/types.ts';
import type { State } from '../../storage/state/state.ts';
import type { SourceEntries } from '../source-api/stream.ts';
import { replicatedKeyOf } from '../source-api/write-scope.ts';

interface Replay {
  readonly entries: SourceEntries;
  readonly state: State;
  readonly filter: KeyFilter;
}

/**
 * Updates only the state, for an entry that the destination already has, and returns its changes.
 * This happens at startup, when the state is behind the destination's checkpoint. Throws
 * SOURCE_HISTORY_DIVERGED if the destination received a different entry at this index.
 */
export async function replayEntry(
  entry: SourceEntry,
  checkpoint: Checkpoint,
  { entries, state, filter }: Replay,
): Promise<readonly Change[]> {
  if (contradicts(entry, state.resolved.index, checkpoint)) throw diverged(entry);
  // `decide` computes the entry's changes. Where they depend on the source's etcd version, it may
  // have to ask a source member again, because the instance that first did so may have exited
  // without sharing the answer.
  const applied = await entries.decide(entry);
  if (wasQuietAt(entry, checkpoint) && replicatedKeyOf(applied, filter) !== undefined)
    throw diverged(entry);
  state.advance({ index: entry.index, term: entry.term }, applied.changes);
  return applied.changes;
}

function diverged({ index }: SourceEntry): SyncerError {
  const text = `entry ${index} at the primary differs from the one that was replicated to the standby`;
  return new SyncerError('SOURCE_HISTORY_DIVERGED', text);
}
