import assert from 'node:assert/strict';
import { required } from '../../../src/base/util/required.ts';
import {
  type Action,
  inTurn,
  loseDirectory,
  option,
  outdatedBy,
  powerOff,
  powerOn,
  rebuild,
  restoreWithNewId,
  reversal,
} from '../world/actions.ts';
import { DATA_DIR } from '../world/setup.ts';
import type { Stage } from '../world/stage.ts';
import { feature, MODES } from './feature.ts';
import { clientsMoveTo, quiet } from './steps/clients.ts';
import { idOf, leavesUnchanged, type Side, untilServing } from './steps/clusters.ts';
import {
  ADOPT,
  EXIT_REFUSED,
  exitsWith,
  FAILOVER,
  fails,
  json,
  must,
  REHEARSE,
  run,
  STANDBY_ONLY,
  succeeds,
  suggested,
  UNDO,
} from './steps/commands.ts';
import { removeFile } from './steps/files.ts';
import { times, wait } from './steps/flow.ts';
import { CHECKPOINT_PREFIX, put, removePrefix, untilHas, valuesAt } from './steps/keys.ts';
import { putLeased } from './steps/leases.ts';
import {
  configure,
  machineOf,
  restart,
  serviceOf,
  whileStopped,
  whileStoppedAt,
} from './steps/machines.ts';
import { kill, reboot, start } from './steps/power.ts';
import { failOver } from './steps/promotions.ts';
import { pollStatus, untilReplicating, untilStatus } from './steps/status.ts';

/* The primary record, which says in the clusters themselves which one is the primary. */

const RECORDS = `${CHECKPOINT_PREFIX}primary/`;

const RETURN_TO_A = 'promote --confirm-primary=<a> --cluster-id=<b>';

interface PrimaryRecord {
  readonly epoch: number;
  readonly primary: string;
  readonly standby: string;
  readonly cause: string;
  readonly open: boolean;
}

function newestRecordAt(stage: Stage, ...clusters: Side[]): PrimaryRecord {
  const values = clusters.flatMap(cluster => Object.values(valuesAt(stage, cluster, RECORDS)));
  const [newest] = values.map(value => JSON.parse(value)).sort((a, b) => b.epoch - a.epoch);
  return required(newest, 'a primary record');
}

/** Expects that this cluster has the record with the highest epoch, and that it names the cluster. */
const isRecorded =
  (cluster: Side, expected: Partial<PrimaryRecord> = {}): Action =>
  async stage => {
    const record = newestRecordAt(stage, 'a', 'b');
    assert.deepEqual(record, { ...record, primary: idOf(stage, cluster), open: true, ...expected });
    assert.deepEqual(newestRecordAt(stage, cluster), record);
  };
const reportsCause = (cause: string): Action =>
  untilStatus(({ primary_record }) => primary_record?.cause === cause);
const reportsRecordProblem = untilStatus(({ primary_record }) => primary_record?.problem);
const confirmAsStatusAdvises: Action = async stage => {
  const { primary_record } = await untilStatus(each => each.primary_record?.problem)(stage);
  await run(serviceOf(stage), suggested(primary_record?.problem, 'promote --confirm-primary'));
};
const confirmAsRefusalAdvises =
  (line: string): Action =>
  async stage => {
    const { output: refusal } = await run(serviceOf(stage), line, EXIT_REFUSED);
    await run(serviceOf(stage), suggested(refusal, 'promote --confirm-primary'));
  };
const savesChanges =
  (count: number, line: string): Action =>
  async stage =>
    assert.equal((await json(serviceOf(stage), line)).saved?.changes ?? 0, count);

