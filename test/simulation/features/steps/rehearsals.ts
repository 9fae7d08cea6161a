import { type Action, inTurn } from '../../world/actions.ts';
import { APP_PREFIX } from '../../world/setup.ts';
import { stopClients } from './clients.ts';
import { REHEARSE, succeeds } from './commands.ts';
import { wait } from './flow.ts';
import { putAll, type Values } from './keys.ts';
import { untilRehearsing } from './status.ts';

/* Rehearsals. */

/** For the keys that both production and a test write. A mirror with a prefix replicates them too. */
export const TESTED = `${APP_PREFIX}k/`;

/** Stops the clients, and gives the standby time to get these keys. */
export const replicate = (values: Values): Action =>
  inTurn(stopClients, putAll('primary', TESTED, values), wait(2));

export const rehearse = (...flags: string[]): Action =>
  inTurn(succeeds([REHEARSE, flags]), untilRehearsing);
