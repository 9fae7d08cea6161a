import assert from 'node:assert/strict';
import { required } from '../../../src/base/util/required.ts';
import {
  type Action,
  inTurn,
  loseDirectory,
  option,
  outrunLog,
  powerOff,
  powerOn,
  writing,
} from '../world/actions.ts';
import { APP_PREFIX, DATA_DIR } from '../world/setup.ts';
import { feature, WHOLE_LOG } from './feature.ts';
import { clientsWrite, stopClients } from './steps/clients.ts';
import { leaderOf, memberOf, revisionAt, storeAt } from './steps/clusters.ts';
import { EXIT_REFUSED, FAILOVER, fails, must } from './steps/commands.ts';
import { removeFile } from './steps/files.ts';
import { until, wait } from './steps/flow.ts';
import { dataAt, put, putLarge } from './steps/keys.ts';
import { logging } from './steps/logs.ts';
import { serviceOf } from './steps/machines.ts';
import {
  addMember,
  keepingLearner,
  learnersAt,
  loseMemberDisk,
  membersAt,
  removeLearner,
} from './steps/members.ts';
import { firewall, readyzIs } from './steps/network.ts';
import { freeze, kill, reboot, start, startAll, thaw } from './steps/power.ts';
import { failOver } from './steps/promotions.ts';
import { untilEqual } from './steps/replication.ts';
import { statusOf, untilGood, untilReceived, untilStatus } from './steps/status.ts';

/* The members of a replica. */

const RECORD = `${DATA_DIR}/standby.json`;
const LAST = `${APP_PREFIX}last`;
const SEEDING = 'seeding the standby from a snapshot';

/** Expects that exactly these members of the standby install a snapshot during the actions. */
const installing =
  (names: readonly string[], ...actions: Action[]): Action =>
  async stage => {
    const installed: string[] = [];
    stage.world.listeners.add((event, { name }) => {
      if (event === 'installs snapshot') installed.push(name);
    });
    await inTurn(...actions)(stage);
    assert.deepEqual(installed.sort(), names);
  };

/* Lost state. */

feature(
  'replica-member-loses-disk',
  'only the member that has lost its disk gets a snapshot',
  ['replica'],
  [
    async stage => memberOf(stage, 'standby').crash(),
    loseMemberDisk,
    writing,
    logging(0, SEEDING, installing(['b1'], startAll, untilEqual)),
  ],
  { sizes: [1, 3], ...WHOLE_LOG },
);
feature(
  'replica-record-lost',
  'the members are seeded again when standby.json is lost',
  ['replica'],
  [powerOff, removeFile(RECORD), writing, logging(1, SEEDING, powerOn, untilEqual)],
  WHOLE_LOG,
);
feature(
  'replica-record-stale',
  'a stale copy of standby.json is detected',
  ['replica'],
  [
    async stage => {
      const { disk } = serviceOf(stage);
      const stale = required(disk.text(RECORD), 'a record');
      await inTurn(powerOff, writing, powerOn, untilEqual, writing, powerOff)(stage);
      disk.put(RECORD, stale);
    },
    logging('some', 'STANDBY_BEGINS_ANEW', powerOn, untilEqual),
  ],
  WHOLE_LOG,
);
feature(
  'replica-second-process',
  'a second process on the same ports exits without adding a learner to the primary',
  ['replica'],
  [
    keepingLearner(
      fails('run --config=/config.yaml --data-dir=/other --http-listen=s0:9381', 'LISTEN_FAILED'),
    ),
  ],
);

/* Outages that need no operator. */

/** A virtual member's name has the ID of the learner. */
const listsLearner = until(stage =>
  membersAt(stage, 'standby').some(({ name }) =>
    name.endsWith(`${learnersAt(stage, 'primary')[0]}`),
  ),
);

for (const [name, what, interruption, saved] of [
  ['outage', 'an outage', inTurn(), []],
  ['directory', 'a lost directory', loseDirectory, []],
  ['learner', 'a removed learner', removeLearner, ['catch-up']],
] as const)
  feature(
    `reseeding-after-${name}`,
    `${what} ends in one snapshot, and needs no operator`,
    ['replica'],
    [
      powerOff,
      interruption,
      clientsWrite(30),
      logging(0, 'STANDBY_OVERWRITTEN', installing(['b1'], powerOn, untilEqual, listsLearner)),
      untilGood,
      async stage => {
        const { saves = [] } = await statusOf(stage);
        assert.deepEqual(
          saves.map(({ kind }) => kind),
          saved,
        );
      },
    ],
  );

/* What the log keeps for the members. */

const smallLog = option('log-max-size', '2MiB');
const untilLogIsFull = untilStatus(({ log_full }) => log_full === true);
const writeLast = put('primary', LAST, 'written');
const failOverWithLast = inTurn(start('standby'), failOver, async stage =>
  assert.equal(dataAt(stage, 'primary').get(LAST), 'written'),
);
const restartPrimary = inTurn(kill('primary'), start('primary'), wait(3));

feature(
  'failover-after-standby-outage',
  'a failover has the writes from an outage of the standby',
  ['replica'],
  [
    smallLog,
    reboot,
    stopClients,
    kill('standby'),
    putLarge(13),
    writeLast,
    untilReceived,
    kill('primary'),
    // Nothing may be trimmed meanwhile.
    wait(10),
    failOverWithLast,
    startAll,
  ],
  WHOLE_LOG,
);

