import assert from 'node:assert/strict';
import { isDeepStrictEqual } from 'node:util';
import type { Status } from '../../../src/server/status/status.ts';
import type { ClusterImage } from '../etcd/cluster.ts';
import { type ModelMember, peerUrlOf } from '../etcd/member.ts';
import { Host } from '../machine/host.ts';
import {
  type Action,
  inTurn,
  loseDirectory,
  option,
  powerOff,
  powerOn,
  rebuild,
  recovery,
  rehearsal,
  writing,
} from '../world/actions.ts';
import { FAILOVER } from '../world/advice.ts';
import type { Service } from '../world/service.ts';
import { DATA_DIR, type Setup } from '../world/setup.ts';
import type { Stage } from '../world/stage.ts';
import { feature, HA_MODES, MODES } from './feature.ts';
import {
  activeOf,
  failOver,
  killedAfter,
  must,
  refuseOnce,
  restart,
  startAll,
  statusOf,
  stopActive,
  stopClients,
  stopPrimary,
  untilReplicating,
  untilStatus,
  WAIT_MS,
  wait,
} from './steps.ts';
import { contentsOf, ends, keysAt, quiet, responseOf } from './undo.ts';

/* Rehearsals. */

feature(
  'takeover-in-rehearsal',
  'another instance continues a rehearsal, and fails over',
  HA_MODES,
  [rehearsal, wait(10), stopActive, wait(30), stopPrimary, failOver, startAll],
);
feature('failed-write-in-rehearsal', 'receiving resumes after a failed write to the log', MODES, [
  rehearsal,
  refuseOnce('write', 'log/'),
  wait(20),
  untilStatus(({ verdict }) => verdict?.state !== 'bad'),
]);
feature(
  'rehearsal-without-directory',
  'a new directory continues a rehearsal',
  ['replica'],
  [
    rehearsal,
    powerOff,
    loseDirectory,
    powerOn,
    untilStatus(({ phase }) => phase === 'rehearsing'),
    wait(10),
    must('rehearse', '--end'),
  ],
);

const END = ['rehearse', '--end', '--yes'];

for (const writes of [2, 6, 12]) {
  feature(
    `failover-in-undo-${writes}`,
    `a failover follows an undo that was killed at write ${writes}`,
    MODES,
    [
      rehearsal,
      writing,
      stopClients,
      killedAfter(writes, END),
      stopPrimary,
      powerOn,
      failOver,
      startAll,
    ],
  );
  feature(
    `site-lost-in-undo-${writes}`,
    `--standby-only follows an undo that was killed at write ${writes}`,
    MODES,
    [
      rehearsal,
      writing,
      stopClients,
      killedAfter(writes, END),
      stopPrimary,
      async ({ world, operator }) => {
        const args = [...FAILOVER.args, '--standby-only', '--accept-incomplete'];
        if (!(await operator.take(world.installKit(), { args }, 0)))
          throw new Error('it has failed');
      },
      startAll,
    ],
  );
}

/* A replica's rehearsal, in which both clusters take writes. */

const UNDO = ['promote', '--undo', '--yes'];
const SOURCE_DATA = { '/only-source': 'good', '/shared': 'good' };
/** The first port after the learner's. */
const VIRTUAL_PORT = 2391;
const THREE_MEMBERS = { sizes: [1, 3] } as const;

const replicaFeature = (
  name: string,
  title: string,
  script: readonly Action[],
  changes?: Partial<Setup>,
): void =>
  feature(
    name,
    title,
    ['replica'],
    [quiet, stage => keysAt(stage).put('/shared'), ...script],
    changes,
  );

const standbyOf = (stage: Stage) => keysAt(stage, stage.world.standby);
const confirmation = ({ world }: Stage): string => `--cluster-id=${world.standby.id.toString(16)}`;
const membersOf = ({ world }: Stage, role: 'primary' | 'standby'): bigint[] => [
  ...world.stateOf(world[role]).membership.members.keys(),
];

async function untilAt(
  service: Service,
  { world }: Stage,
  condition: (status: Status) => boolean,
): Promise<Status> {
  for (const endMs = world.now + WAIT_MS; ; await world.sleep(1_000)) {
    const status = await statusOf(service);
    if (status !== undefined && condition(status)) return status;
    assert(world.now < endMs, `not ${condition}: ${JSON.stringify(status?.verdict)}`);
  }
}

/** The source takes a write, and an instance receives it. */
const receive =
  (value = 'good'): Action =>
  async stage => {
    await keysAt(stage).put('/only-source', value);
    const index = stage.world.primary.leader?.log.commit ?? Infinity;
    await untilStatus(({ positions }) => positions.committed >= index)(stage);
  };
