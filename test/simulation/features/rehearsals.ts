import { loseDirectory, powerOff, powerOn, rehearsal, writing } from '../world/actions.ts';
import { FAILOVER } from '../world/advice.ts';
import { feature, HA_MODES, MODES } from './feature.ts';
import {
  failOver,
  killedAfter,
  must,
  refuseOnce,
  startAll,
  stopActive,
  stopClients,
  stopPrimary,
  untilStatus,
  wait,
} from './steps.ts';

/* Rehearsals. */

feature(
  'takeover-in-rehearsal',
  'another instance continues a rehearsal, and fails over',
  HA_MODES,
  [rehearsal, wait(10), stopActive, wait(30), stopPrimary, failOver, startAll],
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
  [
    rehearsal,
    powerOff,
    loseDirectory,
    powerOn,
    untilStatus(({ phase }) => phase === 'rehearsing'),
    wait(10),
    must('rehearse', '--end'),
  ],
);

const END = ['rehearse', '--end', '--yes'];

for (const writes of [2, 6, 12]) {
  feature(
    `failover-in-undo-${writes}`,
    `a failover follows an undo that was killed at write ${writes}`,
    MODES,
    [
      rehearsal,
      writing,
      stopClients,
      killedAfter(writes, END),
      stopPrimary,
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
      killedAfter(writes, END),
      stopPrimary,
      async ({ world, operator }) => {
        const args = [...FAILOVER.args, '--standby-only', '--accept-incomplete'];
        if (!(await operator.take(world.installKit(), { args }, 0)))
          throw new Error('it has failed');
      },
      startAll,
    ],
  );
}
