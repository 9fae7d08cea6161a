import {
  type Action,
  command,
  inTurn,
  loseDirectory,
  powerOff,
  powerOn,
  rebuild,
  rehearsal,
  restorePrimary,
  reversal,
  writing,
} from '../world/actions.ts';
import type { Stage } from '../world/stage.ts';
import { ALL, feature, MODES } from './feature.ts';
import { dataAt, failOver, stopClients, WAIT_MS, wait } from './steps.ts';

/* A primary that loses data. */

const ACCIDENTS = { restored: restorePrimary, rebuilt: rebuild('primary', 'new ID') };

for (const [how, accident] of Object.entries(ACCIDENTS)) {
  feature(
    `failover-from-${how}`,
    `a failover keeps what a ${how} primary has lost`,
    ['mirror', 'watch'],
    [writing, writing, powerOff, accident, powerOn, failOver],
  );
  feature(
    `rehearsal-of-${how}`,
    `a rehearsal ends with all that it has received from a ${how} primary`,
    [...ALL, 'replica-ha'],
    [stage => endRehearsalAfter(stage, accident)],
  );
}

/** Checks for lost writes itself: only the data directory has them, and `Judge` does not read it. */
async function endRehearsalAfter(stage: Stage, accident: Action): Promise<void> {
  const { world, clients } = stage;
  await inTurn(writing, rehearsal, writing, stopClients, wait(20))(stage);
  const received = [...dataAt(stage, world.primary)].filter(([key]) => !key.includes('/leased/'));
  await inTurn(accident, wait(20), command('rehearse', '--end'))(stage);
  const findLost = () =>
    received.find(([key, value]) => dataAt(stage, world.standby).get(key) !== value);
  if (!(await world.until(() => findLost() === undefined, WAIT_MS)))
    throw new Error(`the standby lacks ${findLost()}`);
  clients.isFenced = false;
}

feature('reversed-restored', 'a reversed pair survives a restore of its primary', MODES, [
  reversal,
  writing,
  writing,
  powerOff,
  restorePrimary,
  powerOn,
]);
feature(
  'reversed-restored-without-directory',
  'a reversed pair survives a restore, and the loss of its directory',
  MODES,
  [reversal, writing, writing, powerOff, loseDirectory, restorePrimary, powerOn],
);