const rehearse = inTurn(must('rehearse'), stage =>
  standbyOf(stage).putAll(['/only-standby', '/shared'], 'rehearsed'),
);
const untilRehearsing = untilStatus(({ phase }) => phase === 'rehearsing');

/** Expects that each member has the source's keys, and none of the test's. */
const hasSourceData =
  (role: 'primary' | 'standby'): Action =>
  async ({ world }) => {
    const isCurrent = ({ state }: ModelMember) => isDeepStrictEqual(contentsOf(state), SOURCE_DATA);
    await world.until(() => world[role].members.every(isCurrent), WAIT_MS);
    for (const { state } of world[role].members) assert.deepEqual(contentsOf(state), SOURCE_DATA);
  };
const undo = inTurn(must(...UNDO), hasSourceData('standby'));
const failOverAlone = (...flags: string[]): Action =>
  inTurn(stopPrimary, must(...FAILOVER.args, ...flags), hasSourceData('primary'), startAll);

/** Expects that the verdict names the remedy, and that the dry run of each flag fails with it. */
const blocks =
  (remedy: string, flags = ['--undo', '--accept-loss']): Action =>
  async stage => {
    const { service } = stage.operator;
    await untilAt(
      service,
      stage,
      ({ verdict }) => verdict?.state === 'bad' && verdict.text.includes(remedy),
    );
    for (const flag of flags) {
      const { exitCode, stdout, stderr } = await service.run(['promote', flag, '--dry-run']);
      assert(exitCode !== 0 && (stdout + stderr).includes(remedy), stdout + stderr);
    }
  };

