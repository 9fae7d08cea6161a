import assert from 'node:assert/strict';
import { required } from '../../../src/base/util/required.ts';
import type { Status } from '../../../src/server/status/status.ts';
import { liveValues } from '../etcd/applied-state.ts';
import { StoredFile } from '../machine/disk.ts';
import {
  type Action,
  inTurn,
  loseDirectory,
  option,
  powerOn,
  rebuild,
  withoutDirectory,
} from '../world/actions.ts';
import type { Service } from '../world/service.ts';
import { DATA_DIR } from '../world/setup.ts';
import type { Stage } from '../world/stage.ts';
import { feature } from './feature.ts';
import { CHANGE_PREFIX, change, changedAt, hasChanged, replicatesFrom } from './steps/changes.ts';
import { quiet, stopClients } from './steps/clients.ts';
import { clusterOf, idOf } from './steps/clusters.ts';
import {
  EXIT_REFUSED,
  expectEnding,
  FAILOVER,
  fails,
  json,
  must,
  run,
  spawn,
  succeeds,
  suggested,
} from './steps/commands.ts';
import { WAIT_MS, wait } from './steps/flow.ts';
import { compact, valuesAt } from './steps/keys.ts';
import { putLeased } from './steps/leases.ts';
import { followLogs, followOutput, hasLogged } from './steps/logs.ts';
import {
  addMachine,
  killProcesses,
  machineOf,
  serviceOf,
  whileKilled,
  whileStopped,
} from './steps/machines.ts';
import { RENAMED, withNewPair } from './steps/pairs.ts';
import { freeze, kill, reboot, start, thaw } from './steps/power.ts';
import { failOver } from './steps/promotions.ts';
import {
  changesIn,
  failBack,
  failBackSaving,
  failOverFrom,
  nextArgs,
  quietly,
  untilFailbackIsDue,
  untilOldPrimaryIsNeeded,
} from './steps/reversals.ts';
import {
  untilEachStatus,
  untilError,
  untilReplicating,
  untilStatus,
  untilVerdict,
} from './steps/status.ts';

/* A mirror's failback from b, which has been promoted, to a. */

const isSettled = (isReversed: boolean) => (status: Status) =>
  status.verdict?.state === 'good' && !!status.direction?.reversed === isReversed;

/** The service is about to overwrite the old primary then. */
const failBackUntilClaimed: Action = async stage => {
  const lines = followLogs(stage);
  await whileStopped(must('failback'))(stage);
  assert(await stage.world.until(() => hasLogged(lines, 'claimed the checkpoint'), 30_000, 1));
};

