import assert from 'node:assert/strict';
import { required } from '../../../src/base/util/required.ts';
import type { ModelCluster } from '../etcd/cluster.ts';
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
import { ALL, feature, MODES } from './feature.ts';
import {
  A,
  B,
  type ClusterSteps,
  clientsMoveTo,
  PROMOTE,
  printed,
  quiet,
  repeated,
  second,
  service,
  UNDO,
} from './overwrites.ts';
import {
  dataAt,
  failOver,
  must,
  startAll,
  stopAll,
  stopClients,
  untilStatus,
  WAIT_MS,
  wait,
} from './steps.ts';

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

/** Checks for lost writes itself: only the data directory has them, and `Judge` does not read it. */
async function endRehearsalAfter(stage: Stage, accident: Action): Promise<void> {
  const { world, clients } = stage;
  await inTurn(writing, rehearsal, writing, stopClients, wait(20))(stage);
  const received = [...dataAt(stage, world.primary)].filter(([key]) => !key.includes('/leased/'));
  await inTurn(accident, wait(20), command('rehearse', '--end'))(stage);
  const findLost = () =>
    received.find(([key, value]) => dataAt(stage, world.standby).get(key) !== value);
  if (!(await world.until(() => findLost() === undefined, WAIT_MS)))
    throw new Error(`the standby lacks ${findLost()}`);
  clients.isFenced = false;
}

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
const DIVERGED = 'SOURCE_HISTORY_DIVERGED';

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
  (primary: ClusterSteps, loss: Loss, stopService: Action): Action =>
  async stage => {
    const standby = primary === A ? B : A;
    await quiet(stage);
    for (const [key, value] of Object.entries(OLDER))
      await primary.puts(`doc/${key}`, value)(stage);
    await standby.has('doc/', OLDER)(stage);
    const goBack = loss(primary.in(stage));
    await inTurn(
      primary.puts('doc/changed', 'new'),
      primary.deletes('doc/deleted'),
      primary.puts('doc/added', 'new'),
      standby.has('doc/', NEWER),
      stopService,
    )(stage);
    stage.judge.destroy(primary.in(stage), goBack);
    await repeated(30, primary.puts('later'))(stage);
    await stage.clients.clientOf(primary.in(stage)).compact(primary.revision(stage));
  };
const loseDisk = inTurn(powerOff, loseDirectory);

/** Expects that the service stops and keeps the standby's data, and runs one of the two ways out. */
const choose =
  (standby: ClusterSteps, way: string, flags = '', ...beforeStart: Action[]): Action =>
  async stage => {
    await service.exitsWith(/SOURCE_HISTORY_DIVERGED|STANDBY_AHEAD/)(stage);
    await service.whileStopped(
      standby.has('doc/', NEWER),
      async () => {
        const follow = stage.world.setup.mode === 'replica' ? 'adopt --overwrite=' : 'resync';
        const advice = await service.output(stage, 'status', 3);
        for (const start of [follow, PROMOTE]) printed(advice, start);
        await service.output(stage, `${printed(advice, way)} ${flags}`.trim());
      },
      ...beforeStart,
    )(stage);
  };
const noLongerOffers =
  (way: string): Action =>
  async stage => {
    const advice = await service.output(stage, 'status', 3);
    assert.ok(!advice.includes(`etcd-syncer ${way}`), advice);
  };

/** Applies the save as the status says, and expects the lost writes at both clusters. */
const putBack: Action = async stage => {
  await service.status(stage, ({ phase, saves }) => phase === 'replicating' && saves);
  await inTurn(A.has('doc/', OLDER), B.has('doc/', OLDER))(stage);
  const status = await service.output(stage, 'status --verbose');
  const line = printed(status.replaceAll(/\s*\\?\n\s*/g, ' '), 'undo --saved=');
  stage.judge.forgetPrimary();
  await inTurn(service.runs(`${line} --apply`), A.has('doc/', NEWER), B.has('doc/', NEWER))(stage);
};

