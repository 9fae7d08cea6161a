import assert from 'node:assert/strict';
import { type Action, inTurn, option, rebuild } from '../world/actions.ts';
import { APP_PREFIX } from '../world/setup.ts';
import { hasWriteFence, liftByHand } from '../world/write-fence.ts';
import { ALL, feature, HA_MODES, MODES } from './feature.ts';
import { change, hasChanged, replicatesFrom } from './steps/changes.ts';
import { clientsMoveTo, quiet } from './steps/clients.ts';
import { clusterOf, memberOf, type Side, stateAt, untilServing } from './steps/clusters.ts';
import {
  END_REHEARSAL,
  FAILOVER,
  fails,
  REHEARSE,
  STANDBY_ONLY,
  succeeds,
  suggested,
  UNDO,
} from './steps/commands.ts';
import { given, until, WAIT_MS, wait } from './steps/flow.ts';
import { clientAt, put } from './steps/keys.ts';
import { putLeased } from './steps/leases.ts';
import { logging } from './steps/logs.ts';
import { addMachine, restart, whileStopped, whileStoppedAt } from './steps/machines.ts';
import { kill, start } from './steps/power.ts';
import { promotes } from './steps/promotions.ts';
import { failBackSaving, quietly, switchOver } from './steps/reversals.ts';
import { instancesOf, untilGood, untilStatus } from './steps/status.ts';

/* Stopping the writes of an old primary that has returned. */

const STOP = 'fence --stop-writes';
const PARTITION_SECONDS = 30;

const untilStopped = (side: Side = 'a'): Action =>
  inTurn(
    until(stage => hasWriteFence(stage.world, clusterOf(stage, side))),
    untilStatus(({ old_source }) => old_source?.write_fence?.state === 'raised'),
    async stage => {
      const { outcome } = await clientAt(stage, side).put({ key: 'astray', value: '1' });
      assert.notEqual(outcome, 'acknowledged');
    },
  );
const hasNoAlarm =
  (side: Side): Action =>
  async stage =>
    assert.deepEqual(stateAt(stage, side).alarms, []);
const staysWritable = inTurn(wait(30), hasNoAlarm('a'));
const isWithheld = (reason: RegExp): Action =>
  inTurn(
    staysWritable,
    untilStatus(
      ({ old_source: old }) =>
        old?.write_fence?.state === 'withheld' && reason.test(old.write_fence.reason),
    ),
  );
const disarm: Action = stage => liftByHand(stage.world, clusterOf(stage, 'a'));

const outage = (side: Side, ...meanwhile: Action[]): Action =>
  inTurn(kill(side), wait(3), ...meanwhile, start(side), untilServing(side));
const failOverInOutage = outage('a', quietly(FAILOVER));
const stopped = inTurn(quiet, failOverInOutage, change('b', 'new=1'), untilStopped());

const rollingRestart: Action = async stage => {
  for (const member of clusterOf(stage, 'a').members)
    await inTurn(kill(member), wait(1), start(member), wait(12))(stage);
};
const cutOff: Action = async stage => {
  const { members } = clusterOf(stage, 'a');
  const others = [...clusterOf(stage, 'b').members, ...stage.world.services];
  stage.world.network.partition(members, others, 1_000 * PARTITION_SECONDS);
};
const THREE_MEMBERS = { sizes: [3, 1] } as const;

