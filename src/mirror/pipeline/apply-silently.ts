import { SyncerError } from '../../base/errors/errors.ts';
import type { Change } from '../../base/model/changes.ts';
import type { Step } from '../../base/model/position.ts';
import { entryId } from '../../etcd/wire/entry-id.ts';
import type { State } from '../../storage/state/state.ts';
import type { Steps } from '../source/stream.ts';
import type { Checkpoint } from '../writer/types.ts';

/**
 * Moves the state by a step that the destination has already: nothing is sent. Returns what the step changed. Errors:
 * SOURCE_HISTORY_DIVERGED when the destination has another one, those of `decide`.
 */
export async function applySilently(
  step: Step,
  checkpoint: Checkpoint,
  { steps, state }: { readonly steps: Steps; readonly state: State },
): Promise<readonly Change[]> {
  refuseOther(step, checkpoint);
  // Another replica may have settled the step and ended before it could tell us: then the reference member is asked
  // again.
  const { changes } = await steps.decide(step);
  state.advance({ index: step.index, term: step.term }, changes);
  return changes;
}

/**
 * Refuses an entry that is not the one that the destination has, as after a restore of the source: nothing else tells when
 * the data directory is lost. Errors: SOURCE_HISTORY_DIVERGED.
 */
function refuseOther(entry: Step, { index, term, known }: Checkpoint): void {
  // A checkpoint that came from a 3.4 file has no term.
  const isOfTerm = entry.index !== index || term === 0 || term === entry.term;
  if (isOfTerm && (entry.index !== known?.index || entryId(entry) === known.id)) return;
  const text = `the source has another entry ${entry.index} than the one that the destination has from it`;
  throw new SyncerError('SOURCE_HISTORY_DIVERGED', text);
}
