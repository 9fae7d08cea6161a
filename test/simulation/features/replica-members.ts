import assert from 'node:assert/strict';
import { required } from '../../../src/base/util/required.ts';
import { type IncomingMessage, request } from '../edge/http.ts';
import { EMPTY_STATE } from '../etcd/applied-state.ts';
import { peerUrlOf } from '../etcd/member.ts';
import { MemberStorage } from '../etcd/member-storage.ts';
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
import type { Stage } from '../world/stage.ts';
import { feature } from './feature.ts';
import {
  LONG_LOG,
  learnersOf,
  logging,
  put,
  times,
  untilEqual,
  untilGood,
  writeLarge,
} from './instances.ts';
import {
  dataAt,
  failOver,
  must,
  restart,
  startAll,
  statusOf,
  stopClients,
  stopPrimary,
  untilStatus,
  WAIT_MS,
  wait,
} from './steps.ts';

/* The members of a replica. */

const RECORD = `${DATA_DIR}/standby.json`;
const LAST = `${APP_PREFIX}last`;
const SEEDING = 'seeding the standby from a snapshot';

const stopStandby: Action = async ({ world }) => {
  for (const member of world.standby.members) member.crash();
};
const startStandby: Action = async ({ world }) => {
  for (const member of world.standby.members) member.start();
};
/** The first member of the standby, which must be down, gets an empty data directory. */
const loseDisk: Action = async ({ world, judge }) => {
  const member = required(world.standby.members[0], 'a member');
  const { membership } = member;
  const empty = new MemberStorage(member.id, { index: 0, term: 0 }, { ...EMPTY_STATE, membership });
  judge.destroy(world.standby, () => member.replaceStorage(empty));
};
const write = (count: number): Action => times(count, ({ clients }) => clients.write());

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
    async ({ world }) => world.standby.members[0]?.crash(),
    loseDisk,
    writing,
    logging(0, SEEDING, installing(['b1'], startAll, untilEqual)),
  ],
  { sizes: [1, 3], ...LONG_LOG },
);
feature(
  'replica-record-lost',
  'the members are seeded again when standby.json is lost',
  ['replica'],
  [
    powerOff,
    async ({ operator }) => operator.service.disk.remove(RECORD),
    writing,
    logging(1, SEEDING, powerOn, untilEqual),
  ],
  LONG_LOG,
);
feature(
  'replica-record-stale',
  'a stale copy of standby.json is detected',
  ['replica'],
  [
    async stage => {
      const { disk } = stage.operator.service;
      const stale = required(disk.text(RECORD), 'a record');
      await inTurn(powerOff, writing, powerOn, untilEqual, writing, powerOff)(stage);
      disk.put(RECORD, stale);
    },
    logging('some', 'STANDBY_BEGINS_ANEW', powerOn, untilEqual),
  ],
  LONG_LOG,
);
feature(
  'replica-second-process',
  'a second process on the same ports exits without adding a learner to the primary',
  ['replica'],
  [
    async stage => {
      const learners = learnersOf(stage);
      const args = ['run', '--config=/config.yaml', '--data-dir=/other', '--http-listen=s0:9381'];
      const { exitCode, code } = await stage.operator.service.run(args);
      assert.deepEqual([exitCode, code], [3, 'LISTEN_FAILED']);
      assert.deepEqual(learnersOf(stage), learners);
    },
  ],
);

/* Outages that need no operator. */

const removeLearner: Action = stage =>
  stage.clients.clientOf(stage.world.primary).removeMember(required(learnersOf(stage)[0], 'one'));
