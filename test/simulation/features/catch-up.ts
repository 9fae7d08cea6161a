import assert from 'node:assert/strict';
import {
  type Action,
  inTurn,
  loseDirectory,
  option,
  outrunLog,
  powerOff,
  powerOn,
  rebuild,
  writing,
} from '../world/actions.ts';
import { DATA_DIR } from '../world/setup.ts';
import { feature, WHOLE_LOG } from './feature.ts';
import { quiet } from './steps/clients.ts';
import { leavesUnchanged, type Role, stateAt, storeAt } from './steps/clusters.ts';
import { exitsWith } from './steps/commands.ts';
import { removeFile } from './steps/files.ts';
import { until, WAIT_MS, wait } from './steps/flow.ts';
import {
  CHECKPOINT_PREFIX,
  churn,
  keysAt,
  numbered,
  outgrowLog,
  put,
  remove,
} from './steps/keys.ts';
import { putLeased, revoke } from './steps/leases.ts';
import { serviceOf } from './steps/machines.ts';
import { removeLearner } from './steps/members.ts';
import { firewall, readyzIs, TO_LEARNER, TO_PEER_PORT } from './steps/network.ts';
import { beforeFirstStart } from './steps/pairs.ts';
import { freeze, kill, reboot, start, startAll, thaw } from './steps/power.ts';
import { refusesPromotion } from './steps/promotions.ts';
import {
  catchesUp,
  differOnlyIn,
  snapshotsSent,
  untilEqual,
  withSnapshots,
} from './steps/replication.ts';
import { statusOf, untilError, untilReplicating, untilStatus } from './steps/status.ts';

/* A mirror's first copy, and its catch-up. */

const bulkKeys = (from: number, to: number): string[] => numbered('bulk/', from, to, 3);
/** Unlike `fill`, it takes a revision and a log entry for each key. */
const putBulk =
  (role: Role, from: number, to: number, value = 'v'): Action =>
  stage =>
    Promise.all(bulkKeys(from, to).map(key => put(role, key, value)(stage)));

/** Checks which of the applications' keys are put and deleted at the standby during the actions. */
const writesOnly =
  (
    expected: { puts?: readonly string[]; deletes: readonly string[] },
    ...actions: Action[]
  ): Action =>
  async stage => {
    const { revision } = storeAt(stage, 'standby');
    await inTurn(...actions)(stage);
    const rows = storeAt(stage, 'standby')
      .rowsAfter(revision)
      .filter(({ kv }) => !kv.key.startsWith(CHECKPOINT_PREFIX));
    const keys = (areDeleted: boolean): string[] =>
      rows
        .filter(({ isTombstone }) => isTombstone === areDeleted)
        .map(({ kv }) => kv.key)
        .sort();
    assert.deepEqual(keys(true), expected.deletes);
    if (expected.puts !== undefined) assert.deepEqual(keys(false), expected.puts);
  };

/** Stops the service during the changes, so that only a snapshot can bring them. */
const bySnapshot = (...changes: Action[]): Action =>
  inTurn(powerOff, ...changes, outgrowLog, withSnapshots(1, powerOn, untilReplicating));

const needsNoOperator = untilStatus(
  ({ verdict, saves }) =>
    verdict?.state === 'good' && saves?.every(({ kind }) => kind === 'catch-up') === true,
);
feature(
  'catch-up',
  'a long outage needs no operator',
  ['mirror', 'watch', 'mirror-ha'],
  [writing, kill('instances'), outrunLog, outrunLog, startAll, needsNoOperator],
);
feature(
  'catch-up-without-directory',
  'a lost directory needs no operator',
  ['mirror', 'watch'],
  [writing, powerOff, loseDirectory, outrunLog, outrunLog, powerOn, needsNoOperator],
);

feature(
  'second-snapshot',
  'a second snapshot replaces one that the standby has only in part',
  ['mirror'],
  [
    beforeFirstStart,
    putBulk('primary', 0, 400),
    option('max-txn-ops', 16),
    async stage => {
      serviceOf(stage).start();
      await stage.world.until(() => keysAt(stage, 'standby').length > 50, WAIT_MS, 1);
      assert(keysAt(stage, 'standby').length < 350);
    },
    freeze('standby'),
    powerOff,
    remove('primary', 'bulk/000', 'bulk/020'),
    putBulk('primary', 380, 420, 'changed'),
    async stage => {
      const before = snapshotsSent(stage);
      await inTurn(
        powerOn,
        until(() => snapshotsSent(stage) > before),
        wait(2),
      )(stage);
    },
    thaw('standby'),
    catchesUp,
    untilStatus(({ destination }) => destination.consistent),
  ],
);