feature(
  'mirror-reversed-twice',
  'two instances reverse twice without a restart, and a new host learns the direction',
  ['mirror-ha'],
  [
    stopClients,
    async stage => {
      const { services } = stage.world;
      const processes = services.map(({ running }) => running);
      await inTurn(quietly('promote'), change('b', 'at-b=1'))(stage);
      await run(serviceOf(stage), 'lift', EXIT_REFUSED);
      await failBack(machineOf(stage, 's1'));
      await inTurn(replicatesFrom('b'), untilEachStatus(isSettled(true)))(stage);
      await run(serviceOf(stage), 'check');

      const third = addMachine(stage);
      services.push(third);
      third.start();
      await untilStatus(each => !!each.ha?.passive?.warm && isSettled(true)(each), third)(stage);
      await must('promote', third)(stage);
      await stopClients(stage);
      await failBack(serviceOf(stage));
      await inTurn(replicatesFrom('a'), untilEachStatus(isSettled(false)))(stage);
      assert(processes.every(each => each?.isUp));
    },
  ],
);
feature(
  'aborted-mirror-failback',
  'a failback is aborted without the promoted cluster, and a later one resumes after a crash',
  ['mirror'],
  [
    quiet,
    quietly('promote'),
    whileStopped(change('a', 'only-a=1'), failBackSaving(['only-a=1']), kill('b')),
    wait(10),
    fails(FAILOVER, EXIT_REFUSED, 'FAILBACK_UNDER_WAY'),
    must('failback --abort'),
    start('b'),
    untilStatus(({ old_source }) => old_source?.state === 'writable'),
    hasChanged('a', { 'only-a': '1' }),
    failBackUntilClaimed,
    reboot,
    replicatesFrom('b'),
    hasChanged('a', { 'only-a': undefined }),
  ],
);
feature(
  'failback-to-new-id-without-directory',
  'an old primary with a new cluster ID fails back without the data directory, and overwrites nothing',
  ['mirror'],
  [
    stopClients,
    quietly('promote'),
    change('b', 'at-b=1'),
    withoutDirectory(
      async stage => {
        const { world, judge } = stage;
        const a = clusterOf(stage, 'a');
        judge.destroy(a, () => a.restore(a.backup(), { newClusterId: world.newClusterId() }));
      },
      change('a', 'at-a=1'),
      option('on-nonempty', 'prune'),
    ),
    async stage => {
      const service = serviceOf(stage);
      const confirmation = `--confirm-primary=${idOf(stage, 'b')}`;
      const { output: plan } = await run(service, 'failback --dry-run', EXIT_REFUSED);
      assert(plan.includes(confirmation));
      for (const argument of [confirmation, 'failback']) {
        const args = nextArgs(await untilStatus(s => nextArgs(s).length > 0, service)(stage));
        assert(args.includes(argument), `the next step is ${args}`);
        await run(service, [args, '--yes']);
      }
      const folder = service.disk.below(DATA_DIR).find(path => /\/failback-[^/]+$/.test(path));
      assert(changesIn(service, required(folder, 'the save')).includes('at-a=1'));
    },
    replicatesFrom('b'),
    hasChanged('a', { 'at-a': undefined, 'at-b': '1' }),
    quietly('promote'),
    must('failback'),
    replicatesFrom('a'),
  ],
);
feature(
  'failback-with-lost-backup',
  "an empty data directory continues the grace, and saves the old primary's keys again",
  ['mirror', 'watch'],
  [
    quiet,
    putLeased('a', `${CHANGE_PREFIX}leased`, 30),
    replicatesFrom('a'),
    quietly('promote --leases-in-background --lease-grace=180'),
    withoutDirectory(kill('a')),
    untilOldPrimaryIsNeeded,
    start('a'),
    untilStatus(({ promotion }) => promotion?.lease_grace?.leases === 1),
    untilFailbackIsDue,
    async stage => {
      const lines = followLogs(stage);
      await change('a', 'only-here=lost')(stage);
      await whileStopped(must('failback'), loseDirectory)(stage);
      await replicatesFrom('b')(stage);
      assert(hasLogged(lines, 'OLD_SOURCE_UNSAVED'));
      const { saves = [] } = await untilStatus(({ saves }) => saves?.length === 1)(stage);
      const { folder, kind } = required(saves[0], 'a save');
      assert.equal(kind, 'overwrite');
      assert(changesIn(serviceOf(stage), folder).includes('only-here=lost'));
    },
  ],
);
feature(
  'failback-from-other-host',
  'a mirror with renamed keys is reversed from a host without a data directory',
  ['watch'],
  [
    withNewPair(
      { ...RENAMED, ha: true, 'exclude-prefix': [`${CHANGE_PREFIX}tmp`] },
      change('a', 'kept=a', 'tmp=a', '/other/a=a'),
      powerOn,
      quietly('promote'),
      change('b', 'new=b', '/other/b=b'),
      async stage => {
        const service = serviceOf(stage);
        const other = addMachine(stage);
        const unmapped = {
          prefix: undefined,
          'exclude-prefix': undefined,
          'dest-prefix': undefined,
        };
        const savedByOther = async () => changesIn(other, (await failBack(other)).folder);
        await service.whileStopped(async () => {
          await change('a', 'lost=a')(stage);
          await run(
            addMachine(stage, unmapped),
            'failback --yes',
            EXIT_REFUSED,
            'another --prefix',
          );
          assert.deepEqual(await savedByOther(), ['lost=a']);
          // Keys that are not replicated may still be written.
          await change('a', 'tmp=again')(stage);
          const { plan, saved } = await json(service, 'failback --yes');
          assert.deepEqual([plan.already_prepared, saved], [true, undefined]);

          await inTurn(change('a', 'late=a'), kill('a'))(stage);
          const { ended } = spawn(service, 'run');
          await inTurn(wait(10), start('a'))(stage);
          await untilVerdict('FAILBACK_UNSAVED_WRITES')(stage);
          assert.deepEqual(await savedByOther(), ['lost=a', 'late=a']);
          await replicatesFrom('b')(stage);
          service.crash();
          await ended;
        });
        assert.deepEqual(Object.keys(changedAt(stage, 'a')), ['kept', 'new', 'probe', 'tmp']);
        assert.deepEqual(Object.keys(changedAt(stage, 'b')), ['kept', 'new', 'probe']);
        assert.deepEqual(valuesAt(stage, 'a', '/other/'), { a: 'a' });
        assert.deepEqual(valuesAt(stage, 'b', '/other/'), { b: 'b' });
      },
    ),
  ],
);

