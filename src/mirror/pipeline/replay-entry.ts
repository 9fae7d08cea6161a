import { SyncerError } from '../../base/errors/errors.ts';
import type { Change } from '../../base/model/changes.ts';
import type { SourceEntry } from '../../base/model/position.ts';
import type { Checkpoint } from '../../checkpoint/types.ts';
import { entryId } from '../../etcd/wire/entry-id.ts';
import type { State } from '../../storage/state/state.ts';
import type { SourceEntries } from '../source/stream.ts';

/**
 * Updates only the state, for an entry that the destination already has, and returns its changes.
 * This happens at startup, when the state is behind the destination's checkpoint. Throws
 * SOURCE_HISTORY_DIVERGED if the destination received a different entry at this index.
 */
export async function replayEntry(
  entry: SourceEntry,
  checkpoint: Checkpoint,
  { entries, state }: { readonly entries: SourceEntries; readonly state: State },
): Promise<readonly Change[]> {
  verifyAgainstCheckpoint(entry, checkpoint);
  // `decide` computes the entry's changes. Where they depend on the source's etcd version, it may
  // have to ask a source member again, because the instance that first did so may have exited
  // without sharing the answer.
  const { changes } = await entries.decide(entry);
  state.advance({ index: entry.index, term: entry.term }, changes);
  return changes;
}

/**
 * Throws SOURCE_HISTORY_DIVERGED if the entry differs from what the checkpoint records, as after a
 * restore of the source. The checkpoint has the term of its last entry and, in `known`, the request
 * ID of a recent one. If the data directory was lost, this is the only evidence.
 */
function verifyAgainstCheckpoint(entry: SourceEntry, { index, term, known }: Checkpoint): void {
  // A checkpoint created from a 3.4 snapshot file has no term.
  const isSameTerm = entry.index !== index || term === 0 || term === entry.term;
  if (isSameTerm && (entry.index !== known?.index || entryId(entry) === known.id)) return;
  const text = `entry ${entry.index} at the primary differs from the one that was replicated to the standby`;
  throw new SyncerError('SOURCE_HISTORY_DIVERGED', text);
}