/** Afterwards, the data directory has nothing but the state from before `missed`. */
const withStaleState =
  (missed: Action): Action =>
  async stage => {
    const service = serviceOf(stage);
    const disk = service.disk.copy();
    for (const path of disk.below(DATA_DIR))
      if (!`${path}/`.startsWith(`${DATA_DIR}/state/`)) disk.remove(path);
    await inTurn(missed, powerOff)(stage);
    stage.judge.destroy(undefined, () => service.replaceDisk(disk));
  };

feature(
  'leases-before-snapshot',
  "the standby's leases stay alive while a stale state waits for a snapshot",
  ['mirror'],
  [
    quiet,
    option('lease-ttl-floor', 0),
    reboot,
    putLeased('primary', 'leased', 20, 1n),
    untilEqual,
    powerOff,
    withStaleState(inTurn(powerOn, put('primary', 'later'), catchesUp)),
    outgrowLog,
    firewall([/\/raft\/snapshot$/, 'timeout']),
    powerOn,
    wait(25),
    differOnlyIn('churn', 'leased'),
    async stage => assert(storeAt(stage, 'standby').get('leased')),
    firewall(),
    catchesUp,
    until(stage => !stateAt(stage, 'standby').leases.has(1n)),
  ],
);

feature(
  'snapshot-cannot-arrive',
  'a snapshot that cannot arrive is reported as lag, and blocks a promotion',
  ['mirror'],
  [
    quiet,
    firewall([TO_LEARNER, 'refusal'], [TO_PEER_PORT, 'refusal']),
    churn('primary', 100),
    firewall([TO_LEARNER, 'refusal']),
    untilStatus(({ phase, lag }) => phase === 'catching-up' && lag.entries > 80),
    readyzIs(503),
    untilError('PEER_NOT_DIALED'),
    async stage => {
      const { ready, hindrances } = await refusesPromotion(
        'promote --dry-run',
        'PROMOTE_BEHIND',
      )(stage);
      assert.deepEqual([ready, hindrances.map(({ code }) => code)], [false, ['PROMOTE_BEHIND']]);
    },
    firewall(),
    catchesUp,
  ],
);

/** The standby has half of the primary's keys, some with other values, and one of its own. */
const withForeignKeys = inTurn(
  beforeFirstStart,
  putBulk('primary', 0, 40),
  putBulk('standby', 0, 10),
  putBulk('standby', 10, 20, 'other'),
  put('standby', 'foreign'),
);

feature(
  'seed-refused',
  'a first snapshot is not written to a standby that has keys',
  ['mirror'],
  [
    withForeignKeys,
    leavesUnchanged('standby', powerOn, exitsWith('DEST_NOT_EMPTY')),
    option('on-nonempty', 'prune'),
  ],
);
feature(
  'merged-snapshot',
  "a merge replicates the primary's deletes, although a lease was lost meanwhile",
  ['mirror'],
  [
    withForeignKeys,
    putLeased('primary', 'leased', 600, 1n),
    option('on-nonempty', 'merge'),
    powerOn,
    differOnlyIn('foreign'),
    bySnapshot(revoke('standby', 1n), remove('primary', 'bulk/000', 'bulk/015')),
    differOnlyIn('foreign'),
  ],
);

const exactTtls = inTurn(quiet, option('lease-ttl-floor', 0), reboot);
const hasLeases =
  (...expected: (readonly [id: bigint, ttl: number])[]): Action =>
  async stage => {
    const leases = [...stateAt(stage, 'standby').leases.values()];
    assert.deepEqual(new Map(leases.map(({ id, ttl }) => [id, ttl])), new Map(expected));
  };

