import assert from 'node:assert/strict';
import { type Action, inTurn, loseDirectory, powerOff, powerOn } from '../world/actions.ts';
import { DATA_DIR } from '../world/setup.ts';
import { feature } from './feature.ts';
import { change, replicatesFrom } from './steps/changes.ts';
import { quiet, stopClients } from './steps/clients.ts';
import { clusterOf, revisionAt } from './steps/clusters.ts';
import { must, STANDBY_ONLY } from './steps/commands.ts';
import { until, wait } from './steps/flow.ts';
import { clientAt } from './steps/keys.ts';
import { addMachine, serviceOf } from './steps/machines.ts';
import { learnersAt } from './steps/members.ts';
import { callApi } from './steps/network.ts';
import { withNewInstances } from './steps/pairs.ts';
import { changesIn, failOverFrom } from './steps/reversals.ts';
import { isGood, untilEachStatus, untilStatus } from './steps/status.ts';

/* Watching a mirror's old primary. */

const untilOldPrimary = (state: string): Action =>
  untilEachStatus(({ old_source }) => old_source?.state === state);
const eachHasSaved =
  (...changes: string[]): Action =>
  async stage => {
    const revision = revisionAt(stage, 'a');
    await untilEachStatus(({ old_source }) => old_source?.saved?.revision === revision)(stage);
    for (const service of stage.world.services)
      assert.deepEqual(changesIn(service, `${DATA_DIR}/old-source`), changes);
  };

feature(
  'old-primary-watched-by-each',
  'each instance watches the old primary, until another pair reverses the direction',
  ['mirror-ha'],
  [
    withNewInstances(
      failOverFrom('a'),
      until(stage => learnersAt(stage, 'a').length === 0),
      untilOldPrimary('writable'),
      change('a', 'late=1'),
      eachHasSaved('late=1'),
      untilEachStatus(({ verdict }) => verdict?.code === 'OLD_SOURCE_WRITABLE'),
      async stage => {
        for (const service of stage.world.services)
          assert.equal((await callApi(service, '/readyz?promoted=ok')).statusCode, 200);
        const { options } = serviceOf(stage);
        const reverse = addMachine(stage, {
          ...{ source: 'watch', 'on-nonempty': 'prune' },
          ...{ ha: undefined, join: undefined, 'listen-peer-urls': undefined },
          'source-endpoints': options['dest-endpoints'],
          'dest-endpoints': options['source-endpoints'],
        });
        reverse.start();
        await untilOldPrimary('standby')(stage);
        await untilEachStatus(isGood)(stage);
        reverse.crash();
        for (const service of stage.world.services)
          assert.deepEqual(changesIn(service, `${DATA_DIR}/old-source`), ['late=1']);
      },
    ),
  ],
);
for (const [name, lose] of [
  ['its', inTurn()],
  ['a new', loseDirectory],
] as const)
  feature(
    `old-primary-watched-with-${name.replace('a ', '')}-directory`,
    `after --standby-only, a mirror with ${name} data directory saves the lost writes, and sees a fence`,
    ['mirror'],
    [
      quiet,
      replicatesFrom('a'),
      wait(2),
      powerOff,
      change('a', 'lost=1'),
      stage => must(STANDBY_ONLY, addMachine(stage))(stage),
      stopClients,
      lose,
      powerOn,
      eachHasSaved('lost=1'),
      untilStatus(({ verdict }) => verdict?.state === 'warning'),
      async stage => {
        const a = clusterOf(stage, 'a');
        const image = a.image();
        // A second voter that never starts takes the quorum away.
        await clientAt(stage, 'a').addMember('http://s0:2999');
        await untilStatus(
          ({ old_source, verdict }) => old_source?.state === 'fenced' && !verdict?.code,
        )(stage);
        a.rollBack(image);
      },
    ],
  );
