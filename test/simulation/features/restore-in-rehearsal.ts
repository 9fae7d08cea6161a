import assert from 'node:assert/strict';
import { required } from '../../../src/base/util/required.ts';
import { RELEASES } from '../etcd/cluster.ts';
import type { REPLACEMENTS } from '../world/accidents.ts';
import {
  type Action,
  inTurn,
  loseDirectory,
  option,
  powerOff,
  powerOn,
  rehearsal,
  writing,
} from '../world/actions.ts';
import { injecting } from '../world/injection.ts';
import type { Stage } from '../world/stage.ts';
import { feature, HA_MODES, MODES } from './feature.ts';
import { stopClients } from './steps/clients.ts';
import { backUpPrimary, memberOf, restore, untilServing } from './steps/clusters.ts';
import {
  ADOPT,
  END_REHEARSAL,
  EXIT_REFUSED,
  expectEnding,
  fails,
  spawn,
  succeeds,
} from './steps/commands.ts';
import { given, times, WAIT_MS, wait } from './steps/flow.ts';
import {
  CHECKPOINT_PREFIX,
  checkpointOf,
  has,
  outgrowLog,
  put,
  putAll,
  untilHas,
  removePrefix,
  type Values,
} from './steps/keys.ts';
import { killProcesses, processOf, serviceOf, whileStopped } from './steps/machines.ts';
import { failOver } from './steps/promotions.ts';
import { kill, killActive, reboot, start, startAll } from './steps/power.ts';
import { rehearse, replicate, TESTED } from './steps/rehearsals.ts';
import { catchesUp } from './steps/replication.ts';
import { nextArgs } from './steps/reversals.ts';
import {
  isGood,
  untilError,
  untilGood,
  untilReceived,
  untilRehearsing,
  untilReplicating,
  untilStatus,
} from './steps/status.ts';

/* Invariant 34 during a rehearsal, when only the data directory has the primary's latest writes. */

const RESET = 'reset --force --yes';
const RESTORED = { before: '1' };
const RECEIVED = { before: '1', lost: '1', during: '1' };

/** The primary goes back to `RESTORED` while the service is stopped, and the actions follow. */
const restoreInRehearsal = (...actions: Action[]): Action =>
  inTurn(
    replicate(RESTORED),
    given(backUpPrimary, backup => [
      replicate({ lost: '1' }),
      rehearse(),
      putAll('standby', TESTED, { test: '1' }),
      putAll('primary', TESTED, { during: '1' }),
      untilReceived,
      whileStopped(restore(backup), ...actions),
    ]),
  );

const serviceRefuses: Action = async stage =>
  expectEnding(await processOf(stage).ended, EXIT_REFUSED);

/** Waits until the standby follows the primary, and returns the command that puts back its save. */
async function undoOfSave(stage: Stage): Promise<readonly string[]> {
  await inTurn(untilReplicating, has('standby', TESTED, RESTORED))(stage);
  const { saves } = await untilStatus(status => status.saves)(stage);
  return required(saves?.[0], 'a save').undo.args;
}

const putsBack = (keys: Values): Action =>
  given(undoOfSave, undo => [succeeds([undo, '--apply']), has('primary', TESTED, keys)]);
const putsBackOnlyByName = (...flags: string[]): Action =>
  given(undoOfSave, undo => [
    fails([undo, ...flags, '--apply'], 'CONFIG_INVALID'),
    has('primary', TESTED, RESTORED),
    succeeds([undo, ...flags, '--json'], `"key":"${TESTED}lost"`),
    succeeds([undo, ...flags, `--apply --key=${TESTED}lost`]),
    has('primary', TESTED, { ...RESTORED, lost: '1' }),
  ]);

