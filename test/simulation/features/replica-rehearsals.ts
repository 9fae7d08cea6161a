import assert from 'node:assert/strict';
import type { Status } from '../../../src/server/status/status.ts';
import type { ClusterImage } from '../etcd/cluster.ts';
import { type Action, inTurn, powerOff, rebuild, recovery } from '../world/actions.ts';
import type { Service } from '../world/service.ts';
import { DATA_DIR, type Setup } from '../world/setup.ts';
import type { Stage } from '../world/stage.ts';
import { feature } from './feature.ts';
import { quiet } from './steps/clients.ts';
import type { Role } from './steps/clusters.ts';
import {
  ACCEPT_INCOMPLETE,
  begin,
  END_REHEARSAL,
  EXIT_REFUSED,
  EXIT_USAGE,
  FAILOVER,
  json,
  must,
  REHEARSE,
  run,
  STANDBY_ONLY,
  spawn,
  UNDO,
} from './steps/commands.ts';
import { until, untilSame, wait } from './steps/flow.ts';
import { put, putAll, send, valuesAt, valuesIn } from './steps/keys.ts';
import { grant } from './steps/leases.ts';
import { addMachine, processOf, serviceOf } from './steps/machines.ts';
import { addMember, membersAt } from './steps/members.ts';
import { withPortTaken } from './steps/network.ts';
import { kill, reboot, startAll } from './steps/power.ts';
import { failOver } from './steps/promotions.ts';
import { untilRecorded } from './steps/reversals.ts';
import {
  instancesOf,
  isGood,
  isRehearsing,
  statusOf,
  untilCanFailOver,
  untilError,
  untilGood,
  untilPromoted,
  untilReceived,
  untilRehearsing,
  untilStatus,
} from './steps/status.ts';

/* A replica's rehearsal, in which both clusters take writes. */

/** Under the prefix "/". */
const SOURCE_DATA = { 'only-source': 'good', shared: 'good' };
/** The first port after the learner's. */
const VIRTUAL_PORT = 2391;
const THREE_MEMBERS = { sizes: [1, 3] } as const;

const replicaFeature = (
  name: string,
  title: string,
  script: readonly Action[],
  changes?: Partial<Setup>,
): void =>
  feature(name, title, ['replica'], [quiet, put('primary', '/shared', 'good'), ...script], changes);

const memberIdsAt = (stage: Stage, role: Role): bigint[] =>
  membersAt(stage, role).map(({ id }) => id);

/** The source takes a write, and an instance receives it. */
const receive = (value = 'good'): Action =>
  inTurn(put('primary', '/only-source', value), untilReceived);
const rehearseAndWrite = inTurn(
  must('rehearse'),
  putAll('standby', '/', { 'only-standby': 'rehearsed', shared: 'rehearsed' }),
);

/** Expects that each member has the source's keys, and none of the test's. */
const hasSourceData =
  (role: Role): Action =>
  async stage => {
    for (const member of stage.world[role].members)
      await untilSame(stage, () => valuesIn(member.state, '/'), SOURCE_DATA);
  };
const undoRehearsal = inTurn(must(UNDO), hasSourceData('standby'));
const failOverAlone = (...flags: string[]): Action =>
  inTurn(kill('primary'), must([FAILOVER, flags]), hasSourceData('primary'), startAll);

/** Expects that the verdict names the remedy, and that the dry run of each flag fails with it. */
const blocks =
  (remedy: string, flags = ['--undo', '--accept-loss']): Action =>
  async stage => {
    const service = serviceOf(stage);
    await untilStatus(
      ({ verdict }) => verdict?.state === 'bad' && verdict.text.includes(remedy),
      service,
    )(stage);
    for (const flag of flags) {
      const { exitCode, stdout, stderr } = await spawn(service, `promote ${flag} --dry-run`).ended;
      assert(exitCode !== 0 && (stdout + stderr).includes(remedy), stdout + stderr);
    }
  };