function isPermitted({ world }: Stage): boolean {
  const values = liveValues(world.stateOf(world.standby)).values();
  return values.some(value => value.includes('"saved_revision"'));
}

const failBackWithLateWrites: Action = async stage => {
  const { world, clients } = stage;
  const strayWrites = async (): Promise<void> => {
    for (let left = 100; left > 0; left -= 1) await clients.strayWrite(world.standby);
  };
  await Promise.all([
    spawn(serviceOf(stage), 'failback --yes').ended,
    world.until(() => isPermitted(stage), WAIT_MS, 1).then(strayWrites),
  ]);
};
const untilFailbackIsAskedAgain = untilStatus(
  status =>
    status.verdict?.code === 'FAILBACK_UNSAVED_WRITES' && nextArgs(status)[0] === 'failback',
);

feature(
  'write-after-save',
  'after a late write at the old primary, the next step is the failback, and a failover is refused',
  ['mirror', 'watch'],
  [failOver, failBackWithLateWrites, untilFailbackIsAskedAgain, fails(FAILOVER, EXIT_REFUSED)],
);
feature(
  'write-after-save-and-gap',
  'a watch that has lost events while the standby refuses its first copy does not blame the primary',
  ['watch'],
  [
    failOver,
    failBackWithLateWrites,
    untilFailbackIsAskedAgain,
    whileStopped(change('b', 'one=b', 'two=b'), compact('b')),
    untilError('SOURCE_EVENTS_LOST'),
    wait(20),
    untilFailbackIsAskedAgain,
  ],
);
feature(
  'write-after-save-without-primary',
  'after a late write at the old primary, a failover without the promoted cluster is refused too',
  ['watch'],
  [
    failOver,
    failBackUntilClaimed,
    whileKilled(change('a', 'late=a'), rebuild('primary', 'new ID')),
    wait(5),
    fails(FAILOVER, EXIT_REFUSED, 'FAILBACK_UNSAVED_WRITES'),
  ],
);

feature(
  'abort-after-second-save',
  'a second save does not allow an abort again once the overwrite has begun',
  ['watch'],
  [
    failOver,
    failBackUntilClaimed,
    whileKilled(
      change('a', 'late=a'),
      succeeds('failback --yes', /Saved \d+ change/),
      fails('failback --abort', EXIT_REFUSED, 'too late to abort'),
    ),
    replicatesFrom('b'),
    hasChanged('a', { late: undefined }),
  ],
);

feature(
  'failback-interrupted',
  'a failback continues in the service after SIGINT, and the next run reports its save',
  ['mirror'],
  [
    failOver,
    async stage => {
      const { process, ended } = spawn(serviceOf(stage), 'failback --yes');
      const output = followOutput(process);
      await stage.world.until(() => /data is in|see --abort\.\n./.test(output()), WAIT_MS, 1);
      process.signal('SIGINT');
      expectEnding(await ended, 'INTERRUPTED');
      assert.match((await ended).stderr, /INTERRUPTED: the failback continues/);
    },
    succeeds('failback --yes', /Saved \d+ changes? after revision \d+: \S+failback-\w+\/changes/),
    untilReplicating,
  ],
);

/* A failback that is killed, in the service or in the command's own process. */

const RECORD = `${DATA_DIR}/mirror-failback.json`;
const LOST = ['lost=a'];
const failOverLosing = inTurn(quiet, quietly('promote'), change('a', ...LOST), untilFailbackIsDue);