feature(
  'rehearsal-ends-with-received',
  'after a restore of the primary, the rehearsal ends with all that was received',
  ['replica'],
  [
    restoreInRehearsal(),
    untilStatus(
      status =>
        /DIVERGED|MISMATCH/.test(status.verdict?.code ?? '') &&
        nextArgs(status).join(' ').startsWith('rehearse --end'),
    ),
    stage => Promise.all([serviceRefuses(stage), succeeds(END_REHEARSAL)(stage)]),
    has('standby', TESTED, RECEIVED),
    whileStopped(succeeds(`${ADOPT} --force`)),
    putsBack(RECEIVED),
  ],
);
feature(
  'stopped-rehearsal-ends-with-received',
  'a rehearsal that is ended without the service keeps all that was received, and refuses a resync',
  ['watch'],
  [
    // `undo --saved` would skip a client's leased key.
    stopClients,
    wait(15),
    restoreInRehearsal(succeeds(END_REHEARSAL), fails('resync', 'PROMOTE_UNDER_WAY')),
    serviceRefuses,
    has('standby', TESTED, RECEIVED),
    whileStopped(succeeds('resync')),
    putsBack(RECEIVED),
  ],
);
feature(
  'resync-in-end-of-rehearsal',
  "the test's writes are not put back after a resync that interrupts the end of the rehearsal",
  ['watch'],
  [
    restoreInRehearsal(
      succeeds(END_REHEARSAL),
      fails('resync --force', 'PROMOTE_UNDER_WAY'),
      succeeds(RESET),
      succeeds('resync --force'),
    ),
    putsBackOnlyByName(),
  ],
);
feature(
  'prune-of-rehearsal',
  "the test's writes are not put back after --on-nonempty=prune without a checkpoint",
  ['watch'],
  [
    option('on-nonempty', 'prune'),
    reboot,
    restoreInRehearsal(removePrefix('standby', CHECKPOINT_PREFIX), succeeds(RESET)),
    // Without a checkpoint or a local copy, nothing shows that the saved key came from the primary.
    putsBackOnlyByName('--overwrite-changed'),
  ],
);

/** The primary goes back to disks that lack a received write, and outruns its log while the service is stopped. */
const losesReceived =
  (how: 'forced' | 'rolled back'): Action =>
  async stage => {
    const { world, judge } = stage;
    const image = world.primary.image();
    const goBack: Action = async () => {
      judge.destroy(world.primary, () => {
        world.primary.rollBack(image);
        if (how === 'forced') world.primary.forceNewCluster(memberOf(stage, 'primary'));
      });
      world.forgetRetiredMembers();
    };
    await inTurn(
      putAll('primary', TESTED, { during: '1' }),
      untilReceived,
      wait(2),
      whileStopped(goBack, untilServing('primary'), times(40, put('primary', 'later'))),
      wait(30),
    )(stage);
  };
/** The command's result depends on how soon the service notices the loss. */
const endsWithReceived = inTurn(
  stage => spawn(serviceOf(stage), END_REHEARSAL).ended,
  untilHas('standby', TESTED, { ...RESTORED, during: '1' }),
  wait(30),
  has('standby', TESTED, { ...RESTORED, during: '1' }),
);

feature(
  'forced-after-takeover-in-rehearsal',
  "a forced primary's snapshot does not replace the writes that a second learner has received",
  HA_MODES,
  [
    replicate(RESTORED),
    rehearse(),
    wait(10),
    killActive,
    wait(30),
    losesReceived('forced'),
    endsWithReceived,
    start('instances'),
  ],
);
feature(
  'forced-with-learner-in-rehearsal',
  "a forced primary's snapshot does not replace the received writes, although it has kept the learner",
  MODES,
  [
    whileStopped(async ({ world }) => {
      for (const cluster of world.clusters) cluster.release = RELEASES.keepsLearner;
    }),
    untilReplicating,
    times(20, put('primary', 'later')),
    replicate(RESTORED),
    rehearse(),
    losesReceived('forced'),
    endsWithReceived,
  ],
);

feature(
  'snapshot-after-rollback-in-rehearsal',
  "a rolled-back primary's snapshot does not replace the received writes",
  [...MODES, ...HA_MODES],
  [replicate(RESTORED), rehearse(), wait(10), losesReceived('rolled back'), endsWithReceived],
);

/** Expects a failover to have a write that only a snapshot has brought. */
const failsOverFromSnapshot = (outage: (...actions: Action[]) => Action): Action =>
  inTurn(
    rehearse(),
    writing,
    outage(stopClients, putAll('primary', TESTED, { missed: '1' }), outgrowLog),
    untilReceived,
    kill('primary'),
    failOver,
    has('b', TESTED, { missed: '1' }),
    startAll,
  );
/** The last acknowledgements do not reach the leader. */
const whileCutOff =
  (...actions: Action[]): Action =>
  async stage => {
    const { network, services, primary } = stage.world;
    for (const member of primary.members) network.cut(serviceOf(stage), member, 20_000);
    await put('primary', 'unacknowledged')(stage);
    network.partition(services, primary.members, 20_000);
    await inTurn(...actions, wait(20))(stage);
  };

