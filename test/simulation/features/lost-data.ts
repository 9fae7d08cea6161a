import assert from 'node:assert/strict';
import { required } from '../../../src/base/util/required.ts';
import { type ModelCluster, RELEASES } from '../etcd/cluster.ts';
import {
  type Action,
  command,
  inTurn,
  loseDirectory,
  outrunLog,
  powerOff,
  powerOn,
  rebuild,
  rehearsal,
  restorePrimary,
  reversal,
  writing,
} from '../world/actions.ts';
import type { Stage } from '../world/stage.ts';
import { ALL, feature, MODES, WHOLE_LOG } from './feature.ts';
import { clientsMoveTo, quiet, stopClients } from './steps/clients.ts';
import {
  backUpPrimary,
  clusterOf,
  forceNewCluster,
  idOf,
  otherThan,
  restore,
  type Side,
  untilServing,
} from './steps/clusters.ts';
import {
  begin,
  changes,
  END_REHEARSAL,
  EXIT_REFUSED,
  exitsWith,
  FAILOVER,
  fails,
  json,
  must,
  run,
  succeeds,
  suggested,
  UNDO,
} from './steps/commands.ts';
import { refuseOnce } from './steps/files.ts';
import { given, keeping, times, WAIT_MS, wait } from './steps/flow.ts';
import {
  CHECKPOINT_PREFIX,
  compact,
  dataAt,
  has,
  put,
  putAll,
  remove,
  removePrefix,
  untilHas,
} from './steps/keys.ts';
import { putLeased } from './steps/leases.ts';
import { onLog } from './steps/logs.ts';
import {
  machineOf,
  processOf,
  restart,
  serviceOf,
  whileStopped,
  whileStoppedAt,
} from './steps/machines.ts';
import { removeLearner } from './steps/members.ts';
import { freeze, kill, start, startAll, thaw } from './steps/power.ts';
import { failOver, startPromotion, succeeded } from './steps/promotions.ts';
import { catchesUp, untilEqual } from './steps/replication.ts';
import {
  DIVERGED,
  isWarm,
  untilError,
  untilPromoted,
  untilReceived,
  untilReplicating,
  untilStatus,
  untilWarm,
} from './steps/status.ts';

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

feature(
  'learner-lost-in-failover',
  'the service finishes a failover before it stops for the learner that a restore has lost',
  MODES,
  [
    writing,
    quiet,
    restorePrimary,
    wait(10),
    async stage => {
      const promotion = startPromotion(stage, FAILOVER);
      await inTurn(wait(2), freeze('b'), wait(20), thaw('b'))(stage);
      await succeeded(promotion);
      assert.equal(serviceOf(stage).lastExit, undefined);
    },
  ],
);

/** Checks for lost writes itself: only the data directory has them, and `Judge` does not read it. */
async function endRehearsalAfter(stage: Stage, accident: Action): Promise<void> {
  const { world, clients } = stage;
  await inTurn(writing, rehearsal, writing, stopClients, wait(20))(stage);
  const received = [...dataAt(stage, 'primary')].filter(([key]) => !key.includes('/leased/'));
  await inTurn(accident, wait(20), command('rehearse', '--end'))(stage);
  const findLost = () =>
    received.find(([key, value]) => dataAt(stage, 'standby').get(key) !== value);
  if (!(await world.until(() => findLost() === undefined, WAIT_MS)))
    throw new Error(`the standby lacks ${findLost()}`);
  clients.isFenced = false;
}

feature(
  'rehearsal-ends-without-learner',
  'the standby gets all that was received if the learner is lost while a rehearsal ends',
  ['mirror'],
  [
    quiet,
    rehearsal,
    put('primary', 'doc/x', 'received'),
    untilReceived,
    async stage =>
      onLog(processOf(stage), ({ text }) => {
        if (text === 'claimed the checkpoint') void removeLearner(stage);
      }),
    begin(END_REHEARSAL),
    exitsWith('SEAT_REMOVED'),
    // The next start cannot be relied on: it may find neither the history nor a sign of the rehearsal.
    has('standby', 'doc/', { x: 'received' }),
  ],
);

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