replicaFeature(
  'rehearsal-saved-by-undo',
  'an undo saves the writes of the standby, and makes the revisions equal again',
  [
    async stage => {
      const { world } = stage;
      const service = serviceOf(stage);
      const members = memberIdsAt(stage, 'primary');
      await inTurn(rehearseAndWrite, receive())(stage);
      for (const [line, code] of Object.entries({
        promote: 'PROMOTE_UNDER_WAY',
        'switchover --yes': 'SWITCHOVER_REFUSED',
        'failback --yes': 'FAILBACK_REFUSED',
      }))
        await run(service, line, code, /rehearse --end/);
      world.standby.hasWatches = true;
      await run(service, UNDO, EXIT_REFUSED, /3 watchers/);
      world.standby.hasWatches = false;
      await inTurn(reboot, untilRehearsing)(stage);

      const { saved } = await json(service, UNDO);
      const lines = service.disk.text(`${saved.folder}/changes.jsonl`)?.trim().split('\n');
      assert.deepEqual(
        lines?.map(line => JSON.parse(line).key),
        ['/only-standby', '/shared'],
      );
      assert.equal(saved.compacted_revision, undefined);
      await hasSourceData('standby')(stage);
      assert.deepEqual(memberIdsAt(stage, 'primary'), members);
      const status = await untilStatus(isGood, service)(stage);
      assert.deepEqual(Object.keys(status.rehearsal ?? {}), [
        'started_at',
        'failover_seconds',
        'ended_at',
      ]);
      assert.equal(stage.judge.findDifference(), undefined);
    },
    must('switchover'),
  ],
  THREE_MEMBERS,
);
replicaFeature(
  'rehearsal-failover-without-member',
  "a failover during a rehearsal has the source's writes, although a member of the standby is down",
  [
    rehearseAndWrite,
    receive(),
    kill('primary'),
    async stage => {
      const { world } = stage;
      const { standby } = world;
      const rehearsed = world.stateOf(standby).store.revision;
      standby.members[2]?.crash();
      await inTurn(reboot, untilRehearsing)(stage);
      await run(serviceOf(stage), `${FAILOVER} --dry-run`);
      await run(serviceOf(stage), UNDO, EXIT_REFUSED, /cannot take over/);
      await failOver(stage);
      assert.deepEqual(valuesAt(stage, 'primary', '/'), SOURCE_DATA);
      assert(world.stateOf(standby).store.revision > rehearsed);
    },
    startAll,
    hasSourceData('primary'),
  ],
  THREE_MEMBERS,
);
replicaFeature(
  'rehearsal-rebuilt-source',
  'a failover during a rehearsal leaves a rebuilt source alone',
  [
    rehearseAndWrite,
    receive(),
    rebuild('primary', 'same ID'),
    failOver,
    hasSourceData('primary'),
    async stage => assert.equal(memberIdsAt(stage, 'standby').length, 1),
  ],
);
replicaFeature(
  'rehearsal-promoted-standby-only',
  "--standby-only promotes a rehearsal's data only with --accept-incomplete",
  [
    async stage => {
      const { world } = stage;
      const service = serviceOf(stage);
      const { standby } = world;
      const lease = await grant('primary', 200)(stage);
      const remainingMs = () => standby.leader?.leading?.lessor?.remainingMs(lease) ?? NaN;
      await inTurn(
        rehearseAndWrite,
        receive(),
        untilStatus(({ rehearsal }) => rehearsal?.leases?.kept === 1),
      )(stage);
      assert(remainingMs() > 200_000);
      const kit = addMachine(stage);

      const running = /seems to be running/;
      await run(kit, STANDBY_ONLY, EXIT_REFUSED, running);
      await run(kit, `${ACCEPT_INCOMPLETE} --dry-run`, 0, running);
      service.running?.crash();
      await service.whileStopped(async () => {
        const { output } = await run(kit, STANDBY_ONLY, EXIT_REFUSED);
        assert.match(output, /add --accept-incomplete/);
        assert.doesNotMatch(output, running);
        assert.doesNotMatch((await run(kit, ACCEPT_INCOMPLETE)).output, /last keepalive/);
        assert(remainingMs() <= 201_000);
        assert.equal((await send('standby', client => client.keepAlive(lease))(stage)).ttl, 200);
      });
      await untilPromoted(stage);
      await run(service, UNDO, EXIT_USAGE, /--cluster-id=/);
      assert.equal(valuesAt(stage, 'standby', '/')['only-standby'], 'rehearsed');
    },
  ],
);