/** While the standby is down, the primary's leader sends a snapshot in place of entries. */
const replaceLog = inTurn(
  smallLog,
  reboot,
  stopClients,
  kill('standby'),
  putLarge(25),
  untilLogIsFull,
  writeLast,
  // A new leadership probes the learner, and so finds out that it is behind.
  restartPrimary,
  outrunLog,
  untilReceived,
);

for (const [name, members, meanwhile] of [
  ['after-restart', ['b1'], reboot],
  ['one-member', ['b1'], inTurn()],
  ['three-members', ['b1', 'b2', 'b3'], inTurn()],
] as const)
  feature(
    `failover-from-saved-snapshot-${name}`,
    `a failover sends the snapshot that has replaced the log: ${name}`,
    ['replica'],
    [replaceLog, kill('primary'), meanwhile, installing(members, failOverWithLast), startAll],
    { sizes: [1, members.length] },
  );
feature(
  'late-failover-from-saved-snapshot',
  'a failover does not wait for the back-off of the failed attempts to reseed',
  ['replica'],
  [
    replaceLog,
    kill('primary'),
    start('standby'),
    wait(190),
    async stage => {
      const startMs = stage.world.now;
      await failOver(stage);
      assert(stage.world.now - startMs < 20_000, 'the failover has waited');
    },
    startAll,
  ],
);
feature(
  'refused-saved-snapshot',
  'a failover does not end replication if the standby refuses the snapshot',
  ['replica'],
  [
    replaceLog,
    firewall([/^b1:2380\/raft\/snapshot/, 'refusal']),
    start('standby'),
    wait(20),
    kill('primary'),
    fails(FAILOVER, EXIT_REFUSED, 'PROMOTE_INCONSISTENT'),
    firewall(),
    startAll,
    untilEqual,
  ],
);
feature(
  'full-log-at-start',
  'a log that is full at startup is drained, with a snapshot only for a member that has lost its disk',
  ['replica'],
  [
    stopClients,
    putLarge(25),
    untilEqual,
    powerOff,
    putLarge(10),
    smallLog,
    installing([], powerOn, untilEqual),
    kill('standby'),
    loseMemberDisk,
    putLarge(30),
    untilLogIsFull,
    installing(['b1'], start('standby'), untilEqual),
  ],
  WHOLE_LOG,
);

/* Changes at the primary. */

const replaceOnlyMember: Action = async stage => {
  const { world, clients } = stage;
  const { primary } = world;
  const old = required(primary.members[0], 'a member');
  await addMember('primary', 'b2')(stage);
  await world.sleep(5_000);
  await clients.clientOf(primary).removeMember(old.id);
  await world.sleep(1_000);
  primary.retire(old);
  await world.sleep(5_000);
};

feature(
  'new-primary-member-replaced',
  "the new primary's only member is replaced, with the options unchanged",
  ['replica'],
  [
    must('switchover'),
    untilGood,
    stopClients,
    replaceOnlyMember,
    writeLast,
    untilEqual,
    // Only the new member's client port can report the revision of that write.
    stage => {
      const { revision } = storeAt(stage, 'primary');
      return untilStatus(({ positions }) => positions.source_revision >= revision)(stage);
    },
    reboot,
    untilGood,
    must('switchover'),
  ],
);
feature(
  'primary-just-lost',
  'a primary that has just been lost is not taken for a standby that does not apply',
  ['replica'],
  [
    // The standby keeps its leader for five times this long, and its reads time out meanwhile.
    option('source-election-timeout', '20s'),
    reboot,
    untilGood,
    kill('primary'),
    untilStatus(({ replica }) => (replica?.problems?.length ?? 0) > 0),
    async stage => {
      const problems = (await statusOf(stage)).replica?.problems;
      assert.deepEqual(
        problems?.map(({ code }) => code),
        ['STANDBY_UNCOMPARED'],
      );
    },
    startAll,
  ],
);

/* A client of the standby. */

const forwardWrites = inTurn(stopClients, option('forward-writes', true), reboot, untilGood);
const untilStandbyHasLeader = (isExpected: boolean): Action =>
  until(stage => memberOf(stage, 'standby').hasLeader === isExpected);

feature(
  'leader-follows-primary',
  'a standby that has lost the primary loses its leader, recovers, and can be promoted',
  ['replica'],
  [
    forwardWrites,
    freeze('primary'),
    untilStandbyHasLeader(false),
    readyzIs(503),
    thaw('primary'),
    untilStandbyHasLeader(true),
    put('standby', LAST, 'written'),
    readyzIs(200),
    kill('primary'),
    untilStandbyHasLeader(false),
    failOver,
    async stage => assert(revisionAt(stage, 'primary') > 1_000),
    startAll,
  ],
);
feature(
  'forwarded-write-in-election',
  'a write at the standby waits while the primary elects a leader',
  ['replica'],
  [
    forwardWrites,
    async stage => {
      const { world } = stage;
      const leader = leaderOf(stage, 'primary');
      const others = world.primary.members.filter(member => member !== leader);
      for (const member of others) member.freeze();
      leader.crash();
      await world.sleep(1_500);
      const written = put('standby', LAST, 'written')(stage);
      for (const member of others) member.thaw();
      await written;
    },
    startAll,
  ],
  { sizes: [3, 1] },
);
