import { errorText } from '../../base/errors/errors.ts';
import type { Context } from '../../config/context.ts';
import { ALL_MODES } from '../modes.ts';

/**
 * Warns if the data directory records an operation that the command affects, in either mode. It never
 * refuses, because an operation whose cluster is lost cannot be finished.
 */
export async function warnOfUnfinished(
  { config, logger }: Pick<Context, 'config' | 'logger'>,
  form: 'leave' | 'reset' | 'auth settle',
): Promise<void> {
  try {
    for (const mode of ALL_MODES) {
      const { state, usual } = await mode.readStoredState(config.dataDir);
      if (typeof state[form] === 'string' && state[form] !== usual[form])
        logger.warn(`${state.reason.replace(/[{}]/g, '')}: \`${form}\` ${state[form]}`);
    }
  } catch (error) {
    logger.warn({ reason: errorText(error) }, 'could not check for an unfinished operation');
  }
}
