import {
  type Action,
  command,
  loseDirectory,
  powerOff,
  powerOn,
  rehearsal,
  writing,
} from '../world/actions.ts';
import { feature, HA_MODES, MODES } from './feature.ts';
import { stopClients } from './steps/clients.ts';
import { ACCEPT_INCOMPLETE, END_REHEARSAL, must, spawn } from './steps/commands.ts';
import { refuseOnce } from './steps/files.ts';
import { wait } from './steps/flow.ts';
import { addMachine, serviceOf } from './steps/machines.ts';
import { kill, killActive, startAll } from './steps/power.ts';
import { failOver } from './steps/promotions.ts';
import { untilRehearsing, untilStatus } from './steps/status.ts';

/* Rehearsals that a takeover, a crash or an I/O error interrupts. */

feature(
  'takeover-in-rehearsal',
  'another instance continues a rehearsal, and fails over',
  HA_MODES,
  [rehearsal, wait(10), killActive, wait(30), kill('primary'), failOver, startAll],
);
feature('failed-write-in-rehearsal', 'receiving resumes after a failed write to the log', MODES, [
  rehearsal,
  refuseOnce('write', 'log/'),
  wait(20),
  untilStatus(({ verdict }) => verdict?.state !== 'bad'),
]);
feature(
  'rehearsal-without-directory',
  'a new directory continues a rehearsal',
  ['replica'],
  [rehearsal, powerOff, loseDirectory, powerOn, untilRehearsing, wait(10), must('rehearse --end')],
);

/** Ends the rehearsal, and kills the service once it has made this many durable writes. */
const endKilledAfter =
  (writes: number): Action =>
  async stage => {
    const { listeners } = stage.world;
    const service = serviceOf(stage);
    let left = writes;
    const listener = (event: string): void => {
      if (event === 'after a durable write' && --left === 0) service.crash();
    };
    listeners.add(listener);
    await spawn(service, END_REHEARSAL).ended;
    listeners.delete(listener);
    if (service.isUp) service.crash();
  };

for (const writes of [2, 6, 12]) {
  feature(
    `failover-in-undo-${writes}`,
    `a failover follows an undo that was killed at write ${writes}`,
    MODES,
    [
      rehearsal,
      writing,
      stopClients,
      endKilledAfter(writes),
      kill('primary'),
      powerOn,
      failOver,
      startAll,
    ],
  );
  feature(
    `site-lost-in-undo-${writes}`,
    `--standby-only follows an undo that was killed at write ${writes}`,
    MODES,
    [
      rehearsal,
      writing,
      stopClients,
      endKilledAfter(writes),
      kill('primary'),
      stage => must(ACCEPT_INCOMPLETE, addMachine(stage))(stage),
      startAll,
    ],
  );
}

feature(
  'failed-rehearsal-start',
  'a rehearsal that an I/O error has interrupted continues by itself',
  ['replica'],
  [refuseOnce('read', 'standby-promoted'), command('rehearse')],
);