/* Whatever a test does to the standby, the rehearsal can end with the source's data. */

const removeVoter =
  (name: string): Action =>
  async stage => {
    const { world } = stage;
    const { standby } = world;
    const member = standby.members.find(each => each.name === name) ?? assert.fail(name);
    standby.retire(member);
    await world.sleep(3_000);
    await send('standby', client => client.removeMember(member.id))(stage);
  };

/** Of the first standby, without the virtual members. */
const hasVoters =
  (...names: string[]): Action =>
  async stage => {
    const real = membersAt(stage, 'b')
      .map(({ name }) => name)
      .filter(name => /^b\d$/.test(name));
    assert.deepEqual(real.sort(), names);
  };
const rollBack =
  (image: ClusterImage): Action =>
  async ({ world, judge }) =>
    judge.destroy(world.standby, () => world.standby.rollBack(image));

replicaFeature(
  'rehearsal-changes-voters',
  'voters that a test has added or removed stay so',
  [
    rehearseAndWrite,
    removeVoter('b3'),
    addMember('standby', 'b4'),
    wait(3),
    receive(),
    undoRehearsal,
    hasVoters('b1', 'b2', 'b4'),
    receive('earlier'),
    rehearseAndWrite,
    removeVoter('b2'),
    receive(),
    failOverAlone(),
    hasVoters('b1', 'b4'),
    async ({ world }) => world.forgetRetiredMembers(),
  ],
  THREE_MEMBERS,
);
replicaFeature(
  'rehearsal-needs-repair',
  'status names a stopped standby and a taken port, and the rehearsal loses nothing',
  [
    rehearseAndWrite,
    kill('standby'),
    reboot,
    receive('first'),
    blocks('start the members'),
    powerOff,
    withPortTaken('s0', VIRTUAL_PORT, startAll, receive(), blocks('uses the port')),
    untilStatus(({ verdict }) => verdict?.state !== 'bad'),
    async stage => assert(processOf(stage).listeners.has(VIRTUAL_PORT)),
    undoRehearsal,
  ],
);
replicaFeature(
  'rehearsal-erases-standby',
  'a standby that a test has erased is rebuilt once the operator confirms its ID',
  [
    rehearseAndWrite,
    kill('standby'),
    untilCanFailOver('no'),
    rebuild('standby', 'same ID'),
    receive(),
    blocks('--cluster-id=', ['--accept-loss']),
    failOverAlone('--cluster-id=<b>'),
  ],
);
replicaFeature(
  'rehearsal-erases-standby-between-polls',
  '"Can fail over" notices an erased standby whose members look the same as before',
  [
    rehearseAndWrite,
    receive(),
    untilCanFailOver('yes'),
    rebuild('standby', 'same ID'),
    // The record is compared with the standby every 10 s.
    wait(15),
    async stage => {
      const { failover } = await statusOf(stage, serviceOf(stage));
      assert.match(JSON.stringify(failover), /"answer":"no".*--cluster-id=/);
    },
    failOverAlone('--cluster-id=<b>'),
  ],
);
for (const step of ['adopting', 'seeding'])
  replicaFeature(
    `standby-replaced-while-${step}`,
    `an undo that was ${step} ends if the standby has been replaced, and the rehearsal's backlog stays`,
    [
      rehearseAndWrite,
      receive(),
      async stage => {
        const { world, judge } = stage;
        const { id } = world.standby;
        await inTurn(begin(UNDO), untilRecorded(step), kill('instances'))(stage);
        await inTurn(rebuild('standby', 'new ID'), startAll)(stage);
        await blocks('original --initial-cluster')(stage);
        judge.destroy(world.standby, () => world.standby.wipe({ newClusterId: id }));
      },
      wait(3),
      failOverAlone('--cluster-id=<b>'),
    ],
  );