/* A primary that goes back to older data, and then passes its standby. */

const OLDER = { changed: 'old', deleted: 'old', kept: 'old' };
const NEWER = { added: 'new', changed: 'new', kept: 'old' };

/** Takes a backup, and returns what brings the cluster back to it. */
type Loss = (cluster: ModelCluster) => () => void;

const restored =
  (bumpRevision?: number): Loss =>
  cluster => {
    const backup = cluster.backup();
    return () => cluster.restore(backup, { bumpRevision });
  };
const rolledBack: Loss = cluster => {
  const image = cluster.image();
  return () => cluster.rollBack(image);
};
const forced: Loss = cluster => {
  const rollBack = rolledBack(cluster);
  return () => {
    rollBack();
    cluster.forceNewCluster(required(cluster.members[0], 'a member'));
  };
};

/** Leaves the primary with the older keys, and the standby with the newer ones. */
const losesWrites =
  (primary: Side, loss: Loss, stopService: Action): Action =>
  async stage => {
    const standby = otherThan(primary);
    await quiet(stage);
    await putAll(primary, 'doc/', OLDER)(stage);
    await untilHas(standby, 'doc/', OLDER)(stage);
    const goBack = loss(clusterOf(stage, primary));
    await inTurn(
      put(primary, 'doc/changed', 'new'),
      remove(primary, 'doc/deleted'),
      put(primary, 'doc/added', 'new'),
      untilHas(standby, 'doc/', NEWER),
      stopService,
    )(stage);
    stage.judge.destroy(clusterOf(stage, primary), goBack);
    await inTurn(untilServing(primary), times(30, put(primary, 'later')), compact(primary))(stage);
  };
const loseServiceDisk = inTurn(powerOff, loseDirectory);

/** Expects that the service stops and keeps the standby's data, and runs one of the two ways out. */
const choose =
  (standby: Side, way: string, flags = '', ...beforeStart: Action[]): Action =>
  async stage => {
    await exitsWith(/SOURCE_HISTORY_DIVERGED|STANDBY_AHEAD/)(stage);
    await whileStopped(
      untilHas(standby, 'doc/', NEWER),
      async () => {
        const follow = stage.world.setup.mode === 'replica' ? 'adopt --overwrite=' : 'resync';
        const { output: advice } = await run(serviceOf(stage), 'status', EXIT_REFUSED);
        for (const start of [follow, FAILOVER]) suggested(advice, start);
        await run(serviceOf(stage), `${suggested(advice, way)} ${flags}`.trim());
      },
      ...beforeStart,
    )(stage);
  };
const noLongerOffers =
  (way: string): Action =>
  async stage => {
    const { output: advice } = await run(serviceOf(stage), 'status', EXIT_REFUSED);
    assert(!advice.includes(`etcd-syncer ${way}`), advice);
  };

/** Applies the save as the status says, and expects the lost writes at both clusters. */
const putBack: Action = async stage => {
  await untilStatus(({ phase, saves }) => phase === 'replicating' && saves)(stage);
  await inTurn(untilHas('a', 'doc/', OLDER), untilHas('b', 'doc/', OLDER))(stage);
  const { output: status } = await run(serviceOf(stage), 'status --verbose');
  const line = suggested(status.replaceAll(/\s*\\?\n\s*/g, ' '), 'undo --saved=');
  stage.judge.forgetPrimary();
  await inTurn(
    // The primary has compacted since it went back, so a client may have deleted the missing key.
    fails(`${line} --apply`, 'HISTORY_NOT_RESTORED'),
    untilHas('a', 'doc/', { changed: 'new', kept: 'old' }),
    succeeds(`${line} --apply --overwrite-changed --key=doc/added`),
    untilHas('a', 'doc/', NEWER),
    untilHas('b', 'doc/', NEWER),
  )(stage);
};

