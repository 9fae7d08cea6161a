import assert from 'node:assert/strict';
import {
  inTurn,
  loseDirectory,
  powerOff,
  powerOn,
  recovery,
  restoreWithNewId,
  withoutDirectory,
} from '../world/actions.ts';
import { feature } from './feature.ts';
import { CHANGE_PREFIX, replicatesFrom } from './steps/changes.ts';
import { stopClients } from './steps/clients.ts';
import { backUpPrimary, clusterOf, forceNewCluster, restore, stateAt } from './steps/clusters.ts';
import {
  begin,
  exitsWith,
  expectEnding,
  must,
  STANDBY_ONLY,
  spawn,
  succeeds,
} from './steps/commands.ts';
import { given, WAIT_MS, wait } from './steps/flow.ts';
import { addMachine, machineOf, serviceOf } from './steps/machines.ts';
import { learnersAt } from './steps/members.ts';
import { SWAPPED, withNewInstances, withNewPair } from './steps/pairs.ts';
import { kill, start } from './steps/power.ts';
import {
  failOverFrom,
  SWITCHOVER_FILE,
  switchOver,
  untilFailbackIsDue,
  untilPrimary,
  untilRecorded,
  untilSwitchable,
} from './steps/reversals.ts';
import { DIVERGED, untilEachStatus, untilStatus } from './steps/status.ts';

/* Finding the direction of a pair. */

feature(
  'reversal-found',
  'a new data directory finds the reversed direction, and can switch back',
  ['replica'],
  [switchOver, withoutDirectory(), replicatesFrom('b'), switchOver, replicatesFrom('a')],
);
feature(
  'stale-switchover-record',
  'a stale record does not reverse a recovered direction',
  ['replica-ha'],
  [
    withNewInstances(
      switchOver,
      untilEachStatus(({ switchover }) => switchover?.count === 1),
      kill('instances'),
      async stage => {
        const [first, other] = [serviceOf(stage), machineOf(stage, 's1')];
        const { format, last } = JSON.parse(other.disk.text(SWITCHOVER_FILE) ?? '');
        const back = { ...last, source: last.standby, standby: last.source };
        other.disk.put(SWITCHOVER_FILE, JSON.stringify({ format, count: 2, last: back }));
        first.replaceDisk();
        first.start();
        await untilPrimary('b')(stage);
        const { learners } = stateAt(stage, 'b').membership;

        other.start();
        await untilEachStatus(({ switchover }) => switchover?.count === 3)(stage);
        await inTurn(replicatesFrom('b'), kill('instances'))(stage);
        assert.deepEqual(learnersAt(stage, 'b'), learners);

        first.disk.remove(SWITCHOVER_FILE);
        first.start();
        await replicatesFrom('b')(stage);
        assert.deepEqual(learnersAt(stage, 'b'), learners);
      },
    ),
  ],
);
feature(
  'swapped-endpoints',
  'endpoints that are swapped by mistake reverse nothing',
  ['replica'],
  [
    powerOff,
    async stage => {
      const mistaken = addMachine(stage, SWAPPED);
      const { membership } = stateAt(stage, 'a');
      mistaken.start();
      await untilStatus(({ verdict }) => verdict?.code === 'SOURCE_UNREACHABLE', mistaken)(stage);
      await stage.world.sleep(30_000);
      mistaken.crash();
      assert.equal(mistaken.disk.text(SWITCHOVER_FILE), undefined);
      assert.deepEqual(stateAt(stage, 'a').membership, membership);
    },
    powerOn,
  ],
);
feature(
  'reversal-unknown-to-clients',
  'a refusal in a recovered direction says how to keep the restored old primary instead',
  ['replica'],
  [
    stopClients,
    untilSwitchable,
    given(backUpPrimary, backup => [
      async ({ judge }) => judge.rolesMayChange(),
      succeeds('switchover --yes'),
      withoutDirectory(restore(backup)),
    ]),
    async stage => assert.doesNotMatch(await exitsWith('ADOPTION_REFUSED')(stage), /not swapped/),
  ],
);
feature(
  'switchover-missed-in-failback',
  'a data directory that has missed a switchover is told to reset, not to swap the endpoints',
  ['replica'],
  [
    switchOver,
    failOverFrom('b'),
    untilFailbackIsDue,
    begin('failback --yes'),
    untilRecorded('seeding'),
    given(
      stage => serviceOf(stage).disk.copy(),
      outdated => [
        untilPrimary('a'),
        switchOver,
        untilPrimary('b'),
        stage =>
          serviceOf(stage).whileStopped(async () => {
            const { world, judge } = stage;
            judge.destroy(world.standby, () => world.standby.restore(stateAt(stage, 'a'), {}));
            judge.destroy(undefined, () => serviceOf(stage).replaceDisk(outdated));
          }),
      ],
    ),
    async stage => {
      const refusal = await exitsWith('ADOPTION_REFUSED')(stage);
      assert.match(refusal, /has a learner.*`etcd-syncer reset/);
      assert.doesNotMatch(refusal, /not swapped/);
    },
  ],
);
feature(
  'promotion-from-former-id',
  "a standby that is promoted with the data of its primary's former ID gets a standby again",
  ['replica'],
  [
    switchOver,
    replicatesFrom('b'),
    given(
      stage => clusterOf(stage, 'a').image(),
      image => [
        restoreWithNewId,
        must('adopt --overwrite=<a> --force'),
        replicatesFrom('b'),
        async ({ world: { standby }, judge }) =>
          judge.destroy(standby, () => standby.rollBack(image)),
      ],
    ),
    exitsWith(DIVERGED),
    must(STANDBY_ONLY),
    async stage => assert.match(await exitsWith('HISTORY_SUPERSEDED')(stage), /been promoted/),
  ],
);

feature(
  'opposite-pairs',
  'at least one of two opposite pairs that start together is refused',
  ['mirror'],
  [
    withNewPair({ prefix: [CHANGE_PREFIX] }, async stage => {
      const both = [addMachine(stage), addMachine(stage, { ...SWAPPED, prefix: ['/other/'] })];
      expectEnding(await Promise.race(both.map(each => spawn(each, 'run').ended)), 'PAIR_REVERSED');
      for (const each of both) each.crash();
    }),
  ],
);

feature(
  'forced-beside-leading-standby',
  'a new data directory leads on if its source is half promoted, and the other cluster was forced',
  ['replica'],
  [
    switchOver,
    untilSwitchable,
    begin('switchover --yes'),
    untilRecorded('promoting'),
    async stage =>
      assert(await stage.world.until(() => clusterOf(stage, 'a').leader !== undefined, WAIT_MS, 1)),
    kill('instances'),
    wait(5),
    forceNewCluster('b'),
    async ({ judge }) => judge.rolesAreSettled(),
    loseDirectory,
    start('instances'),
    async stage => assert.match(await exitsWith('ADOPTION_REFUSED')(stage), /promotion has begun/),
    recovery,
  ],
  { sizes: [3, 3] },
);
