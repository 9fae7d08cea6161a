import { SyncerError } from '../../base/errors/errors.ts';
import type { Change } from '../../base/model/changes.ts';
import type { Step } from '../../base/model/position.ts';
import { entryId } from '../../etcd/wire/entry-id.ts';
import type { State } from '../../storage/state/state.ts';
import type { Steps } from '../source/stream.ts';
import type { Checkpoint } from '../writer/types.ts';

/**
 * Applies an entry that the destination already has to the local state only, and returns its
 * changes. Throws SOURCE_HISTORY_DIVERGED if the destination received a different entry at this
 * index.
 */
export async function applySilently(
  step: Step,
  checkpoint: Checkpoint,
  { steps, state }: { readonly steps: Steps; readonly state: State },
): Promise<readonly Change[]> {
  refuseOther(step, checkpoint);
  // Another instance may have resolved this entry and exited before sharing the outcome. The
  // reference member is then queried again.
  const { changes } = await steps.decide(step);
  state.advance({ index: step.index, term: step.term }, changes);
  return changes;
}

/**
 * Throws SOURCE_HISTORY_DIVERGED if the entry differs from the one that the checkpoint records, as
 * after a restore of the source. If the data directory was lost, this is the only evidence.
 */
function refuseOther(entry: Step, { index, term, known }: Checkpoint): void {
  // A checkpoint created from a 3.4 snapshot file has no term.
  const isOfTerm = entry.index !== index || term === 0 || term === entry.term;
  if (isOfTerm && (entry.index !== known?.index || entryId(entry) === known.id)) return;
  const text = `entry ${entry.index} at the source differs from the one that was replicated to the destination`;
  throw new SyncerError('SOURCE_HISTORY_DIVERGED', text);
}