const savesAt = ({ disk }: Service): string[] =>
  disk.below(DATA_DIR).filter(path => /\/failback-[^/]+$/.test(path));
const isRecorded = (step: string) => (stage: Stage) =>
  serviceOf(stage).disk.text(RECORD)?.includes(`"step": "${step}"`) === true;

const MOMENTS = {
  saving: (stage: Stage) => isRecorded('saving')(stage) && savesAt(serviceOf(stage)).length > 0,
  permitting: isRecorded('permitting'),
  // The old primary has the permission, but the process has not learned that.
  permitted: (stage: Stage) => isRecorded('permitting')(stage) && isPermitted(stage),
  reversing: isRecorded('reversing'),
  seeding: isRecorded('seeding'),
};

const killAt =
  (moment: keyof typeof MOMENTS, victim: 'service' | 'command'): Action =>
  async stage => {
    // A command whose options differ from the service's does the work itself.
    const line = ['failback --yes', victim === 'command' ? '--on-nonempty=prune' : []];
    const { process, ended } = spawn(serviceOf(stage), line);
    assert(await stage.world.until(() => MOMENTS[moment](stage), WAIT_MS, 1), `not ${moment}`);
    assert.match(serviceOf(stage).disk.text(RECORD) ?? '', victim === 'command' ? /false/ : /true/);
    process.crash();
    if (victim === 'service') await killProcesses(stage);
    await ended;
  };

const untilResumed: Action = async stage => {
  const { failback } = await untilStatus(({ failback }) => failback?.step === 'completed')(stage);
  assert.deepEqual(changesIn(serviceOf(stage), required(failback?.saved, 'a save').folder), LOST);
};

const reportsLostWrites: Action = async stage => {
  const service = serviceOf(stage);
  const { stdout } = await run(service, 'failback --yes', 0, 'Failback complete', 'Saved 1 change');
  assert.match(suggested(stdout, 'undo'), /--saved=\S+failback-/);
  // No incomplete copy is left.
  for (const folder of savesAt(service)) assert.deepEqual(changesIn(service, folder), LOST);
  await hasChanged('a', { lost: undefined })(stage);
  assert.equal(service.disk.text(RECORD), undefined);
};

for (const moment of Object.keys(MOMENTS) as (keyof typeof MOMENTS)[])
  for (const victim of ['service', 'command'] as const)
    feature(
      `failback-${victim}-killed-${moment}`,
      `a killed failback is resumed, and reports the lost writes: the ${victim}, ${moment}`,
      ['mirror', 'watch'],
      [
        failOverLosing,
        killAt(moment, victim),
        ...(victim === 'service' ? [untilResumed] : []),
        reportsLostWrites,
      ],
    );

feature(
  'failback-outlives-service',
  'the command finishes the save by itself if the service exits',
  ['watch'],
  [
    failOverLosing,
    async stage => {
      const { ended } = spawn(serviceOf(stage), 'failback --yes');
      assert(await stage.world.until(() => MOMENTS.saving(stage), WAIT_MS, 1));
      await whileKilled(async () => expectEnding(await ended, 0))(stage);
    },
    reportsLostWrites,
  ],
);
feature(
  'failback-killed-long-ago',
  'a restarted service knows the primary at once, and does not resume a save after an hour',
  ['mirror'],
  [
    failOverLosing,
    killAt('saving', 'service'),
    async stage => {
      const { disk } = serviceOf(stage);
      const record = required(disk.text(RECORD), 'the record');
      disk.put(RECORD, Buffer.from(record.replace(/"save_ms": \d+/, '"save_ms": 1')));
      const first = await untilStatus(({ promotion }) => !!promotion, undefined, 1)(stage);
      assert.equal(first.overview?.primary.cluster, 'destination');
    },
    untilStatus(({ failback }) => failback?.error?.message.includes('over an hour') === true),
    untilFailbackIsDue,
    hasChanged('a', { lost: 'a' }),
  ],
);
feature(
  'lost-primary-not-compacted',
  'the outage of a promoted primary is not reported as a failed compaction',
  ['watch'],
  [
    option('compact-standby', true),
    whileStopped(),
    untilReplicating,
    failOverLosing,
    reportsLostWrites,
    async stage => {
      const lines = followLogs(stage);
      await inTurn(kill('b'), wait(60), start('b'))(stage);
      assert(!hasLogged(lines, 'could not compact the promoted'));
    },
  ],
);