replicaFeature(
  'rehearsal-restores-virtual-members',
  'virtual members that a test has restored replicate again after `reset`',
  [
    stage => inTurn(rehearseAndWrite, rollBack(stage.world.standby.image()))(stage),
    receive(),
    blocks('etcd-syncer reset'),
    async stage => {
      const service = serviceOf(stage);
      const verdict = JSON.stringify((await statusOf(stage, service)).verdict);
      const [, peers] = /--standby-peers=(\S+\d)/.exec(verdict) ?? assert.fail(verdict);
      await service.whileStopped(async () => {
        await run(service, 'reset --force --yes');
        service.options['standby-peers'] = peers?.split(',');
      });
      await inTurn(untilGood, hasSourceData('standby'))(stage);
      assert.equal(memberIdsAt(stage, 'primary').length, 2);
    },
    failOverAlone(),
  ],
);

const untilCopied = (service: Service, stage: Stage): Promise<Status> =>
  untilStatus(
    ({ phase, rehearsal }) =>
      phase === 'passive' && !!rehearsal && !rehearsal.ended_at && !rehearsal.lacks_base,
    service,
  )(stage);

feature(
  'takeover-after-restored-standby',
  'another instance takes over a rehearsal and receives, although a test has restored the standby',
  ['replica-ha'],
  [
    quiet,
    async stage => {
      const { standby } = stage.world;
      const [first, second] = await instancesOf(stage);
      await put('primary', '/shared', 'good')(stage);
      await rehearseAndWrite(stage);
      const rehearsing = standby.image();
      await inTurn(must(UNDO), recovery, quiet)(stage);
      const replicating = standby.image();
      await run(first, REHEARSE);
      await untilCopied(second, stage);

      await rollBack(replicating)(stage);
      first.crash();
      await receive('first')(stage);
      first.start();
      await untilCopied(first, stage);

      await rollBack(rehearsing)(stage);
      second.crash();
      await inTurn(receive(), kill('primary'))(stage);
      await run(first, FAILOVER, EXIT_REFUSED, '--cluster-id=<b>');
      await failOverAlone('--cluster-id=<b>')(stage);
    },
  ],
);
replicaFeature(
  'standby-rolled-back-under-ha',
  'the advice for virtual members that a test has restored also works with two instances',
  [stage => inTurn(rehearseAndWrite, rollBack(stage.world.standby.image()))(stage), receive()],
  { instances: 2 },
);
feature(
  'rehearsal-imported-before-its-end',
  'a new directory that has read of a rehearsal at the standby does not resume it after its end',
  ['replica-ha'],
  [
    quiet,
    async stage => {
      const { world, judge } = stage;
      const [first, second] = await instancesOf(stage);
      await inTurn(rehearseAndWrite, kill('instances'))(stage);
      judge.destroy(undefined, () => {
        for (const service of world.services) service.replaceDisk();
      });
      second.start();
      await until(() => second.disk.entries.has(`${DATA_DIR}/standby.json`))(stage);
      second.crash();
      first.start();
      await untilStatus(isRehearsing, first)(stage);
      await run(first, END_REHEARSAL);
      first.crash();
      second.start();
      // The undo has given all virtual members to the first instance.
      await untilError('PASSIVE_NOT_ENROLLED', second)(stage);
    },
    startAll,
  ],
  THREE_MEMBERS,
);
