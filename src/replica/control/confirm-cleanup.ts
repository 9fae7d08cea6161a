import { SyncerError } from '../../base/errors/errors.ts';
import { changed } from '../records/undo-record.ts';
import type { Controller } from './controller.ts';

/** Ends the hold on the standby's writes (../requests/write-hold.ts). Returns false if there is none. */
export async function confirmCleanup(controller: Controller): Promise<boolean> {
  const { records, direction } = controller;
  controller.admit('confirm-cleanup');
  if (direction?.role === 'promoted') return false;
  const hold = direction?.opened?.session.hold;
  if (hold === undefined) {
    const text = 'this instance does not lead the standby: repeat the command once one replicates';
    throw new SyncerError('STANDBY_UNREACHABLE', text);
  }
  if (!hold.isActive) return false;
  await records.changeUndo(record => {
    controller.admit('confirm-cleanup');
    return changed(record, { confirmedMarks: hold.marks });
  });
  return true;
}