feature(
  'rolled-back-followed',
  'the standby follows a primary that was rolled back, and the lost writes are put back',
  ['watch'],
  [
    losesWrites('a', rolledBack, powerOff),
    start('s0'),
    choose('b', 'resync', '', noLongerOffers(FAILOVER)),
    putBack,
  ],
);
feature(
  'forced-failed-over',
  'a failover keeps the writes that a forced primary has lost',
  ['mirror'],
  [
    losesWrites('a', forced, whileStopped(powerOff)),
    start('s0'),
    choose('b', FAILOVER, '', noLongerOffers('resync')),
    put('b', 'writable'),
    untilHas('b', 'doc/', NEWER),
    clientsMoveTo('b'),
  ],
);
feature(
  'reversed-restored-followed',
  'a new directory stops at a restored primary of a reversed pair, and the lost writes are put back',
  ['replica'],
  [
    must('switchover'),
    // The standby gets its learner's ID within a second.
    wait(5),
    losesWrites('b', restored(1_000), loseServiceDisk),
    start('s0'),
    choose('a', 'adopt', '--yes'),
    putBack,
  ],
);
feature(
  'reversed-restored-failed-over',
  'a new directory stops at a restored primary of a reversed pair, and a failover keeps the lost writes',
  ['mirror'],
  [
    reversal,
    losesWrites('b', restored(1_000), loseServiceDisk),
    start('s0'),
    exitsWith(/SOURCE_HISTORY_DIVERGED|STANDBY_AHEAD/),
    kill('b'),
    choose('a', FAILOVER, '--yes'),
    clientsMoveTo('a'),
    put('a', 'writable'),
    untilPromoted,
    start('b'),
    wait(3),
    must('failback'),
    untilHas('a', 'doc/', NEWER),
    untilHas('b', 'doc/', NEWER),
  ],
);

feature(
  'instances-follow-restored',
  "a replica's instances follow a restored primary after `adopt` at one of them",
  ['replica-ha'],
  [
    losesWrites('a', restored(), kill('instances')),
    start('s0'),
    exitsWith(DIVERGED),
    kill('s0'),
    start('s1'),
    exitsWith(DIVERGED, 's1'),
    kill('s1'),
    start('s0'),
    choose('b', 'adopt', '--yes'),
    untilReplicating,
    start('s1'),
    exitsWith('HISTORY_SUPERSEDED', 's1'),
    whileStoppedAt('s1', async stage => {
      const { output: advice } = await run(machineOf(stage, 's1'), 'status', EXIT_REFUSED);
      assert.doesNotMatch(advice, /etcd-syncer (resync|adopt --overwrite=)/);
      await run(machineOf(stage, 's1'), `${suggested(advice, 'reset')} --yes`);
    }),
    untilStatus(isWarm, 's1'),
  ],
);

const hasOrdinarySave: Action = async stage => {
  const { saves = [], last_errors } = await untilStatus(
    ({ phase, saves }) => phase === 'replicating' && saves,
  )(stage);
  assert.deepEqual(
    saves.map(({ kind }) => kind),
    ['catch-up'],
  );
  assert(
    last_errors.every(({ code }) => code !== 'STANDBY_OVERWRITTEN'),
    'a warning',
  );
};

/* Releases whose --force-new-cluster keeps the learner. */

/** Both clusters run such a release, and the learner is in the members' last snapshots. */
const keepsLearner = inTurn(
  quiet,
  whileStopped(async ({ world }) => {
    for (const cluster of world.clusters) cluster.release = RELEASES.keepsLearner;
  }),
  untilReplicating,
  times(20, put('a', 'later')),
  untilEqual,
  wait(2),
);
const forcedWithLearner: Loss = cluster => {
  const force = forced(cluster);
  return () => {
    force();
    const { membership } = required(cluster.members[0], 'a member').storage.snapshot.state;
    assert.equal(membership.learners.length, 1);
  };
};
/** The standby gets the write, and the primary then loses it, and overwrites its other keys. */
const losesUnobserved =
  (write: Action, ...afterwards: Action[]): Action =>
  async stage => {
    const force = forcedWithLearner(clusterOf(stage, 'a'));
    await inTurn(write, untilEqual, wait(2), powerOff)(stage);
    stage.judge.destroy(clusterOf(stage, 'a'), force);
    stage.world.forgetRetiredMembers();
    await inTurn(
      untilServing('a'),
      times(30, put('a', 'later')),
      ...afterwards,
      start('s0'),
    )(stage);
  };