feature(
  'record-epochs',
  'a promotion and its undo raise the epoch, and a rehearsal does not',
  MODES,
  [
    quiet,
    leavesUnchanged(
      'a',
      succeeds(REHEARSE),
      untilHas('b', RECORDS, {}),
      succeeds(UNDO),
      untilReplicating,
    ),
    succeeds(FAILOVER),
    isRecorded('b', { cause: 'promotion' }),
    reportsCause('promotion'),
    async stage => {
      const { epoch } = newestRecordAt(stage, 'b');
      await savesChanges(0, `${UNDO} --cluster-id=<b>`)(stage);
      assert(newestRecordAt(stage, 'a').epoch > epoch, 'the undo has not raised the epoch');
    },
    isRecorded('a', { cause: 'undo' }),
    untilStatus(
      ({ primary_record, verdict }) =>
        primary_record?.cause === 'undo' && verdict?.state === 'good',
    ),
    succeeds('check'),
    succeeds('promote --dry-run'),
  ],
);

/** Gives both clusters a record from a fast clock, in which each is the primary. */
const recordsConflict: Action = async stage => {
  const record = newestRecordAt(stage, 'b');
  const { primary, standby } = record;
  const [key] = Object.keys(valuesAt(stage, 'b', RECORDS));
  const ahead = { ...record, epoch: 2 * record.epoch };
  await put('b', RECORDS + key, JSON.stringify(ahead))(stage);
  const opposite = { ...ahead, primary: standby, standby: primary };
  await put('a', RECORDS + key, JSON.stringify(opposite))(stage);
};

feature(
  'record-conflict',
  'a missing record is written, a conflict is shown, and the way back outranks a fast clock',
  ['mirror'],
  [
    quiet,
    succeeds(FAILOVER),
    clientsMoveTo('b'),
    // An earlier release wrote neither.
    whileStopped(removePrefix('b', RECORDS), removeFile(`${DATA_DIR}/highest-epoch.json`)),
    stage => untilStatus(each => each.primary_record?.cluster_id === idOf(stage, 'b'))(stage),
    recordsConflict,
    untilStatus(({ primary_record }) => primary_record?.conflict),
    confirmAsStatusAdvises,
    savesChanges(0, 'failback --yes'),
    untilReplicating,
    isRecorded('b'),
    reportsCause('confirmation'),
    must('promote'),
    isRecorded('a'),
  ],
);

feature(
  'return-to-old-primary',
  'a return to the old primary needs --accept-loss, and ends with an undo',
  ['replica'],
  [
    quiet,
    succeeds(FAILOVER),
    put('b', 'precious'),
    confirmAsRefusalAdvises(RETURN_TO_A),
    succeeds(`${RETURN_TO_A} --accept-loss --dry-run`, /lacks the writes/),
    isRecorded('b'),
    succeeds(`${RETURN_TO_A} --accept-loss`),
    put('a', 'later'),
    reboot,
    stage =>
      untilStatus(({ verdict }) =>
        verdict?.action?.includes(`promote --undo --cluster-id=${idOf(stage, 'b')}`),
      )(stage),
    untilStatus(({ overview }) => overview?.primary.cluster === 'source'),
    savesChanges(1, `${UNDO} --cluster-id=<b>`),
    untilReplicating,
    succeeds('check'),
  ],
);

feature(
  'return-from-lost-cluster',
  'clients can return to the old primary if the promoted cluster is lost',
  ['mirror'],
  [
    succeeds(FAILOVER),
    reportsCause('promotion'),
    kill('b'),
    fails(RETURN_TO_A, 'DEST_PROMOTED', /may have later writes/),
    succeeds(`${RETURN_TO_A} --accept-loss`),
    isRecorded('a', { cause: 'confirmation' }),
    untilStatus(({ verdict }) => verdict?.text.includes(' confirmed as ')),
    start('b'),
  ],
);

const predictsClosedRecord =
  (line: string, unsafeFlag: string): Action =>
  async stage => {
    const predicts = async (command: string) =>
      (await run(serviceOf(stage), `${command} --dry-run`)).output.includes(
        'until you have stopped all API servers',
      );
    assert.deepEqual(
      [await predicts(line), await predicts(`${line} ${unsafeFlag}`)],
      [false, true],
    );
  };

