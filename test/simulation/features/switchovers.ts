import assert from 'node:assert/strict';
import { hasPromotionMark } from '../../../src/replica/member-lists/promotion-mark.ts';
import {
  type Action,
  inTurn,
  loseDirectory,
  option,
  powerOff,
  powerOn,
  recovery,
} from '../world/actions.ts';
import type { Stage } from '../world/stage.ts';
import { feature, WHOLE_LOG } from './feature.ts';
import { change } from './steps/changes.ts';
import { clientsMoveTo, clientsWrite, stopClients } from './steps/clients.ts';
import {
  clusterOf,
  forceNewCluster,
  idOf,
  memberOf,
  type Side,
  stateAt,
} from './steps/clusters.ts';
import {
  begin,
  EXIT_REFUSED,
  FAILOVER,
  fails,
  must,
  run,
  succeeds,
  suggested,
} from './steps/commands.ts';
import { until, WAIT_MS, wait } from './steps/flow.ts';
import { clientAt } from './steps/keys.ts';
import { followLogs, hasLogged } from './steps/logs.ts';
import { serviceOf, whileStopped } from './steps/machines.ts';
import { countVirtualMembers } from './steps/members.ts';
import { post } from './steps/network.ts';
import { withNewInstances, withNewPair } from './steps/pairs.ts';
import { freeze, kill, reboot, start, thaw } from './steps/power.ts';
import { untilEqual } from './steps/replication.ts';
import {
  quietly,
  SWITCHOVER_FILE,
  switchOver,
  untilPrimary,
  untilRecorded,
  untilSwitchable,
} from './steps/reversals.ts';
import { activeOf, instancesOf, untilEachStatus, untilStatus } from './steps/status.ts';

/* A replica's switchover. */

const SNAPSHOT_SENT = 'sending snapshot to standby member';

/** Freezes b, which holds a switchover in its first step, and acts once a has its virtual members. */
const whileAdopted = (...actions: Action[]): Action =>
  inTurn(
    untilSwitchable,
    begin('switchover --yes'),
    untilRecorded('adopting'),
    freeze('b'),
    until(stage => countVirtualMembers(stage, 'a') > clusterOf(stage, 'a').members.length),
    ...actions,
    thaw('b'),
  );
const abort = inTurn(begin('switchover --abort'), untilRecorded('rolling-back'));
const hasNoRecord = (stage: Stage): boolean => {
  const { count = 0, pending } = JSON.parse(serviceOf(stage).disk.text(SWITCHOVER_FILE) ?? '{}');
  return count === 0 && pending === undefined;
};
const staysFenced =
  (side: Side): Action =>
  async stage => {
    const isWritable = () => clusterOf(stage, side).leader !== undefined;
    await stage.world.sleep(5_000);
    const { outcome } = await clientAt(stage, side).put({ key: 'probe', value: '' });
    assert(outcome !== 'acknowledged' && !(await stage.world.until(isWritable, 10_000)));
  };

/* Refusals and rollbacks. */

const blockedBy =
  (reason: RegExp): Action =>
  async stage => {
    await run(serviceOf(stage), 'switchover --yes', EXIT_REFUSED, reason);
    assert(hasNoRecord(stage));
  };