const ABORTS = {
  saving: succeeds('failback --abort'),
  permitted: (stage: Stage) => run(addMachine(stage), 'failback --abort'),
};
for (const moment of ['saving', 'permitted'] as const)
  feature(
    `failback-aborted-while-down-${moment}`,
    `a killed failback is not resumed after an abort without the service: ${moment}`,
    ['watch'],
    [
      failOverLosing,
      killAt(moment, 'service'),
      whileStopped(ABORTS[moment]),
      wait(20),
      untilFailbackIsDue,
      hasChanged('a', { lost: 'a' }),
    ],
  );
feature(
  'abort-with-stale-record',
  "a killed service's record does not allow an abort after another host has finished the overwrite",
  ['watch'],
  [
    failOverLosing,
    killAt('permitted', 'service'),
    whileStopped(async stage => {
      const other = addMachine(stage);
      const { ended } = spawn(other, 'run');
      assert(await stage.world.until(() => !isPermitted(stage), WAIT_MS, 1));
      await run(serviceOf(stage), 'failback --abort', EXIT_REFUSED, 'FAILBACK_REFUSED');
      other.crash();
      await ended;
    }),
    replicatesFrom('b'),
  ],
);
feature(
  'failback-aborted-while-saving',
  'an abort stops the save of a killed failback command, which the service has continued',
  ['watch'],
  [
    failOverLosing,
    async stage => {
      const service = serviceOf(stage);
      const { process } = spawn(service, 'failback --yes');
      assert(await stage.world.until(() => isRecorded('saving')(stage), WAIT_MS, 1));
      process.crash();
      await inTurn(
        freeze('b'),
        untilStatus(({ failback }) => failback?.step === 'saving'),
      )(stage);
      await run(addMachine(stage), 'failback --abort', EXIT_REFUSED, 'run this on its host');
      await run(service, 'failback --abort', 0, 'rolled back');
      assert.deepEqual([savesAt(service), service.disk.text(RECORD)], [[], undefined]);
    },
    thaw('b'),
    untilFailbackIsDue,
    hasChanged('a', { lost: 'a' }),
  ],
);

/* A mirror's failback compares with its backup of the old primary, instead of reading every value. */

const writeThree = (text: string): Action =>
  change('a', ...[1, 2, 3].map(i => `${i}=${text} ${i}.`));
const reverseWith = (isBackupUsed: boolean, ...whileDown: Action[]): Action =>
  withNewPair(
    {},
    writeThree('first'),
    powerOn,
    failOverFrom('a', '--bump-limit=0'),
    change('b', '1=later 1.', '2', 'new=new'),
    async stage => {
      const lines = followLogs(stage);
      await inTurn(whileStopped(...whileDown), replicatesFrom('b'))(stage);
      assert.deepEqual(changedAt(stage, 'a'), changedAt(stage, 'b'));
      assert.equal(
        hasLogged(lines, "compared the state with the old primary's backup"),
        isBackupUsed,
      );
    },
  );

feature(
  'backup-of-rebuilt-primary',
  'a failback corrects a rebuilt old primary, which has other values at the same revisions',
  ['mirror'],
  [reverseWith(true, rebuild('standby', 'same ID'), writeThree('other'), must('failback'))],
);
feature(
  'damaged-failback-backup',
  'a failback reads all values if its backup is damaged',
  ['mirror'],
  [
    reverseWith(false, wait(3), async stage => {
      const service = serviceOf(stage);
      const path = `${(await failBack(service)).folder}/snapshot.db`;
      const file = service.disk.entries.get(path);
      assert(file instanceof StoredFile && file.contents.includes('first 1.'));
      // The backup then hides a difference.
      const damaged = file.contents.toString('latin1').replaceAll('first 1.', 'later 1.');
      service.disk.put(path, Buffer.from(damaged, 'latin1'));
    }),
  ],
);
