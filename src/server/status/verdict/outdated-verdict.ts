import { LATE_SWITCHOVER } from '../../../clusters/primary/record.ts';
import { type Assessment, capitalize } from '../fields/assessment.ts';

export const OUTDATED_ACTION =
  'Start the instance that was active last. If it is lost, restart this one with a new, empty --data-dir, and keep the present one, which may hold saved writes';

/** Suggests no command and no move of clients, since this instance does not know the pair's state. */
export function assessOutdated(reason: string): Assessment {
  return {
    kind: 'outdated',
    state: 'bad',
    text: 'This instance has missed later operations: leave the clients where they are',
    detail: `${capitalize(reason)}.`,
    action: `${OUTDATED_ACTION}.`,
    ...(reason === LATE_SWITCHOVER && {
      text: 'Both clusters accept writes: choose the one to keep',
      action: 'See docs/reference/primary-record.md#a-switchover-that-finishes-late.',
    }),
  };
}