feature(
  'refused-switchover',
  'a refused switchover changes nothing',
  ['replica'],
  [
    stopClients,
    untilSwitchable,
    async stage => {
      for (const [path, body] of [
        ['/v1/switchover', { from: idOf(stage, 'b') }],
        ['/v1/switchover/abort', {}],
        ['/v1/switchover/force', {}],
      ] as const)
        assert.equal((await post(stage, path, body)).code, 'SWITCHOVER_REFUSED', path);
    },
    option('switchover-listen-peer-urls', 'http://s0:2500'),
    reboot,
    blockedBy(/needs 2 virtual members/),
    option('switchover-listen-peer-urls', undefined),
    reboot,
    kill('b'),
    blockedBy(/a member of the standby is unreachable/),
    start('b'),
    untilSwitchable,
    untilPrimary('a'),
    quietly('promote'),
    blockedBy(/has been promoted/),
  ],
);
feature(
  'aborted-switchover',
  "an abort restores the primary's members, and a write succeeds meanwhile",
  ['replica'],
  [
    whileAdopted(clientsWrite(1), fails('switchover --dry-run', 'SWITCHOVER_UNDER_WAY'), abort),
    clientsWrite(100),
    untilStatus(
      ({ switchover }) =>
        switchover?.attempt?.step === 'rolled-back' &&
        switchover.attempt.error?.code === 'SWITCHOVER_FAILED',
    ),
    untilPrimary('a'),
  ],
);
feature(
  'rollback-at-forced-primary',
  'a rollback ends after the primary was rebuilt from one member',
  ['replica'],
  [
    stopClients,
    whileAdopted(powerOff),
    forceNewCluster('a'),
    change('a', 'forced=1'),
    powerOn,
    until(hasNoRecord),
    async stage => assert.equal(countVirtualMembers(stage, 'a'), 0),
  ],
  { sizes: [3, 1] },
);
feature(
  'failover-in-rollback',
  'a failover keeps the primary of an unfinished rollback fenced',
  ['replica'],
  [
    stopClients,
    whileAdopted(kill('a'), abort),
    quietly(FAILOVER),
    start('a'),
    reboot,
    untilStatus(
      ({ phase, switchover }) => phase === 'promoted' && !!switchover?.rollback_suspended,
    ),
    staysFenced('a'),
    change('b', 'promoted=1'),
    must('failback'),
    untilPrimary('b'),
    switchOver,
  ],
);
feature(
  'rollback-beside-forced-standby',
  'a rollback does not resume next to a standby that was promoted by hand',
  ['replica'],
  [
    withNewPair(
      {},
      change('a', 'shared=1'),
      powerOn,
      whileAdopted(powerOff),
      forceNewCluster('b'),
      change('b', 'forced=1'),
      powerOn,
      staysFenced('a'),
      change('b', 'promoted=1'),
    ),
  ],
);
feature(
  'failover-in-session-start',
  'a failover completes if the primary dies while a session waits for a member',
  ['replica'],
  [
    stopClients,
    powerOff,
    async stage => memberOf(stage, 'b', 2).freeze(),
    start('s0'),
    untilStatus(({ replica }) => replica, 's0', 20),
    kill('a'),
    quietly(FAILOVER),
    change('b', 'promoted=1'),
    thaw('b'),
    start('a'),
  ],
  { sizes: [1, 3] },
);

/* A primary that is restored behind the fence. */

/** The service's hosts fail in the last step, and the operator restores the primary, which has no leader. */
const restoredAtFence = (id: 'same ID' | 'new ID'): Action =>
  inTurn(
    stopClients,
    untilSwitchable,
    begin('switchover --yes'),
    untilRecorded('promoting'),
    kill('instances'),
    wait(5),
    async ({ world, judge }) => {
      const { primary, standby } = world;
      assert(!(primary.leader ?? standby.leader), 'a cluster has a leader');
      const newClusterId = id === 'new ID' ? world.newClusterId() : undefined;
      const options = { bumpRevision: 1_000, newClusterId };
      judge.destroy(primary, () => primary.restore(world.stateOf(primary), options));
    },
  );

for (const id of ['same ID', 'new ID'] as const)
  feature(
    `restored-at-fence-${id === 'new ID' ? 'new' : 'same'}-id`,
    `a switchover does not promote its standby next to a restored primary (${id})`,
    ['replica', 'replica-ha'],
    [restoredAtFence(id), wait(3), start('instances'), staysFenced('b'), until(hasNoRecord)],
    { hasGateways: true },
  );
feature(
  'partly-restored-at-fence',
  "a switchover stops if another cluster has some of its primary's addresses",
  ['replica'],
  [
    restoredAtFence('new ID'),
    async stage => {
      for (const member of clusterOf(stage, 'a').members.slice(1)) member.crash();
    },
    powerOn,
    staysFenced('b'),
    until(stage => serviceOf(stage).lastExit !== undefined),
    async stage => {
      const { lastExit } = serviceOf(stage);
      assert.match(lastExit?.stderr ?? '', /another cluster responds in place of .* a1/);
      await whileStopped(must(suggested(lastExit?.stderr, 'reset')))(stage);
    },
    start('a'),
    staysFenced('b'),
  ],
  { sizes: [3, 1] },
);