feature(
  'rolled-back-followed',
  'the standby follows a primary that was rolled back, and the lost writes are put back',
  ['watch'],
  [
    losesWrites(A, rolledBack, powerOff),
    service.starts,
    choose(B, 'resync', '', noLongerOffers(PROMOTE)),
    putBack,
  ],
);
feature(
  'forced-failed-over',
  'a failover keeps the writes that a forced primary has lost',
  ['mirror'],
  [
    losesWrites(A, forced, service.whileStopped(powerOff)),
    service.starts,
    choose(B, PROMOTE, '', noLongerOffers('resync')),
    B.puts('writable'),
    B.has('doc/', NEWER),
    clientsMoveTo(B),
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
    losesWrites(B, restored(1_000), loseDisk),
    service.starts,
    choose(A, 'adopt', '--yes'),
    putBack,
  ],
);
feature(
  'reversed-restored-failed-over',
  'a new directory stops at a restored primary of a reversed pair, and a failover keeps the lost writes',
  ['mirror'],
  [
    reversal,
    losesWrites(B, restored(1_000), loseDisk),
    service.starts,
    service.exitsWith(/SOURCE_HISTORY_DIVERGED|STANDBY_AHEAD/),
    B.stops,
    choose(A, PROMOTE, '--yes'),
    clientsMoveTo(A),
    A.puts('writable'),
    service.reports(({ phase }) => phase === 'promoted'),
    B.starts,
    must('failback'),
    A.has('doc/', NEWER),
    B.has('doc/', NEWER),
  ],
);

feature(
  'instances-follow-restored',
  "a replica's instances follow a restored primary after `adopt` at one of them",
  ['replica-ha'],
  [
    // The operator may have reversed the pair while the instances started.
    stage => losesWrites(stage.world.primary === A.in(stage) ? A : B, restored(), stopAll)(stage),
    service.starts,
    service.exitsWith(DIVERGED),
    service.dies,
    second.starts,
    second.exitsWith(DIVERGED),
    second.dies,
    service.starts,
    stage => choose(stage.world.standby === B.in(stage) ? B : A, 'adopt', '--yes')(stage),
    service.replicates,
    second.starts,
    second.exitsWith('HISTORY_SUPERSEDED'),
    second.whileStopped(async stage => {
      const advice = await second.output(stage, 'status', 3);
      assert.doesNotMatch(advice, /etcd-syncer (resync|adopt --overwrite=)/);
      await second.output(stage, `${printed(advice, 'reset')} --yes`);
    }),
    second.isWarm,
  ],
);

/* A source that was recreated with its old flags, and so has its old ID. */

/** The new log passes the old position. */
const recreateSource = inTurn(rebuild('primary', 'same ID'), repeated(120, A.puts('new')));
const refusesSource = inTurn(service.exitsWith(DIVERGED), wait(4), service.exitsWith(DIVERGED));
const standbyKeepsDataDuring =
  (...actions: Action[]): Action =>
  async stage => {
    await wait(3)(stage);
    const before = dataAt(stage, stage.world.standby);
    await inTurn(...actions, B.has('new', {}))(stage);
    assert.deepEqual(dataAt(stage, stage.world.standby), before);
  };