const warnsOfKeptSave = untilStatus(
  ({ verdict, saves }) =>
    verdict?.code === 'STANDBY_OVERWRITTEN' && saves?.some(({ kind }) => kind === 'overwrite'),
);
const addKey = put('a', 'doc/added', 'new');

for (const voters of [1, 3]) {
  const sizes = [voters, 1] as const;
  feature(
    `forced-with-learner-${voters}`,
    `a primary of ${voters} that has kept the learner, but lost a key, is refused`,
    MODES,
    [
      keepsLearner,
      losesUnobserved(addKey),
      exitsWith(DIVERGED),
      has('b', 'doc/', { added: 'new' }),
    ],
    { sizes },
  );
  feature(
    `forced-with-learner-compacted-${voters}`,
    `a key that such a primary of ${voters} may have lost before a compaction is kept`,
    MODES,
    [keepsLearner, losesUnobserved(addKey, compact('a')), warnsOfKeptSave],
    { sizes },
  );
  feature(
    `catch-up-with-kept-learner-${voters}`,
    `a primary of ${voters} with such a release raises no alarm after an ordinary outage`,
    MODES,
    [
      putAll('a', 'doc/', OLDER),
      keepsLearner,
      // Only its remaining voters tell this delete from a loss.
      ...(voters > 1 ? [addKey, untilEqual, wait(2)] : []),
      powerOff,
      remove('a', voters > 1 ? 'doc/added' : 'doc/deleted'),
      times(30, put('a', 'later')),
      compact('a'),
      start('s0'),
      untilEqual,
      hasOrdinarySave,
    ],
    { sizes },
  );
}
feature(
  'forced-with-learner-overwritten',
  'a primary that has lost its other voters must prove even a write that was overwritten since',
  MODES,
  [keepsLearner, losesUnobserved(put('a', 'later', 'lost'), compact('a')), warnsOfKeptSave],
  { sizes: [3, 1] },
);
feature('rolled-back-unobserved', 'a primary whose disks were rolled back is refused', MODES, [
  losesWrites('a', rolledBack, inTurn(wait(2), powerOff)),
  start('s0'),
  exitsWith(DIVERGED),
  has('b', 'doc/', NEWER),
]);
feature(
  'rolled-back-with-failed-save',
  'a failed save does not let a rolled-back primary replace data that only the save can compare',
  ['replica'],
  [
    losesWrites('a', rolledBack, inTurn(wait(2), powerOff)),
    refuseOnce('mkdir', 'saves'),
    start('s0'),
    exitsWith(DIVERGED),
    has('b', 'doc/', NEWER),
  ],
);

/* A source that was recreated with its old flags, and so has its old ID. */

/** The new log passes the old position. */
const recreateSource = inTurn(rebuild('primary', 'same ID'), times(120, put('a', 'new')));
const refusesSource = inTurn(exitsWith(DIVERGED), wait(4), exitsWith(DIVERGED));
const standbyKeepsDataDuring = (...actions: Action[]): Action =>
  inTurn(
    wait(3),
    keeping(stage => dataAt(stage, 'standby'), ...actions, has('b', 'new', {})),
  );

for (const [log, logLength] of Object.entries({ long: Infinity, short: 8 }))
  feature(
    `recreated-with-${log}-log`,
    `a recreated source with a ${log} log is refused, also after the loss of the data directory`,
    ['mirror'],
    [
      outrunLog,
      quiet,
      restart('s0'),
      untilReplicating,
      powerOff,
      standbyKeepsDataDuring(
        recreateSource,
        start('s0'),
        refusesSource,
        loseServiceDisk,
        start('s0'),
        refusesSource,
      ),
    ],
    { logLength },
  );