replicaFeature(
  'rehearsal-saved-by-undo',
  'an undo saves the writes of the standby, and makes the revisions equal again',
  [
    async stage => {
      const { world, operator } = stage;
      const { service } = operator;
      const members = membersOf(stage, 'primary');
      await inTurn(rehearse, receive())(stage);
      for (const [code, ...args] of [
        ['PROMOTE_UNDER_WAY', 'promote'],
        ['SWITCHOVER_REFUSED', 'switchover', '--yes'],
        ['FAILBACK_REFUSED', 'failback', '--yes'],
      ] as const)
        assert.match((await ends(service, code, ...args)).output, /rehearse --end/);
      world.standby.hasWatches = true;
      assert.match((await ends(service, 3, ...UNDO)).output, /3 watchers/);
      world.standby.hasWatches = false;
      await inTurn(restart, untilRehearsing)(stage);

      const { saved } = JSON.parse((await ends(service, 0, ...UNDO, '--json')).stdout);
      const lines = service.disk.text(`${saved.folder}/changes.jsonl`)?.trim().split('\n');
      assert.deepEqual(
        lines?.map(line => JSON.parse(line).key),
        ['/only-standby', '/shared'],
      );
      assert.equal(saved.compacted_revision, undefined);
      await hasSourceData('standby')(stage);
      assert.deepEqual(membersOf(stage, 'primary'), members);
      const status = await untilAt(service, stage, ({ verdict }) => verdict?.state === 'good');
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
    rehearse,
    receive(),
    stopPrimary,
    async stage => {
      const { world, operator } = stage;
      const { standby } = world;
      const rehearsed = world.stateOf(standby).store.revision;
      standby.members[2]?.crash();
      await inTurn(restart, untilRehearsing)(stage);
      await ends(operator.service, 0, ...FAILOVER.args, '--dry-run');
      assert.match((await ends(operator.service, 3, ...UNDO)).output, /cannot take over/);
      await failOver(stage);
      assert.deepEqual(keysAt(stage).contents(), SOURCE_DATA);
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
    rehearse,
    receive(),
    rebuild('primary', 'same ID'),
    failOver,
    hasSourceData('primary'),
    async stage => assert.equal(membersOf(stage, 'standby').length, 1),
  ],
);
replicaFeature(
  'rehearsal-promoted-standby-only',
  "--standby-only promotes a rehearsal's data only with --accept-incomplete",
  [
    async stage => {
      const { world, operator, clients } = stage;
      const { service } = operator;
      const { standby } = world;
      const lease = await keysAt(stage).grant(200);
      const remainingMs = () => standby.leader?.leading?.lessor?.remainingMs(lease) ?? NaN;
      await inTurn(
        rehearse,
        receive(),
        untilStatus(({ rehearsal }) => rehearsal?.leases?.kept === 1),
      )(stage);
      assert(remainingMs() > 200_000);
      const kit = world.installKit();
      const args = [...FAILOVER.args, '--standby-only'];
      const accepted = [...args, '--accept-incomplete'];
      const running = /seems to be running/;
      assert.match((await ends(kit, 3, ...args)).output, running);
      assert.match((await ends(kit, 0, ...accepted, '--dry-run')).output, running);
      service.running?.crash();
      await service.whileStopped(async () => {
        const { output } = await ends(kit, 3, ...args);
        assert.match(output, /add --accept-incomplete/);
        assert.doesNotMatch(output, running);
        assert.doesNotMatch((await ends(kit, 0, ...accepted)).output, /last keepalive/);
        assert(remainingMs() <= 201_000);
        assert.equal(responseOf(await clients.clientOf(standby).keepAlive(lease)).ttl, 200);
      });
      await untilStatus(({ phase }) => phase === 'promoted')(stage);
      assert.match((await ends(service, 2, ...UNDO)).output, /--cluster-id=/);
      assert.equal(standbyOf(stage).contents()['/only-standby'], 'rehearsed');
    },
  ],
);

/* Whatever a test does to the standby, the rehearsal can end with the source's data. */

const removeMember =
  (name: string): Action =>
  async ({ world, clients }) => {
    const { standby } = world;
    const member = standby.members.find(each => each.name === name) ?? assert.fail(name);
    standby.retire(member);
    await world.sleep(3_000);
    responseOf(await clients.clientOf(standby).removeMember(member.id));
  };
const addMember =
  (name: string): Action =>
  async ({ world, clients }) => {
    const { standby } = world;
    const { member } = responseOf(await clients.clientOf(standby).addMember(peerUrlOf(name)));
    standby.join(member?.id ?? 0n, name);
    await world.sleep(3_000);
  };
/** Of the first standby, without the virtual members. */
const hasVoters =
  (...names: string[]): Action =>
  async ({ world }) => {
    const { members } = world.stateOf(world.clusters[1]).membership;
    const real = [...members.values()].map(({ name }) => name).filter(name => /^b\d$/.test(name));
    assert.deepEqual(real.sort(), names);
  };
const stopStandby: Action = async ({ world }) => {
  for (const member of world.standby.members) member.crash();
};
const rollBack =
  (image: ClusterImage): Action =>
  async ({ world, judge }) =>
    judge.destroy(world.standby, () => world.standby.rollBack(image));

replicaFeature(
  'rehearsal-changes-voters',
  'voters that a test has added or removed stay so',
  [
    rehearse,
    removeMember('b3'),
    addMember('b4'),
    receive(),
    undo,
    hasVoters('b1', 'b2', 'b4'),
    receive('earlier'),
    rehearse,
    removeMember('b2'),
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
    rehearse,
    stopStandby,
    restart,
    receive('first'),
    blocks('start the members'),
    powerOff,
    async stage => {
      const { service } = stage.operator;
      const program = new Host(service.network, 'another program', service.address);
      program.machine = service;
      program.start();
      program.listeners.set(VIRTUAL_PORT, socket => socket.close());
      await inTurn(startAll, receive(), blocks('uses the port'))(stage);
      program.crash();
      await untilStatus(({ verdict }) => verdict?.state !== 'bad')(stage);
      assert(service.running?.listeners.has(VIRTUAL_PORT));
    },
    undo,
  ],
);
replicaFeature(
  'rehearsal-erases-standby',
  'a standby that a test has erased is rebuilt once the operator confirms its ID',
  [
    rehearse,
    stopStandby,
    untilStatus(({ failover }) => failover?.answer === 'no'),
    rebuild('standby', 'same ID'),
    receive(),
    blocks('--cluster-id=', ['--accept-loss']),
    stage => failOverAlone(confirmation(stage))(stage),
  ],
);
replicaFeature(
  'rehearsal-restores-virtual-members',
  'virtual members that a test has restored replicate again after `reset`',
  [
    stage => inTurn(rehearse, rollBack(stage.world.standby.image()))(stage),
    receive(),
    blocks('etcd-syncer reset'),
    async stage => {
      const { service } = stage.operator;
      const verdict = JSON.stringify((await statusOf(service))?.verdict);
      const [, peers] = /--standby-peers=(\S+\d)/.exec(verdict) ?? assert.fail(verdict);
      await service.whileStopped(async () => {
        await ends(service, 0, 'reset', '--force', '--yes');
        service.options['standby-peers'] = peers?.split(',');
      });
      await inTurn(
        untilStatus(({ verdict }) => verdict?.state === 'good'),
        hasSourceData('standby'),
      )(stage);
      assert.equal(membersOf(stage, 'primary').length, 2);
    },
    failOverAlone(),
  ],
);

const untilCopied = (service: Service, stage: Stage): Promise<Status> =>
  untilAt(
    service,
    stage,
    ({ phase, rehearsal }) =>
      phase === 'standby' && !!rehearsal && !rehearsal.ended_at && !rehearsal.lacks_base,
  );

async function instancesOf(stage: Stage): Promise<[active: Service, passive: Service]> {
  const active = await activeOf(stage);
  return [active, stage.world.services.find(each => each !== active) ?? assert.fail()];
}

feature(
  'takeover-after-restored-standby',
  'another instance takes over a rehearsal and receives, although a test has restored the standby',
  ['replica-ha'],
  [
    quiet,
    async stage => {
      const { standby } = stage.world;
      const [first, second] = await instancesOf(stage);
      await keysAt(stage).put('/shared');
      await rehearse(stage);
      const rehearsing = standby.image();
      await inTurn(must(...UNDO), recovery, quiet)(stage);
      const replicating = standby.image();
      await ends(first, 0, 'rehearse', '--yes');
      await untilCopied(second, stage);

      await rollBack(replicating)(stage);
      first.crash();
      await receive('first')(stage);
      first.start();
      await untilCopied(first, stage);

      await rollBack(rehearsing)(stage);
      second.crash();
      await inTurn(receive(), stopPrimary)(stage);
      const { output } = await ends(first, 3, ...FAILOVER.args);
      assert(output.includes(confirmation(stage)), output);
      await failOverAlone(confirmation(stage))(stage);
    },
  ],
);

/* The hold on the writes that the standby would forward. */

const CONFIRM = ['promote', '--confirm-cleanup', '--yes'];

const forwardWrites = inTurn(
  option('forward-writes', true),
  ({ world }) => Promise.all(world.services.map(service => service.restart())),
  recovery,
  quiet,
);
const hasRejected = ({ replica }: Status): boolean =>
  replica?.write_hold?.rejected_seconds !== undefined;

feature(
  'write-hold-through-restart',
  'the hold after a rehearsal survives the loss of its record, and its end survives a restart',
  ['replica'],
  [
    forwardWrites,
    must('rehearse'),
    must(...UNDO),
    async stage => {
      const { service } = stage.operator;
      const isRefused = () => assert.rejects(standbyOf(stage).put('/a', 'test'));
      await isRefused();
      // Without its record of the rehearsal, the instance has only the standby to tell it.
      await service.whileStopped(async () => service.disk.remove(`${DATA_DIR}/switchover.json`));
      await untilReplicating(stage);
      assert.match((await ends(service, 3, 'switchover', '--dry-run')).output, /since the undo/);
      await isRefused();
      await untilAt(
        service,
        stage,
        status => hasRejected(status) && /--confirm-cleanup/.test(status.verdict?.action ?? ''),
      );
      assert.deepEqual(keysAt(stage).contents(), {});

      await inTurn(must(...CONFIRM), restart, untilReplicating)(stage);
      await standbyOf(stage).put('/a', 'confirmed');
      assert.deepEqual(keysAt(stage).contents(), { '/a': 'confirmed' });
    },
  ],
);
feature(
  'write-hold-through-takeover',
  'the hold after a rehearsal covers keepalives, and both it and its end survive a takeover',
  ['replica-ha'],
  [
    forwardWrites,
    async stage => {
      const { world, clients, judge } = stage;
      const untilWarm = (at: Service) => untilAt(at, stage, ({ ha }) => ha?.standby?.warm === true);
      const untilActive = (at: Service) =>
        untilAt(at, stage, ({ phase }) => phase === 'replicating');
      const client = clients.clientOf(world.standby);
      const [first, second] = await instancesOf(stage);
      const lease = await keysAt(stage).grant();
      await keysAt(stage).put('/a', 'production');
      await ends(first, 0, 'rehearse', '--yes');
      await ends(first, 0, ...UNDO);
      await untilWarm(second);

      first.crash();
      await untilActive(second);
      assert.notEqual((await client.keepAlive(lease)).outcome, 'acknowledged');
      await untilAt(second, stage, hasRejected);
      await assert.rejects(standbyOf(stage).put('/a', 'test'));
      assert.deepEqual(keysAt(stage).contents(), { '/a': 'production' });

      judge.destroy(undefined, () => first.replaceDisk());
      first.start();
      await untilWarm(first);
      await ends(first, 0, ...CONFIRM);
      assert.equal(responseOf(await client.keepAlive(lease)).ttl, 600);
      second.crash();
      await untilActive(first);
      await standbyOf(stage).put('/a', 'confirmed');
      assert.deepEqual(keysAt(stage).contents(), { '/a': 'confirmed' });
    },
    startAll,
  ],
);