feature(
  'snapshot-after-stop-in-rehearsal',
  'a rehearsal accepts the snapshot of a leader that has the received writes',
  MODES,
  [failsOverFromSnapshot(whileStopped)],
);
feature(
  'snapshot-after-cut-in-rehearsal',
  'a rehearsal accepts the snapshot that follows a network outage',
  MODES,
  [failsOverFromSnapshot(whileCutOff)],
);
feature(
  'snapshot-after-election-in-rehearsal',
  "a new leader's snapshot waits for the end of the rehearsal, which needs no decision",
  MODES,
  [
    rehearse(),
    writing,
    stopClients,
    untilReceived,
    whileStopped(kill('primary'), start('primary'), untilServing('primary'), outgrowLog),
    untilError('SNAPSHOT_REFUSED'),
    untilStatus(status => !isGood(status)),
    succeeds(END_REHEARSAL),
    catchesUp,
    untilGood,
  ],
);

/** Kills the service when the standby has lost the test's writes, and does not have the backlog yet. */
const killAfterComparison: Action = async stage => {
  spawn(serviceOf(stage), END_REHEARSAL);
  const isCompared = () => !/"(promoted|seeding)"/.test(checkpointOf(stage).value);
  assert(await stage.world.until(isCompared, WAIT_MS, 1));
  await inTurn(killProcesses, has('standby', TESTED, RESTORED))(stage);
};

feature(
  'restart-before-backlog',
  "a forced primary's snapshot does not replace the received writes after a restart at the rehearsal's end",
  ['mirror'],
  [
    replicate(RESTORED),
    rehearse(),
    losesReceived('forced'),
    killAfterComparison,
    // The snapshot arrives before the standby accepts the backlog.
    injecting('timeout', /^s0 run: request b.*Txn/, wait(30)),
    untilHas('standby', TESTED, { ...RESTORED, during: '1' }),
  ],
);
feature(
  'restart-before-backlog-without-standby',
  'the received writes are also kept if that restart cannot read the checkpoint',
  ['mirror'],
  [
    replicate(RESTORED),
    rehearse(),
    losesReceived('forced'),
    killAfterComparison,
    kill('standby'),
    wait(60),
    start('standby'),
    untilHas('standby', TESTED, { ...RESTORED, during: '1' }),
  ],
);

/** The primary's disks go back to before `actions` while the service is off, and it outruns its log. */
const goesBackAfter =
  (accident: keyof typeof REPLACEMENTS, ...actions: Action[]): Action =>
  async stage => {
    const { world, judge } = stage;
    const image = world.primary.image();
    await inTurn(...actions)(stage);
    world.note(accident);
    judge.destroy(world.primary, () => {
      world.primary.rollBack(image);
      if (accident !== 'disks rolled back')
        world.primary.forceNewCluster(memberOf(stage, 'primary'));
    });
    world.forgetRetiredMembers();
    await inTurn(untilServing('primary'), times(40, put('primary', 'later')), powerOn)(stage);
  };
const rehearseAndLoseLog = inTurn(
  writing,
  rehearsal,
  powerOff,
  async ({ world }) => world.note('directory lost'),
  loseDirectory,
);

feature(
  'forced-without-log-in-rehearsal',
  'the end of a rehearsal whose log is lost warns that the primary may have been forced',
  ['replica'],
  [
    goesBackAfter('forced from an older disk', rehearseAndLoseLog),
    untilRehearsing,
    wait(10),
    succeeds(
      END_REHEARSAL,
      /--force-new-cluster\. The standby's former data is in \S+snapshot\.db/,
    ),
  ],
);
feature(
  'rolled-back-without-log-in-rehearsal',
  'the end of a rehearsal whose log is lost saves the data that a rollback has taken from the primary',
  ['replica'],
  [goesBackAfter('disks rolled back', rehearseAndLoseLog)],
);
feature(
  'merge-set-in-rehearsal',
  "--on-nonempty=merge that is set during a rehearsal does not keep the test's keys",
  ['mirror', 'watch'],
  [
    replicate(RESTORED),
    rehearse(),
    putAll('standby', TESTED, { test: '1' }),
    option('on-nonempty', 'merge'),
    reboot,
    untilRehearsing,
    succeeds(END_REHEARSAL),
    untilReplicating,
    has('standby', TESTED, RESTORED),
  ],
);
