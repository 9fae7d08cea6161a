import { loseDirectory, outrunLog, powerOff, powerOn, writing } from '../world/actions.ts';
import { feature } from './feature.ts';
import { startAll, stopAll, untilReplicating, untilStatus } from './steps.ts';

/* A mirror's catch-up. */

const needsNoOperator = untilStatus(
  ({ verdict, saves }) =>
    verdict?.state === 'good' && saves?.every(({ kind }) => kind === 'catch-up') === true,
);
feature(
  'catch-up',
  'a long outage needs no operator',
  ['mirror', 'watch', 'mirror-ha'],
  [writing, stopAll, outrunLog, outrunLog, startAll, needsNoOperator],
);
feature(
  'catch-up-without-directory',
  'a lost directory needs no operator',
  ['mirror', 'watch'],
  [writing, powerOff, loseDirectory, outrunLog, outrunLog, powerOn, needsNoOperator],
);
feature(
  'stall',
  'a frozen standby is reported as a stall',
  ['mirror', 'watch'],
  [
    async ({ world }) => world.standby.leader?.freeze(),
    untilStatus(
      ({ phase, verdict }) => phase === 'stalled' && verdict?.code === 'DEST_UNREACHABLE',
    ),
    async ({ world }) => world.standby.members[0]?.thaw(),
    untilReplicating,
  ],
);