feature(
  'forced-switchover-names-primary',
  'a switchover that is resumed and forced names the right cluster as the primary',
  ['replica'],
  [
    untilSwitchable,
    stopClients,
    begin('switchover --yes'),
    untilRecorded('claiming'),
    kill('a'),
    kill('instances'),
    wait(1),
    start('instances'),
    untilStatus(({ verdict }) => verdict?.state === 'bad' && verdict.text.includes('is stuck')),
    succeeds(
      'switchover --force --yes',
      'cluster b1 is the primary, and cluster a1 is its standby',
    ),
    clientsMoveTo('b'),
    start('a'),
  ],
);

/* A primary that is forced behind the fence, while the data directory is lost. */

/** Interrupts the second switchover, so that the half-promoted cluster is the configured source. */
const forcedOnTheWayBack = (hasGotFarEnough: (stage: Stage) => boolean): Action =>
  inTurn(
    untilSwitchable,
    switchOver,
    untilSwitchable,
    begin('switchover --yes'),
    untilRecorded('promoting'),
    async stage => assert(await stage.world.until(() => hasGotFarEnough(stage), WAIT_MS, 1)),
    kill('instances'),
    wait(5),
    forceNewCluster('b'),
    wait(5),
    async ({ judge }) => judge.rolesAreSettled(),
    loseDirectory,
    start('instances'),
  );
const isMarked = (stage: Stage): boolean =>
  hasPromotionMark([...stateAt(stage, 'a').membership.members.values()]);
const isRemoving = (stage: Stage): boolean => countVirtualMembers(stage, 'a') === 1;

feature(
  'forced-beside-marked-standby',
  'the advice leads on from a forced primary that has the record of its own promotion',
  ['replica'],
  [forcedOnTheWayBack(isMarked), recovery],
);
feature(
  'forced-beside-half-released-standby',
  'the advice leads on from a forced primary whose standby has lost some virtual members',
  ['replica'],
  [forcedOnTheWayBack(isRemoving), recovery],
);
feature(
  'forced-primary-is-kept',
  'the operator can keep the forced primary, and overwrite the half-promoted standby',
  ['replica'],
  [
    forcedOnTheWayBack(isMarked),
    untilStatus(({ phase }) => phase === 'promoted'),
    async stage => {
      const { output } = await run(serviceOf(stage), 'failback --yes', EXIT_REFUSED);
      const finish = succeeds(suggested(output, 'promote --accept-loss'));
      const confirm = succeeds([suggested(output, 'promote --confirm-primary'), '--yes']);
      await whileStopped(finish, confirm)(stage);
    },
    untilStatus(({ phase }) => phase === 'promoted'),
    must('failback'),
    untilPrimary('b'),
  ],
);

/* Several instances. */

/** Makes this side the primary, and then kills the active instance. */
const switchAndTakeOver =
  (side: Side): Action =>
  async stage => {
    const [active, passive] = await instancesOf(stage);
    await untilSwitchable(stage);
    await must('switchover', side === 'b' ? passive : active)(stage);
    await untilEachStatus(({ switchover }) => switchover?.reversed === (side === 'b'))(stage);
    await untilSwitchable(stage);
    assert.equal((await activeOf(stage)).name, active.name);
    active.crash();
    await untilPrimary(side)(stage);
    await run(
      passive,
      'switchover --dry-run',
      EXIT_REFUSED,
      `${active.name}:9380 does not respond`,
    );
    active.start();
  };

feature(
  'takeover-after-switchover',
  'all instances follow a switchover, and take over in either direction without a snapshot',
  ['replica-ha'],
  [
    withNewInstances(async stage => {
      const lines = followLogs(stage);
      await inTurn(switchAndTakeOver('b'), untilSwitchable, switchAndTakeOver('a'))(stage);
      assert(!hasLogged(lines, SNAPSHOT_SENT));
      await untilEqual(stage);
      stage.judge.verify();
    }),
  ],
  WHOLE_LOG,
);