feature(
  'recreated-under-ha',
  'no instance follows a recreated source, not even after a takeover',
  ['mirror-ha'],
  [
    quiet,
    untilWarm,
    standbyKeepsDataDuring(
      recreateSource,
      untilError(DIVERGED, 's0'),
      untilError(DIVERGED, 's1'),
      wait(10),
    ),
  ],
  WHOLE_LOG,
);

feature(
  'recreated-before-first-entry',
  'a source is refused if it is recreated when a new data directory has only its term',
  ['replica'],
  [
    // This leaves the primary in a later term than a new cluster has.
    reversal,
    quiet,
    untilEqual,
    wait(5),
    loseServiceDisk,
    start('s0'),
    untilError('LOG_LOST'),
    keeping(
      stage => dataAt(stage, 'standby'),
      rebuild('primary', 'same ID'),
      exitsWith(/SOURCE_HISTORY_DIVERGED|STANDBY_AHEAD/),
    ),
  ],
);

/* A cluster that was rebuilt. */

feature(
  'failback-to-rebuilt',
  'a failback names a rebuilt old source, and saves all its changes',
  ['mirror'],
  [
    quiet,
    failOver,
    async stage =>
      assert(!(await json(serviceOf(stage), 'failback --dry-run')).plan.rebuilt, 'rebuilt'),
    rebuild('standby', 'same ID'),
    ...Array.from({ length: 60 }, (_, i) => put('a', `new/${i}`)),
    async stage => {
      const { plan, saved } = await json(serviceOf(stage), 'failback --yes');
      assert.deepEqual([plan.rebuilt, plan.common_revision], [true, undefined]);
      assert.deepEqual([saved.changes, saved.common_revision], [60, 0]);
    },
  ],
);

feature(
  'erased-standby-no-failover',
  'an erased standby cannot fail over',
  ['replica'],
  [
    kill('a'),
    rebuild('standby', 'same ID'),
    untilStatus(({ failover }) => failover?.answer === 'no' && /erased/.test(failover.reason)),
    untilStatus(({ overview }) => overview?.standby_data.text === 'Missing'),
    fails(`${FAILOVER} --dry-run`, EXIT_REFUSED, /PROMOTE_INCONSISTENT: .*erased/),
    fails(FAILOVER, EXIT_REFUSED, /PROMOTE_INCONSISTENT: .*erased/),
    start('a'),
  ],
);

feature(
  'rehearsing-standby-replaced',
  "commands name another cluster at a rehearsing standby's address",
  MODES,
  [
    must('rehearse'),
    async stage => {
      const isMirror = stage.world.setup.mode === 'mirror';
      const former = idOf(stage, 'b');
      const replace = rebuild('standby', 'new ID');
      const namesBoth = (text = ''): boolean =>
        text.includes(former) && text.includes(idOf(stage, 'b'));
      const expectRefusals = async (): Promise<void> => {
        // A mirror's undo can continue at the other cluster, so it only lacks --cluster-id.
        const exitCodes = { [UNDO]: isMirror ? 2 : 3, [`${FAILOVER} --dry-run`]: 3, [FAILOVER]: 3 };
        for (const [line, exitCode] of Object.entries(exitCodes)) {
          const { output: refusal } = await run(serviceOf(stage), line, exitCode);
          assert(namesBoth(refusal), refusal);
        }
      };
      const isBlocked = untilStatus(({ rehearsal }) => namesBoth(rehearsal?.undo_blocker));
      // A mirror's service exits when it finds no checkpoint.
      if (isMirror) await whileStopped(replace, expectRefusals)(stage);
      else await inTurn(replace, isBlocked, expectRefusals)(stage);
    },
  ],
);

