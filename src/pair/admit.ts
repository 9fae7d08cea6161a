import { errorText } from '../base/errors/errors.ts';
import { admitIn, type Row } from '../base/errors/state-table.ts';
import type { CommandForm } from '../base/model/commands.ts';
import { stageOf } from '../checkpoint/stage.ts';
import type { Context } from '../config/context.ts';
import { STATES } from '../mirror/guards/state-table.ts';
import { localRehearsal } from '../mirror/rehearsal/local-record.ts';
import { readStoredState } from '../replica/records/stored-state.ts';
import type { DataDir } from '../storage/data-dir/data-dir.ts';

/**
 * Throws if the data directory records an operation that the command would break, in either mode. A
 * damaged record refuses nothing, because these commands are the way out of that.
 */
export async function admitByRecords(
  { config, logger }: Pick<Context, 'config' | 'logger'>,
  form: CommandForm,
): Promise<void> {
  const state = await readState(config.dataDir).catch((error: unknown) => {
    logger.warn({ reason: errorText(error) }, 'could not check for an unfinished operation');
  });
  if (state) admitIn(state, form);
}

async function readState(dataDir: DataDir): Promise<Row> {
  const rehearsal = await localRehearsal(dataDir).read();
  return rehearsal ? STATES[stageOf(rehearsal.checkpoint)] : await readStoredState(dataDir.root);
}