feature(
  'write-fence',
  'an old primary is stopped once clients use the new one, until the failback, which saves its writes',
  [...ALL, ...HA_MODES],
  [
    quiet,
    change('a', 'same=1'),
    replicatesFrom('a'),
    failOverInOutage,
    change('a', 'late=1'),
    // etcd-syncer rewrites keys like this itself.
    change('b', 'same=1'),
    isWithheld(/no client is known/),
    change('b', 'new=1'),
    untilStopped(),
    succeeds('status', /alarm disarm --endpoints=http:\/\/a\d|--endpoints=http:\/\/a\d\S+\s+alarm/),
    outage('a'),
    untilStopped(),
    failBackSaving(['late=1']),
    replicatesFrom('b'),
    hasNoAlarm('a'),
    hasNoAlarm('b'),
  ],
);
feature(
  'write-fence-during-promotion',
  "a passive instance does not take the promotion's own puts for a client's",
  ['mirror-ha'],
  [
    option('ha-lease-ttl', '10s'),
    whileStopped(),
    quiet,
    putLeased('a', `${APP_PREFIX}leased/key`, 15),
    replicatesFrom('a'),
    kill('a'),
    wait(3),
    async stage => {
      const [active] = await instancesOf(stage);
      const pauseAfterCompaction = async (): Promise<void> => {
        await stage.world.until(() => stateAt(stage, 'b').store.compacted > 0, WAIT_MS, 1);
        active.running?.freeze();
        // An uptime is rounded up, so an immediate start would look as if the member had never stopped.
        await inTurn(wait(2), start('a'), wait(4))(stage);
        active.running?.thaw();
      };
      await Promise.all([promotes(FAILOVER, {}, active)(stage), pauseAfterCompaction()]);
    },
    isWithheld(/no client is known/),
  ],
);
feature('write-fence-in-reverse', 'the same after the next failover', MODES, [
  stopped,
  failBackSaving([]),
  replicatesFrom('b'),
  outage('b', quietly(FAILOVER)),
  change('a', 'newer=1'),
  untilStopped('b'),
  hasNoAlarm('a'),
]);
feature('write-fence-undone', 'an undo lets the old primary accept writes again', ALL, [
  stopped,
  succeeds([UNDO, '--cluster-id=<b>'], 'Saved 1 change'),
  clientsMoveTo('a'),
  replicatesFrom('a'),
  staysWritable,
  hasNoAlarm('b'),
]);
feature('write-fence-confirmed', 'so does a return to it without the new primary', ALL, [
  stopped,
  kill('b'),
  given(
    untilStatus(({ verdict }) => verdict?.state === 'bad'),
    ({ verdict }) => [
      async () =>
        assert.match(verdict?.text ?? '', /new primary is not responding.*refuses writes/),
      succeeds(suggested(verdict?.action, 'promote --confirm-primary')),
    ],
  ),
  clientsMoveTo('a'),
  start('b'),
  staysWritable,
]);
feature('write-fence-logged', 'the log has the command that lifts it, in either direction', MODES, [
  logging(1, '`etcdctl --endpoints=http://a1:2379 alarm disarm`', stopped),
  failBackSaving([]),
  replicatesFrom('b'),
  outage('b', quietly(FAILOVER)),
  logging(
    1,
    '`etcdctl --endpoints=http://b1:2379 alarm disarm`',
    change('a', 'newer=1'),
    untilStopped('b'),
  ),
]);
feature(
  'write-fence-after-reset',
  'the verdict names the fence of a cluster that is the primary again',
  ALL,
  [
    stopped,
    whileStopped(clientsMoveTo('a'), rebuild('standby', 'new ID'), succeeds('reset --yes')),
    given(
      untilStatus(({ verdict }) => /write fence/.test(verdict?.text ?? '')),
      ({ verdict }) => [
        async () => {
          assert.match(
            verdict?.action ?? '',
            /`etcdctl --endpoints=http:\/\/a1:2379 alarm disarm`/,
          );
          assert.doesNotMatch(verdict?.action ?? '', /quota/);
        },
      ],
    ),
    disarm,
    untilGood,
  ],
);
feature(
  'write-fence-lifted-by-hand',
  'no instance puts back a fence that the operator has lifted, but the command does',
  HA_MODES,
  [
    quiet,
    outage('a', quietly(FAILOVER), wait(5)),
    whileStoppedAt('s1', change('b', 'new=1'), untilStopped(), disarm),
    restart('s0'),
    change('b', 'new=2'),
    isWithheld(/only once/),
    succeeds(STOP, 'cluster <a>'),
    untilStopped(),
  ],
);
feature('write-fence-after-restart', 'a restarted service still knows of the outage', MODES, [
  quiet,
  kill('a'),
  quietly(FAILOVER),
  wait(5),
  whileStopped(start('a'), change('b', 'new=1'), wait(10)),
  untilStopped(),
]);
feature('write-fence-after-kit', 'so does one that was lost with the primary', ALL, [
  quiet,
  kill('instances'),
  outage(
    'a',
    given(addMachine, kit => [promotes(STANDBY_ONLY, {}, kit)]),
  ),
  wait(5),
  start('instances'),
  wait(20),
  change('b', 'new=1'),
  untilStopped(),
]);
feature(
  'write-fence-needs-new-primary',
  'nothing is stopped while the new primary is down',
  MODES,
  [
    quiet,
    outage('a', quietly(FAILOVER), change('b', 'new=1'), wait(5), kill('b')),
    staysWritable,
    start('b'),
    untilStopped(),
  ],
);
feature(
  'write-fence-after-partition',
  'a mistaken promotion stops no primary that has kept running, and `status` prints the command',
  ALL,
  [
    quiet,
    cutOff,
    wait(3),
    quietly(FAILOVER),
    change('b', 'new=1'),
    // One member is enough to show that the cluster may have been in use.
    given(
      stage => [memberOf(stage, 'a', 0), memberOf(stage, 'a', 1)],
      members => members.flatMap(member => [kill(member), start(member), wait(3)]),
    ),
    wait(PARTITION_SECONDS),
    isWithheld(/kept running/),
    rollingRestart,
    isWithheld(/kept running/),
    change('a', 'live=1'),
    given(
      untilStatus(({ verdict }) => verdict?.state === 'bad'),
      ({ verdict }) => [succeeds(suggested(verdict?.action, STOP))],
    ),
    untilStopped(),
    hasChanged('a', { live: '1' }),
  ],
  THREE_MEMBERS,
);
feature(
  'write-fence-with-absent-member',
  'a member that does not respond may have kept running',
  MODES,
  [
    quiet,
    kill('a'),
    wait(3),
    quietly(FAILOVER),
    given(
      stage => clusterOf(stage, 'a').members.slice(1),
      members => members.map(start),
    ),
    change('b', 'new=1'),
    isWithheld(/not all/),
    start('a'),
    untilStopped(),
  ],
  THREE_MEMBERS,
);
feature('write-fence-in-rehearsal', 'a rehearsal stops no primary', ALL, [
  quiet,
  succeeds(REHEARSE),
  change('b', 'test=1'),
  outage('a'),
  staysWritable,
  fails(STOP, 'PROMOTE_FENCE_FAILED', 'has not been promoted'),
  succeeds(END_REHEARSAL),
  replicatesFrom('a'),
]);
feature(
  'write-fence-after-planned-promotion',
  'a planned move stops no old primary that stays in service',
  ['mirror', 'watch'],
  [
    quiet,
    quietly('promote'),
    change('b', 'new=1'),
    wait(5),
    rollingRestart,
    isWithheld(/kept running/),
  ],
  THREE_MEMBERS,
);
feature(
  'write-fence-after-switchover',
  'a switchover leaves no alarm',
  ['replica'],
  [
    quiet,
    switchOver,
    change('b', 'new=1'),
    kill('a'),
    start('a'),
    wait(30),
    fails(STOP, 'PROMOTE_FENCE_FAILED'),
    hasNoAlarm('a'),
    hasNoAlarm('b'),
  ],
);
feature(
  'write-fence-of-prefix',
  "a pair that covers only a prefix never stops other tenants' writes",
  ['mirror'],
  [
    quiet,
    failOverInOutage,
    put('b', `${APP_PREFIX}new`),
    staysWritable,
    fails(STOP, 'PROMOTE_FENCE_FAILED', 'whole'),
  ],
  { hasPrefix: true },
);