feature(
  'snapshot-of-leases',
  'a snapshot repairs leases that were kept, revoked, or lost at the standby',
  ['mirror'],
  [
    exactTtls,
    putLeased('primary', 'kept', 600, 1n),
    put('primary', 'detached', '1', 1n),
    putLeased('primary', 'revoked', 600, 2n),
    putLeased('primary', 'lost', 600, 3n),
    untilEqual,
    bySnapshot(put('primary', 'detached'), revoke('primary', 2n), revoke('standby', 3n)),
    untilEqual,
    hasLeases([1n, 600], [3n, 600]),
  ],
);
feature(
  'snapshot-of-new-ttl',
  'a snapshot gives a recreated lease its TTL, without deleting its key',
  ['mirror'],
  [
    exactTtls,
    putLeased('primary', 'leased', 600, 1n),
    untilEqual,
    writesOnly(
      { deletes: [] },
      bySnapshot(revoke('primary', 1n), putLeased('primary', 'leased', 300, 1n)),
      untilEqual,
    ),
    hasLeases([1n, 300]),
  ],
);
feature(
  'snapshot-of-renamed-prefix',
  'a snapshot changes only the renamed prefix at the standby',
  ['mirror'],
  [
    beforeFirstStart,
    putBulk('primary', 0, 30),
    put('standby', 'bulk/000', 'stays'),
    option('prefix', ['bulk/']),
    option('dest-prefix', 'copy/'),
    option('exclude-prefix', ['bulk/01']),
    powerOn,
    untilReplicating,
    bySnapshot(remove('primary', 'bulk/000', 'bulk/005'), putBulk('primary', 5, 35, 'changed')),
    async stage => {
      const copies = [...bulkKeys(5, 10), ...bulkKeys(20, 35)].map(key => [
        key.replace('bulk/', 'copy/'),
        'changed 0',
      ]);
      const contents = keysAt(stage, 'standby').map(({ key, value, lease }) => [
        key,
        `${value} ${lease}`,
      ]);
      assert.deepEqual(contents, [['bulk/000', 'stays 0'], ...copies]);
    },
    // The judge expects a standby with the applications' keys.
    ...['prefix', 'dest-prefix', 'exclude-prefix'].map(name => option(name, undefined)),
    powerOff,
    loseDirectory,
    rebuild('standby', 'new ID'),
    powerOn,
  ],
);

const withoutDirectoryAndLearner = inTurn(
  quiet,
  putBulk('primary', 0, 40),
  untilEqual,
  wait(2),
  powerOff,
  loseDirectory,
  removeLearner,
);

feature(
  'new-learner-from-snapshot',
  'a new learner writes only what differs from its snapshot',
  ['mirror'],
  [
    withoutDirectoryAndLearner,
    remove('primary', 'bulk/000', 'bulk/005'),
    putBulk('primary', 5, 10, 'changed'),
    outgrowLog,
    writesOnly(
      { puts: [...bulkKeys(5, 10), 'churn'], deletes: bulkKeys(0, 5) },
      withSnapshots(1, powerOn, catchesUp),
    ),
  ],
);
feature(
  'new-learner-from-log',
  'a new learner writes nothing twice if it gets the whole log',
  ['mirror'],
  [
    withoutDirectoryAndLearner,
    writesOnly({ puts: [], deletes: [] }, withSnapshots(0, powerOn, catchesUp)),
    async stage => assert.equal((await statusOf(stage)).destination.operations, 0),
  ],
  WHOLE_LOG,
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
    removeFile(`${DATA_DIR}/state`),
    async ({ world }) => world.network.partition(world.standby.members, world.services, 10_000),
    start('s0'),
    untilStatus(({ source }) => source.leader !== '0'),
    untilReplicating,
    async stage => {
      const { lag } = await untilStatus(() => true)(stage);
      assert.deepEqual(lag, { entries: 0, bytes: 0, seconds: 0 });
    },
  ],
  WHOLE_LOG,
);

const restartsBothBehindTheLog = [
  kill('instances'),
  kill('standby'),
  outrunLog,
  outrunLog,
  start('standby'),
  start('s0'),
  wait(1),
  start('s1'),
  untilEqual,
];
feature(
  'reseeding-beside-passive-instance',
  "the save of a restarted standby borrows the passive instance's only virtual member",
  ['replica-ha'],
  restartsBothBehindTheLog,
);
feature(
  'reseeding-beside-passive-instance-with-auth',
  'instances that each need a login for the save do not take turns forever',
  ['replica-ha'],
  restartsBothBehindTheLog,
  { auth: 'from the start' },
);