feature(
  'closed-record-standby-only',
  'an unsafe --standby-only failover of Kubernetes stays closed until it is confirmed',
  ['replica'],
  [
    quiet,
    put('a', '/registry/pods/a', 'k8s:enc:1'),
    untilHas('b', '/registry/pods/', { a: 'k8s:enc:1' }),
    kill('a'),
    whileStopped(predictsClosedRecord(STANDBY_ONLY, '--keep-watches'), async stage => {
      const { output: report } = await run(serviceOf(stage), `${STANDBY_ONLY} --keep-watches`);
      assert.doesNotMatch(report, /Switch clients/);
      await isRecorded('b', { open: false })(stage);
      // With a former partner's record, the lost cluster's ID no longer follows from the records.
      const former = { ...newestRecordAt(stage, 'b'), epoch: 1, standby: '1', open: true };
      await put('b', `${RECORDS}1-${idOf(stage, 'b')}`, JSON.stringify(former))(stage);
      await run(serviceOf(stage), suggested(report, 'promote --confirm-primary'));
    }),
    isRecorded('b'),
    clientsMoveTo('b'),
    start('a'),
  ],
);

feature(
  'closed-record-predicted',
  "a mirror's dry run predicts a closed record, and a script is not asked",
  ['mirror'],
  [
    quiet,
    // The snapshot that the standby gets takes fewer revisions than these writes.
    whileStopped(times(40, put('a', '/registry/namespaces/default'))),
    untilReplicating,
    predictsClosedRecord('promote', '--bump-limit=0'),
    putLeased('primary', '/registry/masterleases/10.0.0.1', 8, 1n),
    async stage => {
      const { output: report } = await run(serviceOf(stage), 'promote --bump-limit=0');
      assert.match(report, /leases +1 gone/);
      assert.doesNotMatch(report, /Switch clients|not renewed/);
    },
    isRecorded('b', { open: false }),
    clientsMoveTo('b'),
  ],
);

feature(
  'forced-adoption-confirmed',
  'a forced adoption prints a confirmation that works before and after the seeding',
  ['replica'],
  [
    succeeds(FAILOVER),
    async stage => {
      const report = await serviceOf(stage).whileStopped(async () => {
        const { output } = await run(serviceOf(stage), `${ADOPT} --force`);
        await run(serviceOf(stage), suggested(output, 'promote'));
        return output;
      });
      await inTurn(
        untilReplicating,
        isRecorded('a', { cause: 'confirmation', standby: idOf(stage, 'b') }),
        untilHas('b', RECORDS, valuesAt(stage, 'a', RECORDS)),
        succeeds(suggested(report, 'promote')),
        isRecorded('a'),
      )(stage);
    },
  ],
);

/* A data directory that says more, or less, than the clusters. */

const FAILBACK_OF_ALL = 'failback --yes --common-revision=0';

feature(
  'erased-promotion-unrecorded',
  'an erased promoted cluster gets no record, and does not replace the old source',
  ['replica'],
  [
    quiet,
    put('a', 'kept/a'),
    succeeds(FAILOVER),
    powerOff,
    rebuild('standby', 'same ID'),
    times(60, put('b', 'other')),
    powerOn,
    reportsRecordProblem,
    untilHas('b', RECORDS, {}),
    confirmAsRefusalAdvises(FAILBACK_OF_ALL),
    fails('failback --yes', EXIT_REFUSED, /erased or restored/),
    untilHas('a', 'kept/', { a: '1' }),
    succeeds(FAILBACK_OF_ALL),
    clientsMoveTo('b'),
  ],
);

