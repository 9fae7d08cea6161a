import { inTurn, rehearsal } from '../world/actions.ts';
import { ALL, feature, MODES } from './feature.ts';
import {
  dataAt,
  failOverWithGrace,
  must,
  REGISTRATION,
  register,
  restart,
  startAll,
  staysAt,
  stopActive,
  stopAll,
  stopClients,
  stopPrimary,
  untilStatus,
} from './steps.ts';

/* The grace after a failover. */

const inGrace = inTurn(register, stopPrimary, failOverWithGrace);
const failBack = inTurn(startAll, must('failback'));

feature('grace-in-rehearsal', 'a failover during a rehearsal gives the grace', ALL, [
  register,
  rehearsal,
  stopPrimary,
  failOverWithGrace,
  staysAt('primary'),
  startAll,
]);
feature('grace-after-restart', 'the grace outlasts a restart', ALL, [
  inGrace,
  restart,
  staysAt('primary'),
  startAll,
]);
feature(
  'grace-after-takeover',
  'the grace outlasts a takeover',
  ['mirror-ha'],
  [inGrace, stopActive, staysAt('primary'), startAll],
);
feature(
  'grace-after-failback',
  'the grace outlasts a failback and a restart',
  [...MODES, 'replica-ha'],
  [
    inGrace,
    failBack,
    staysAt('primary'),
    stopAll,
    startAll,
    staysAt('primary'),
    staysAt('standby'),
  ],
);
feature(
  'promotion-after-takeover',
  'a passive instance finishes a promotion',
  ['mirror-ha'],
  [
    register,
    stopClients,
    must('promote', '--leases-in-background'),
    stopActive,
    untilStatus(({ promotion }) => promotion?.step === 'done' && promotion.complete === true),
    async stage => {
      if (dataAt(stage, stage.world.primary).has(REGISTRATION)) throw new Error('a lease is left');
    },
    startAll,
  ],
);
