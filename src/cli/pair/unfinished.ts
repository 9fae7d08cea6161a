import { errorText } from '../../base/errors/errors.ts';
import type { Row } from '../../base/errors/state-table.ts';
import { stageNameOf } from '../../checkpoint/stage.ts';
import type { Context } from '../../config/context.ts';
import { STATES } from '../../mirror/guards/state-table.ts';
import { localRehearsal } from '../../mirror/rehearsal/local-record.ts';
import { readStoredState } from '../../replica/records/stored-state.ts';
import type { DataDir } from '../../storage/data-dir/data-dir.ts';

/**
 * Warns if the data directory records an operation that the command affects, in either mode. It never
 * refuses, because an operation whose cluster is lost cannot be finished.
 */
export async function warnOfUnfinished(
  { config, logger }: Pick<Context, 'config' | 'logger'>,
  form: 'leave' | 'reset' | 'auth settle',
): Promise<void> {
  const state = await readState(config.dataDir).catch((error: unknown) => {
    logger.warn({ reason: errorText(error) }, 'could not check for an unfinished operation');
  });
  if (!state || typeof state[form] !== 'string' || state[form] === STATES.replicating[form]) return;
  logger.warn(`${state.reason.replace(/[{}]/g, '')}: \`${form}\` ${state[form]}`);
}

async function readState(dataDir: DataDir): Promise<Row> {
  const rehearsal = await localRehearsal(dataDir).read();
  return rehearsal
    ? STATES[stageNameOf(rehearsal.checkpoint)]
    : await readStoredState(dataDir.root);
}
