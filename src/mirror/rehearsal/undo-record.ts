import * as z from 'zod';
import { HEX_ID, NATURAL } from '../../base/util/stored-json.ts';
import { PrimaryStore } from '../../clusters/primary/store.ts';
import { readSavedChanges } from '../../old-source/save.ts';
import type { SaveOutcome } from '../../old-source/save-rehearsal.ts';
import { AtomicFile, jsonFormat } from '../../storage/data-dir/atomic-file.ts';
import type { DataDir } from '../../storage/data-dir/data-dir.ts';
import { findLaterWrite } from './own-writes.ts';
import type { CheckedUndo } from './plan.ts';

const FORMAT = 1;
/** An operator who has left an undo unfinished for longer may have decided to keep the promotion. */
const RESUMABLE_MS = 3_600_000;

const UNDO_RECORD = z.object({
  step: z.enum(['saving', 'cleaning-up', 'replacing-record']),
  started_ms: NATURAL,
  recorded_ms: NATURAL,
  /** A command may still be running, or have been cancelled, so a service resumes only its own undo. */
  by_service: z.boolean(),
  source_id: HEX_ID,
  standby_id: HEX_ID,
  /** The `atMs` of the promotion record. */
  promoted_ms: NATURAL,
  /** The standby's revision at the operator's request, and later that of the save. */
  revision: NATURAL,
  /** After the first step, one of these is present. */
  folder: z.string().optional(),
  unsaved: z.string().optional(),
});

/** An unfinished undo. It may be stale, so it never authorizes an overwrite by itself. */
export type UndoRecord = z.infer<typeof UNDO_RECORD>;

export function undoFile(dataDir: DataDir): AtomicFile<UndoRecord> {
  return new AtomicFile(dataDir.mirrorUndo, jsonFormat(FORMAT, UNDO_RECORD));
}

/** Returns undefined if the undo has not finished its save, or the folder has been deleted. */
export async function readSave({ folder, unsaved }: UndoRecord): Promise<SaveOutcome | undefined> {
  if (unsaved !== undefined) return { unsaved };
  return folder === undefined ? undefined : await readSavedChanges(folder);
}

/** Says why the recorded undo must not continue without a new request. */
export async function findResumeBlocker(
  record: UndoRecord,
  { standby, standbyId, blockers }: CheckedUndo,
): Promise<string | undefined> {
  const { context, client, checkpoint, confirmedId } = standby;
  if (standbyId !== record.standby_id || checkpoint.stage.atMs !== record.promoted_ms)
    return 'the standby has been promoted again';
  if (Date.now() - record.recorded_ms > RESUMABLE_MS) return 'over an hour has passed';
  if (confirmedId !== undefined) return 'the standby does not prove that it is in the rehearsal';
  if (blockers.length > 0) return blockers.join('; ');
  const roles = { primary: checkpoint.clusterId, standby: standbyId };
  const primary = await new PrimaryStore(client, context.config.checkpointPrefix, roles).read();
  if (primary?.primary === standbyId && primary.epoch > record.started_ms)
    return 'the standby has been recorded as the primary since';
  if ((await findLaterWrite(standby, record)) !== undefined)
    return 'clients have written to the standby since';
  if (record.step !== 'saving' && (await readSave(record)) === undefined) return 'its save is gone';
  return undefined;
}
