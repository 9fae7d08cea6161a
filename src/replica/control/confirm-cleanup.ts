import { SyncerError } from '../../base/errors/errors.ts';
import { rehearsalNotUndone } from '../../server/promotion/undo.ts';
import { changed } from '../records/undo-record.ts';
import type { Controller } from './controller.ts';

/** Ends the hold on the standby's writes (../requests/write-hold.ts). Returns false if there is none. */
export async function confirmCleanup({ store, records, direction }: Controller): Promise<boolean> {
  const requireNoOperation = (): void => {
    const { undo, pending, failback } = store.record;
    if (undo?.promotion !== undefined) throw rehearsalNotUndone();
    if ((pending ?? failback) !== undefined)
      throw new SyncerError('PROMOTE_UNDER_WAY', 'wait until the switchover or failback has ended');
  };
  requireNoOperation();
  if (direction?.role === 'promoted') return false;
  const hold = direction?.opened?.session.hold;
  if (hold === undefined) {
    const text = 'this instance does not lead the standby: repeat the command once one replicates';
    throw new SyncerError('STANDBY_UNREACHABLE', text);
  }
  if (!hold.isActive) return false;
  await records.changeUndo(record => {
    requireNoOperation();
    return changed(record, { confirmedMarks: hold.marks });
  });
  return true;
}
