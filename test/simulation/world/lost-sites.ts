import {
  type Action,
  command,
  failover,
  inTurn,
  outrunLog,
  powerOff,
  powerOn,
  rehearsal,
  reversal,
  writing,
} from './actions.ts';
import { loseSite, OPERATIONS } from './operations.ts';
import type { Regression } from './regressions.ts';
import { PAIRS } from './situations.ts';

/* Each site is lost in each state of each kind of pair. The service is at the first standby's site. */

interface State {
  readonly before?: Action;
  /** The loss cuts this short, at a moment that the seed decides. */
  readonly during?: Action;
}

/** Most operations have made their decisions by then. */
const OPERATION_MS = 1_500;

const STATES: Readonly<Record<string, State>> = {
  replicating: {},
  'catching-up': { before: inTurn(powerOff, outrunLog), during: powerOn },
  'starting-rehearsal': { during: command('rehearse') },
  rehearsing: { before: rehearsal },
  'ending-rehearsal': { before: rehearsal, during: command('rehearse', '--end') },
  'switching-over': { during: OPERATIONS.switchover },
  promoted: { before: failover },
  'failing-back': { before: inTurn(failover, writing), during: command('failback') },
  reversed: { before: reversal },
  'reversed-rehearsing': { before: inTurn(reversal, rehearsal) },
  'reversed-switching-over': { before: reversal, during: OPERATIONS.switchover },
};

function lose(role: 'primary' | 'standby', { before = writing, during }: State): Action {
  return inTurn(writing, before, writing, async stage => {
    const { world } = stage;
    const site = world[role];
    const operation = during?.(stage);
    await world.sleep(world.dice.roll(OPERATION_MS));
    await loseSite(stage, site, operation);
  });
}

export const LOST_SITES: Readonly<Record<string, Regression>> = Object.fromEntries(
  Object.entries(PAIRS).flatMap(([pair, setup]) =>
    Object.entries(STATES).flatMap(([name, state]) =>
      (['primary', 'standby'] as const).map(role => [
        `lost-${role}-site-${pair}-${name}`,
        { title: `the ${role}'s site is lost: ${pair}, ${name}`, setup, script: lose(role, state) },
      ]),
    ),
  ),
);
