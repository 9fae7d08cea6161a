import assert from 'node:assert/strict';
import { type Action, powerOff, powerOn } from '../world/actions.ts';
import type { Options } from '../world/service.ts';
import { DATA_DIR } from '../world/setup.ts';
import { feature } from './feature.ts';
import { CHANGE_PREFIX, change, replicatesFrom } from './steps/changes.ts';
import { leavesUnchanged } from './steps/clusters.ts';
import {
  ADOPT,
  type Ending,
  EXIT_REFUSED,
  fails,
  json,
  type Line,
  type Mention,
  run,
} from './steps/commands.ts';
import { addMachine, serviceOf, whileStopped } from './steps/machines.ts';
import { SWAPPED, withNewPair } from './steps/pairs.ts';
import { kill, start } from './steps/power.ts';
import { quietly, untilPrimary, untilRecorded } from './steps/reversals.ts';

/* Making a cluster the standby of a replica. */

/** Expects a refusal that changes neither the data nor the members of either cluster. */
const leftAlone = (
  line: Line,
  expected: Ending,
  changes: Options,
  ...mentions: Mention[]
): Action =>
  leavesUnchanged(
    'a',
    leavesUnchanged('b', stage => run(addMachine(stage, changes), line, expected, ...mentions)),
  );
const RUN = 'run --after-promote=false';

feature(
  'adoption-of-wrong-cluster',
  'a primary or a cluster with data is not adopted, and both clusters stay as they were',
  ['replica'],
  [
    withNewPair(
      {},
      change('a', 'production=1'),
      leftAlone(RUN, EXIT_REFUSED, SWAPPED, 'the source is empty'),
      leftAlone('adopt --overwrite=<a> --yes --force', EXIT_REFUSED, SWAPPED, 'not swapped'),
      change('b', 'one=key'),
      leftAlone(RUN, EXIT_REFUSED, {}, /writes up to revision 2\b/),
    ),
  ],
);
feature(
  'adoption-after-divergence',
  'a standby that has diverged is saved, and seeded again',
  ['replica'],
  [
    change('a', 'saved=1'),
    replicatesFrom('a'),
    whileStopped(async stage => {
      const service = serviceOf(stage);
      service.disk.put(`${DATA_DIR}/standby-diverged`, 'the hashes differ\n');
      const { origin, saved } = await json(service, ADOPT);
      assert.equal(origin, 'standby');
      assert(service.disk.text(saved)?.includes(`${CHANGE_PREFIX}saved`));
    }),
    untilPrimary('a'),
  ],
);
feature(
  'power-loss-in-adoption',
  'an adoption is resumed after a power loss, and a promoted standby is left alone',
  ['replica'],
  [
    withNewPair(
      {},
      change('a', 'production=1'),
      start('s0'),
      untilRecorded('fencing', `${DATA_DIR}/adoption.json`),
      powerOff,
      kill('b'),
      start('b'),
      powerOn,
      untilPrimary('a'),
      quietly('promote'),
      whileStopped(fails(RUN, 'STANDBY_REMOVED'), leftAlone(RUN, 'STANDBY_REMOVED', {})),
    ),
  ],
  { sizes: [1, 3] },
);