feature(
  'loss-time-in-rehearsal',
  "a failover during a rehearsal reports the time of the source's last writes",
  ['replica'],
  [
    must('rehearse'),
    async stage => {
      const { caught_up_at: start = '' } = await untilStatus(each => each.caught_up_at)(stage);
      await inTurn(wait(20), kill('a'), failOver)(stage);
      const { overview } = await untilPromoted(stage);
      const [, end = ''] = /until (\S+),/.exec(overview?.standby_data.detail ?? '') ?? [];
      assert(Date.parse(end) > Date.parse(start) + 10_000, `${end} is too soon after ${start}`);
    },
    startAll,
  ],
);

/* Gaps that lose nothing. */

const GAPS = [
  // The last write that the standby has received is the evidence, so it is not compacted.
  ['removed-learner', 'mirror', inTurn(removeLearner, times(20, put('a', 'later')))],
  ['compacted-watch', 'watch', outrunLog],
] as const;

for (const [name, setup, leaveBehind] of GAPS)
  feature(
    `ordinary-catch-up-${name}`,
    `a mirror catches up by itself, with an ordinary save: ${name}`,
    [setup],
    [
      quiet,
      putAll('a', 'doc/', OLDER),
      untilHas('b', 'doc/', OLDER),
      whileStopped(
        put('a', 'doc/changed', 'new'),
        remove('a', 'doc/deleted'),
        put('a', 'doc/added', 'new'),
        leaveBehind,
      ),
      untilHas('b', 'doc/', NEWER),
      hasOrdinarySave,
    ],
  );

/* Lost checkpoints and histories. */

feature(
  'checkpoint-deleted',
  'a start is refused if the checkpoint was deleted',
  ['mirror'],
  [
    quiet,
    whileStopped(removePrefix('standby', CHECKPOINT_PREFIX)),
    exitsWith('DEST_CHECKPOINT_LOST'),
  ],
);

feature(
  'preflight-after-restore',
  'preflight warns of a restored primary',
  ['mirror'],
  [
    quiet,
    whileStopped(
      given(backUpPrimary, backup => [restore(backup)]),
      async stage =>
        assert.match(
          (await run(serviceOf(stage), 'preflight')).stdout,
          /data directory +SOURCE_HISTORY_DIVERGED/,
        ),
    ),
  ],
  WHOLE_LOG,
);
feature(
  'resync-after-forced-cluster',
  '`resync --force` follows a primary that was started with --force-new-cluster',
  ['mirror-ha'],
  [
    quiet,
    putLeased('primary', 'before', 600, 1n),
    untilEqual,
    forceNewCluster('primary'),
    wait(3),
    changes('resync --force'),
    putLeased('primary', 'after', 600, 2n),
    catchesUp,
    succeeds('check'),
  ],
);

feature(
  'promoted-cluster-forced',
  'a promoted cluster that is forced down to one member has a quorum, and a failback follows',
  ['replica'],
  [must(FAILOVER), wait(10), forceNewCluster('b'), untilServing('b')],
  { sizes: [3, 3] },
);

const renewsBeforeExit: Action = async stage => {
  const remainingMs = () => stage.world.standby.leader?.leading?.lessor?.remainingMs(1n) ?? 0;
  await stage.world.sleep(10_000);
  const [beforeMs, logged] = [remainingMs(), new Set<unknown>()];
  serviceOf(stage).start();
  onLog(processOf(stage), ({ fields }) => logged.add(fields.seconds));
  await inTurn(exitsWith(DIVERGED), powerOff)(stage);
  assert(remainingMs() > beforeMs, 'the lease was not renewed');
  assert(logged.has(600), 'the log does not say when the leased keys expire');
};

feature(
  'leases-at-diverged-exit',
  'each exit for a diverged primary renews the leases first',
  ['mirror', 'watch'],
  [
    quiet,
    putLeased('primary', 'leased', 600, 1n),
    untilEqual,
    wait(2),
    powerOff,
    rebuild('primary', 'same ID'),
    // The first start finds the divergence, and the second is refused by its record.
    renewsBeforeExit,
    renewsBeforeExit,
    powerOn,
  ],
);