for (const [log, logLength] of Object.entries({ long: Infinity, short: 8 }))
  feature(
    `recreated-with-${log}-log`,
    `a recreated source with a ${log} log is refused, also after the loss of the data directory`,
    ['mirror'],
    [
      outrunLog,
      quiet,
      service.restarts,
      service.replicates,
      powerOff,
      standbyKeepsDataDuring(
        recreateSource,
        service.starts,
        refusesSource,
        loseDisk,
        service.starts,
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
    untilStatus(({ ha }) => ha?.standby?.warm === true),
    standbyKeepsDataDuring(
      recreateSource,
      ...[service, second].map(each =>
        each.reports(({ last_errors }) => last_errors.some(({ code }) => code === DIVERGED)),
      ),
      wait(10),
    ),
  ],
  { logLength: Infinity },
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
      assert.ok(!(await service.json(stage, 'failback --dry-run')).plan.rebuilt, 'rebuilt'),
    rebuild('standby', 'same ID'),
    ...Array.from({ length: 60 }, (_, i) => A.puts(`new/${i}`)),
    async stage => {
      const { plan, saved } = await service.json(stage, 'failback --yes');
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
    A.stops,
    rebuild('standby', 'same ID'),
    service.reports(({ failover }) => failover?.answer === 'no' && /erased/.test(failover.reason)),
    service.reports(({ overview }) => overview?.standby_data.text === 'Missing'),
    service.refuses(`${PROMOTE} --dry-run`, 3, /PROMOTE_INCONSISTENT: .*erased/),
    service.refuses(PROMOTE, 3, /PROMOTE_INCONSISTENT: .*erased/),
    A.starts,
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
      const former = B.id(stage);
      const replace = rebuild('standby', 'new ID');
      const namesBoth = (text = ''): boolean => text.includes(former) && text.includes(B.id(stage));
      const expectRefusals = async (): Promise<void> => {
        // A mirror's undo can continue at the other cluster, so it only lacks --cluster-id.
        const exitCodes = { [UNDO]: isMirror ? 2 : 3, [`${PROMOTE} --dry-run`]: 3, [PROMOTE]: 3 };
        for (const [line, exitCode] of Object.entries(exitCodes)) {
          const refusal = await service.output(stage, line, exitCode);
          assert.ok(namesBoth(refusal), refusal);
        }
      };
      const isBlocked = service.reports(({ rehearsal }) => namesBoth(rehearsal?.undo_blocker));
      // A mirror's service exits when it finds no checkpoint.
      if (isMirror) await service.whileStopped(replace, expectRefusals)(stage);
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
      const { caught_up_at: start = '' } = await service.status(stage, each => each.caught_up_at);
      await inTurn(wait(20), A.stops, failOver)(stage);
      const { overview } = await service.status(stage, ({ phase }) => phase === 'promoted');
      const [, end = ''] = /until (\S+),/.exec(overview?.standby_data.detail ?? '') ?? [];
      assert.ok(Date.parse(end) > Date.parse(start) + 10_000, `${end} is too soon after ${start}`);
    },
    startAll,
  ],
);

/* Gaps that lose nothing. */

const removeLearner: Action = async ({ world, clients }) => {
  for (const id of world.stateOf(world.primary).membership.learners)
    await clients.clientOf(world.primary).removeMember(id);
};
const GAPS = [
  // The last write that the standby has received is the evidence, so it is not compacted.
  ['removed-learner', 'mirror', inTurn(removeLearner, repeated(20, A.puts('later')))],
  ['compacted-watch', 'watch', outrunLog],
] as const;

for (const [name, setup, leaveBehind] of GAPS)
  feature(
    `ordinary-catch-up-${name}`,
    `a mirror catches up by itself, with an ordinary save: ${name}`,
    [setup],
    [
      quiet,
      ...Object.entries(OLDER).map(([key, value]) => A.puts(`doc/${key}`, value)),
      B.has('doc/', OLDER),
      service.whileStopped(
        A.puts('doc/changed', 'new'),
        A.deletes('doc/deleted'),
        A.puts('doc/added', 'new'),
        leaveBehind,
      ),
      B.has('doc/', NEWER),
      async stage => {
        const { saves = [], last_errors } = await service.status(
          stage,
          ({ phase, saves }) => phase === 'replicating' && saves,
        );
        assert.deepEqual(
          saves.map(({ kind }) => kind),
          ['catch-up'],
        );
        assert.ok(
          last_errors.every(({ code }) => code !== 'STANDBY_OVERWRITTEN'),
          'a warning',
        );
      },
    ],
  );

feature(
  'idle-source-lost-state',
  "with an idle source, a mirror has caught up as soon as it reaches the destination's checkpoint",
  ['mirror'],
  [
    quiet,
    wait(3),
    powerOff,
    // As if none of the destination's confirmations had been recorded locally.
    service.loses('state'),
    async ({ world }) => world.network.partition(world.standby.members, world.services, 10_000),
    service.starts,
    service.reports(({ source }) => source.leader !== '0'),
    service.replicates,
    async stage => {
      const { lag } = await service.status(stage, () => true);
      assert.deepEqual(lag, { entries: 0, bytes: 0, seconds: 0 });
    },
  ],
  { logLength: Infinity },
);
