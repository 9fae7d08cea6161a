import type { Row } from '../../base/errors/state-table.ts';
import type { DataDir } from '../../storage/data-dir/data-dir.ts';
import { STATES } from '../core/state-table.ts';
import { adoptionFile } from './adoption-record.ts';
import { switchoverFile } from './switchover-record.ts';
import { endReasonOf } from './undo-record.ts';

/** Returns the state of the operation that a data directory records as unfinished, or else `active`. */
export async function readStoredState(dataDir: DataDir): Promise<Row> {
  const { pending, failback, undo } = (await switchoverFile(dataDir).read()) ?? {};
  if (undo?.promotion)
    return STATES[undo.pending ? (`undoing: ${undo.pending.step}` as const) : 'rehearsing'];
  if (failback) return STATES[`failing-back: ${failback.step}`];
  if (pending) return STATES[`switching: ${pending.progress.step}`];
  const step = (await adoptionFile(dataDir).read())?.step;
  return step ? STATES[`adopting: ${step}`] : STATES.active;
}

export async function recordsRehearsal(dataDir: DataDir): Promise<boolean> {
  return endReasonOf((await switchoverFile(dataDir.root).read())?.undo).kind === 'rehearsal';
}
