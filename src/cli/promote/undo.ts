import { currentConfigOf } from '../options/current-config.ts';
import { isMirror, readService } from '../service/running-service.ts';
import type { UndoFlags } from './undo-report.ts';

export type { UndoFlags };

const EXIT_NOT_READY = 3;

/** `promote --undo` and `rehearse --end`. */
export async function runUndo(flags: Record<string, unknown> & UndoFlags): Promise<void> {
  if (!(await undo(flags))) process.exitCode = EXIT_NOT_READY;
}

async function undo(flags: Record<string, unknown> & UndoFlags): Promise<boolean> {
  if (!(await isMirror(flags))) return await (await import('./undo-replica.ts')).undoReplica(flags);
  const { undoMirror } = await import('./undo-mirror.ts');
  const { completeConfig } = await import('../options/load-config.ts');
  const config = await currentConfigOf(flags, completeConfig);
  return await undoMirror(config, flags, () => readService(flags));
}