feature(
  'erased-promotion-not-pruned',
  'a new instance that has only read the primary record does not prune the erased primary',
  ['mirror-ha'],
  [
    quiet,
    must(FAILOVER),
    kill('s1'),
    async stage => machineOf(stage, 's1').replaceDisk(),
    start('s1'),
    wait(20),
    kill('s0'),
    whileStoppedAt(
      's1',
      rebuild('primary', 'same ID'),
      untilServing('b'),
      put('b', 'doc/kept'),
      option('on-nonempty', 'prune'),
    ),
    wait(30),
    untilHas('b', 'doc/', { kept: '1' }),
    exitsWith('DEST_CHECKPOINT_FOREIGN', 's1'),
    option('on-nonempty', undefined),
    start('s0'),
  ],
);

feature(
  'erased-promotion-not-resynced',
  'resync refuses an erased cluster whose promotion only the data directory records',
  ['mirror'],
  [
    must(FAILOVER),
    whileStopped(
      rebuild('primary', 'same ID'),
      untilServing('b'),
      put('b', 'doc/x'),
      fails('resync', 'DEST_PROMOTED'),
      fails('resync --force', 'DEST_PROMOTED'),
      rebuild('standby', 'new ID'),
      untilServing('a'),
      fails('resync', 'DEST_PROMOTED'),
    ),
  ],
);

feature(
  'erased-promotion-keeps-direction',
  'after two failbacks, the previous promotion does not pass for one that has been erased',
  ['mirror', 'watch'],
  [
    times(2, reversal),
    must(FAILOVER),
    wait(3),
    rebuild('primary', 'same ID'),
    wait(5),
    async stage => {
      const { direction } = await untilStatus(each => each.old_source)(stage);
      assert.deepEqual(direction, { source: idOf(stage, 'a'), reversed: false });
    },
    restart('s0'),
    exitsWith('DEST_CHECKPOINT_LOST'),
  ],
);

feature(
  'missed-release-unrecorded',
  'a released standby gets no record from an instance that has missed the release',
  ['replica'],
  [
    outdatedBy(whileStopped(succeeds('leave --release-standby'))),
    reportsRecordProblem,
    untilHas('b', RECORDS, {}),
    fails(FAILBACK_OF_ALL, EXIT_REFUSED, /released/),
  ],
);

feature(
  'reversed-directory-waits',
  'an empty data directory at a reversed pair waits for the standby',
  ['replica'],
  [
    must('switchover'),
    powerOff,
    loseDirectory,
    kill('a'),
    powerOn,
    wait(10),
    async stage => {
      const { output: refusal } = await run(
        serviceOf(stage),
        `${FAILOVER} --dry-run`,
        EXIT_REFUSED,
      );
      assert.match(refusal, /once both clusters respond/);
      assert.doesNotMatch(refusal, /--standby-only/);
    },
    start('a'),
  ],
);

feature(
  'missed-failback-no-failover',
  'a mirror that has missed a failback offers no failover in the old direction',
  ['mirror'],
  [
    outdatedBy(inTurn(failOver, must('failback'), untilReplicating)),
    async stage => {
      for (let tries = 0; tries < 500; tries += 1, await stage.world.sleep(20)) {
        const status = await pollStatus(serviceOf(stage));
        if (status?.direction !== undefined) return;
        assert.notEqual(status?.failover?.answer, 'yes');
      }
      assert.fail('the service has not found the direction');
    },
  ],
);

for (const [name, ha] of Object.entries({ alone: false, 'under-ha': true }))
  feature(
    `stale-rehearsal-record-${name}`,
    `a stale record of a rehearsal does not hide a failback: ${name}`,
    ['mirror'],
    [
      configure('s0', { ha }),
      restart('s0'),
      untilReplicating,
      must('rehearse'),
      outdatedBy(inTurn(failOver, must('failback'), wait(10)), kill('b')),
      exitsWith('PAIR_REVERSED'),
      start('b'),
    ],
  );

feature(
  'restored-promotion',
  'an outdated directory offers to confirm a promoted cluster that has a new ID',
  ['replica'],
  [
    outdatedBy(failOver, restoreWithNewId),
    untilStatus(({ verdict }) => verdict?.action?.includes('--confirm-primary') === true),
  ],
);