/** A virtual member's name has the ID of the learner. */
const listsLearner: Action = async stage => {
  const { world } = stage;
  const isListed = () =>
    [...world.stateOf(world.standby).membership.members.values()].some(({ name }) =>
      name.endsWith(`${learnersOf(stage)[0]}`),
    );
  assert.ok(await world.until(isListed, WAIT_MS));
};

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
      write(30),
      logging(0, 'STANDBY_OVERWRITTEN', installing(['b1'], powerOn, untilEqual, listsLearner)),
      untilGood,
      async ({ operator }) => {
        const { saves = [] } = required(await statusOf(operator.service), 'a status');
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
const failOverWithLast = inTurn(startStandby, failOver, async (stage: Stage) =>
  assert.equal(dataAt(stage, stage.world.primary).get(LAST), 'written'),
);
const restartPrimary = inTurn(
  stopPrimary,
  async ({ world }) => world.primary.members[0]?.start(),
  wait(3),
);
const untilReceived: Action = async stage => {
  const { applied } = required(stage.world.primary.leader, 'a leader');
  await untilStatus(({ positions }) => positions.durable >= applied)(stage);
};

feature(
  'failover-after-standby-outage',
  'a failover has the writes from an outage of the standby',
  ['replica'],
  [
    smallLog,
    restart,
    stopClients,
    stopStandby,
    writeLarge(13),
    writeLast,
    untilReceived,
    stopPrimary,
    // Nothing may be trimmed meanwhile.
    wait(10),
    failOverWithLast,
    startAll,
  ],
  LONG_LOG,
);
for (const [name, members, meanwhile] of [
  ['after-restart', ['b1'], restart],
  ['one-member', ['b1'], inTurn()],
  ['three-members', ['b1', 'b2', 'b3'], inTurn()],
] as const)
  feature(
    `failover-from-saved-snapshot-${name}`,
    `a failover sends the snapshot that has replaced the log: ${name}`,
    ['replica'],
    [
      smallLog,
      restart,
      stopClients,
      stopStandby,
      writeLarge(25),
      untilLogIsFull,
      writeLast,
      // A new leadership probes the learner, and so finds out that it is behind.
      restartPrimary,
      outrunLog,
      untilReceived,
      stopPrimary,
      meanwhile,
      installing(members, failOverWithLast),
      startAll,
    ],
    { sizes: [1, members.length] },
  );
feature(
  'full-log-at-start',
  'a log that is full at startup is drained, with a snapshot only for a member that has lost its disk',
  ['replica'],
  [
    stopClients,
    writeLarge(25),
    untilEqual,
    powerOff,
    writeLarge(10),
    smallLog,
    installing([], powerOn, untilEqual),
    stopStandby,
    loseDisk,
    writeLarge(30),
    untilLogIsFull,
    installing(['b1'], startStandby, untilEqual),
  ],
  LONG_LOG,
);

/* Changes at the primary. */

const replaceOnlyMember: Action = async ({ world, clients }) => {
  const { primary } = world;
  const old = required(primary.members[0], 'a member');
  const added = await clients.clientOf(primary).addMember(peerUrlOf('b2'));
  assert.ok(added.outcome === 'acknowledged');
  primary.join(required(added.response.member, 'the member').id, 'b2');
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
      const { revision } = stage.world.stateOf(stage.world.primary).store;
      return untilStatus(({ positions }) => positions.source_revision >= revision)(stage);
    },
    restart,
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
    restart,
    untilGood,
    stopPrimary,
    untilStatus(({ replica }) => (replica?.problems?.length ?? 0) > 0),
    async ({ operator }) => {
      const problems = (await statusOf(operator.service))?.replica?.problems;
      assert.deepEqual(
        problems?.map(({ code }) => code),
        ['STANDBY_UNCOMPARED'],
      );
    },
    startAll,
  ],
);

/* A client of the standby. */

const forwardWrites = inTurn(stopClients, option('forward-writes', true), restart, untilGood);
const readyzIs =
  (expected: number): Action =>
  async () => {
    const { statusCode } = await new Promise<IncomingMessage>((resolve, reject) => {
      const get = request('http://s0:9380/readyz', { method: 'GET', headers: {} });
      get.on('response', resolve).on('error', reject).end();
    });
    assert.equal(statusCode, expected);
  };
const untilStandbyHasLeader =
  (isExpected: boolean): Action =>
  async ({ world }) => {
    const isMet = () => world.standby.members[0]?.hasLeader === isExpected;
    assert.ok(await world.until(isMet, WAIT_MS));
  };

feature(
  'leader-follows-primary',
  'a standby that has lost the primary loses its leader, recovers, and can be promoted',
  ['replica'],
  [
    forwardWrites,
    async ({ world }) => world.primary.members[0]?.freeze(),
    untilStandbyHasLeader(false),
    readyzIs(503),
    async ({ world }) => world.primary.members[0]?.thaw(),
    untilStandbyHasLeader(true),
    put('standby', LAST, 'written'),
    readyzIs(200),
    stopPrimary,
    untilStandbyHasLeader(false),
    failOver,
    async ({ world }) => assert.ok(world.stateOf(world.primary).store.revision > 1_000),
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
      const leader = required(world.primary.leader, 'a leader');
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
