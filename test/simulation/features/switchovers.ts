import assert from 'node:assert/strict';
import { inspect } from 'node:util';
import { required } from '../../../src/base/util/required.ts';
import type { Status } from '../../../src/server/status/status.ts';
import { request as httpRequest, type IncomingMessage } from '../edge/http.ts';
import { ADMIN_TOKEN } from '../edge/unused.ts';
import { liveValues } from '../etcd/applied-state.ts';
import type { ModelCluster } from '../etcd/cluster.ts';
import { decodeDatabase } from '../etcd/database.ts';
import type { ModelMember } from '../etcd/member.ts';
import {
  type Action,
  inTurn,
  option,
  powerOff,
  powerOn,
  withoutDirectory,
} from '../world/actions.ts';
import { FAILOVER } from '../world/advice.ts';
import type { Service } from '../world/service.ts';
import { DATA_DIR } from '../world/setup.ts';
import type { Stage } from '../world/stage.ts';
import { feature, HA_MODES } from './feature.ts';
import {
  activeOf,
  must,
  restart,
  startAll,
  statusOf,
  stopAll,
  stopClients,
  untilStatus,
  WAIT_MS,
  wait,
} from './steps.ts';

/*
 * Switchovers, and the other ways in which a cluster gets its role. A is the first primary, and B
 * is the first standby. failbacks.ts shares the exported steps.
 */

export type Side = 'a' | 'b';

/** The scripts' own keys, which `Judge` ignores. */
export const OWN_PREFIX = '/own/';
export const RECORD = `${DATA_DIR}/switchover.json`;
export const EXIT_REFUSED = 3;
const SNAPSHOT_SENT = 'sending snapshot to standby member';

const otherThan = (side: Side): Side => (side === 'a' ? 'b' : 'a');
export const clusterAt = ({ world }: Stage, side: Side): ModelCluster =>
  world.clusters[side === 'a' ? 0 : 1];
export const idAt = (stage: Stage, side: Side): string => clusterAt(stage, side).id.toString(16);
export const stateAt = (stage: Stage, side: Side) => stage.world.stateOf(clusterAt(stage, side));
export const clientAt = (stage: Stage, side: Side) =>
  stage.clients.clientOf(clusterAt(stage, side));
export const memberAt = (stage: Stage, side: Side, index = 0): ModelMember =>
  required(clusterAt(stage, side).members[index], 'the member');
export const serviceOf = ({ world }: Stage, index = 0): Service =>
  required(world.services[index], 'the service');

function prefixAt(stage: Stage, side: Side): string {
  return String((side === 'b' && serviceOf(stage).options['dest-prefix']) || OWN_PREFIX);
}

/** Returns the values of the scripts' keys, by the rest of their names. */
export function valuesAt(stage: Stage, side: Side, prefix = prefixAt(stage, side)) {
  const values = [...liveValues(stateAt(stage, side))].filter(([key]) => key.startsWith(prefix));
  return Object.fromEntries(values.map(([key, value]) => [key.slice(prefix.length), value]));
}

export async function eventually({ world }: Stage, isDone: () => boolean): Promise<void> {
  assert(await world.until(isDone, WAIT_MS), `timed out waiting for ${isDone}`);
}

/** Puts each `KEY=VALUE`, and deletes each `KEY`. A key that begins with a slash gets no prefix. */
export const write =
  (side: Side, ...changes: string[]): Action =>
  async stage => {
    for (const change of changes) {
      const [name = '', value] = change.split('=');
      const key = name.startsWith('/') ? name : prefixAt(stage, side) + name;
      const send = (client = clientAt(stage, side)) =>
        value === undefined ? client.delete({ key }) : client.put({ key, value });
      for (let tries = 1; (await send()).outcome !== 'acknowledged'; tries += 1) {
        assert(tries < 20, `${side} does not accept ${change}`);
        await stage.world.sleep(500);
      }
    }
  };
export const has =
  (side: Side, values: Record<string, string | undefined>): Action =>
  async stage => {
    const found = valuesAt(stage, side);
    for (const key in values) assert.equal(found[key], values[key], `${key} at ${side}`);
  };
/** Waits, without an operator, until a write at this side reaches the other. */
export const replicatesFrom =
  (side: Side): Action =>
  async stage => {
    const value = String(stage.world.now);
    await write(side, `probe=${value}`)(stage);
    await eventually(stage, () => valuesAt(stage, otherThan(side)).probe === value);
    await untilStatus(({ phase, verdict }) => phase === 'replicating' && !!verdict)(stage);
  };

const atEachMember =
  (act: (member: ModelMember) => void) =>
  (side: Side): Action =>
  async stage =>
    clusterAt(stage, side).members.forEach(act);
export const kill = atEachMember(member => member.crash());
export const start = atEachMember(member => member.start());
export const freeze = atEachMember(member => member.freeze());
export const thaw = atEachMember(member => member.thaw());

/** Stops the clients, and waits for their leases to expire. Only the script then takes revisions. */
export const idle = inTurn(stopClients, stage =>
  eventually(stage, () => stateAt(stage, 'a').leases.size === 0),
);
/** The operator lets the clients resume after a change of roles. This keeps them stopped. */
export const quietly = (...args: string[]): Action => inTurn(must(...args), stopClients);
export const whileStopped =
  (...actions: Action[]): Action =>
  stage =>
    serviceOf(stage).whileStopped(() => inTurn(...actions)(stage));
export const switchOver = inTurn(untilSwitchable, quietly('switchover'));

export async function outputOf(service: Service, exitCode: number, ...args: string[]) {
  const { stdout, stderr, ...outcome } = await service.run(args);
  assert.equal(outcome.exitCode, exitCode, `${args.join(' ')}: ${stdout}${stderr}`);
  return stdout + (args.includes('--json') ? '' : stderr);
}

export async function reportOf(service: Service, exitCode: number, ...args: string[]) {
  return JSON.parse(await outputOf(service, exitCode, ...args, '--json'));
}

/** @param cause an error code, or the words that tell two refusals with one code apart */
export async function expectRefusal(service: Service, cause: string, ...args: string[]) {
  assert.match(await outputOf(service, EXIT_REFUSED, ...args), new RegExp(`\\b${cause}\\b`));
}

export const refused =
  (code: string, ...args: string[]): Action =>
  stage =>
    expectRefusal(serviceOf(stage), code, ...args);

/** Calls the service's HTTP port, with the admin token if there is a body. */
export function request(service: Service, path: string, body?: object): Promise<IncomingMessage> {
  const method = body === undefined ? 'GET' : 'POST';
  const headers = { authorization: `Bearer ${ADMIN_TOKEN}` };
  return new Promise((resolve, reject) =>
    httpRequest(`http://${service.name}:9380${path}`, { method, headers })
      .on('response', resolve)
      .on('error', reject)
      .end(JSON.stringify(body)),
  );
}

export async function post(stage: Stage, path: string, body = {}) {
  const response = await request(serviceOf(stage), path, body);
  return JSON.parse(String(await response.readAll()));
}

/** Like `untilStatus`, for one instance. */
export async function untilStatusOf(
  { world }: Stage,
  service: Service,
  condition: (status: Status) => boolean,
): Promise<Status> {
  for (const endMs = world.now + WAIT_MS; world.now < endMs; await world.sleep(1_000)) {
    const status = await statusOf(service);
    if (status !== undefined && condition(status)) return status;
  }
  const { verdict, phase } = (await statusOf(service)) ?? {};
  assert.fail(`${service.name} does not meet ${condition}: ${phase} ${JSON.stringify(verdict)}`);
}

export const untilEachStatus =
  (condition: (status: Status) => boolean): Action =>
  async stage => {
    for (const service of stage.world.services) await untilStatusOf(stage, service, condition);
  };

/** Returns a function that says whether a service has logged a text since this call. */
export function watchLogs({ world }: Stage): (text: string) => boolean {
  const lines: string[] = [];
  const attach = (): void => {
    for (const { running } of world.services)
      if (running)
        running.onLog = (_, fields, text) => void lines.push(`${text} ${inspect(fields)}`);
  };
  attach();
  world.listeners.add(event => event === 'service started' && attach());
  return text => lines.some(line => line.includes(text));
}

/** Waits until the service has written this step to its record of the operation. */
export const untilRecorded =
  (step: string, file = RECORD): Action =>
  async stage => {
    const { disk } = serviceOf(stage);
    const isRecorded = () => disk.text(file)?.includes(`"step": "${step}"`) === true;
    assert(await stage.world.until(isRecorded, WAIT_MS, 1), `the step ${step} was not reached`);
  };
/** Starts a command without waiting for it. */
export const begin =
  (...args: string[]): Action =>
  async stage =>
    void serviceOf(stage).run(args);

export function extraMembersAt(stage: Stage, side: Side) {
  const { voters, learners } = stateAt(stage, side).membership;
  return {
    virtual: voters.length - clusterAt(stage, side).members.length,
    learners: learners.length,
  };
}

/** Waits until only the primary has the learner, and only the standby has virtual members. */
const untilPrimary =
  (side: Side): Action =>
  async stage => {
    const count = clusterAt(stage, otherThan(side)).members.length + 1;
    await eventually(stage, () => {
      const [primary, standby] = [side, otherThan(side)].map(each => extraMembersAt(stage, each));
      const hasLearner = primary?.virtual === 0 && primary.learners === 1;
      return hasLearner && standby?.virtual === count && standby.learners === 0;
    });
    await replicatesFrom(side)(stage);
    await untilStatus(({ switchover }) => switchover?.reversed === (side === 'b'))(stage);
  };

/** Returns a further machine with the service's options and these changes. It runs no service yet. */
export function addMachine(stage: Stage, changes = {}): Service {
  const machine = stage.world.installKit();
  const own = Object.entries(machine.options).filter(([name]) => name.includes('listen'));
  Object.assign(machine.options, serviceOf(stage).options, Object.fromEntries(own), changes);
  return machine;
}

/** Erases both clusters and the data directories, and leaves the services stopped. */
const eraseAll: Action = async stage => {
  const { world, judge } = stage;
  await inTurn(stopClients, stopAll)(stage);
  for (const cluster of world.clusters) judge.destroy(cluster, () => cluster.wipe());
  for (const service of world.services) judge.destroy(undefined, () => service.replaceDisk());
  [world.primary] = world.clusters;
  await world.sleep(3_000);
};

/** Runs the actions on a new pair with other options, whose services are not started yet. */
export const withNewPair =
  (changes: Record<string, unknown>, ...actions: Action[]): Action =>
  async stage => {
    const set = (isOn: boolean) =>
      Object.entries(changes).map(([name, value]) => option(name, isOn ? value : undefined));
    await inTurn(eraseAll, ...set(true), ...actions, eraseAll, ...set(false), startAll)(stage);
  };

async function untilSwitchable(stage: Stage): Promise<void> {
  const isReady = async () => (await serviceOf(stage).run(['switchover', '--dry-run'])).exitCode;
  for (let tries = 1; (await isReady()) !== 0; tries += 1) {
    assert(tries < 30, 'a switchover does not become possible');
    await stage.world.sleep(1_000);
  }
}

/** Freezes B, which holds a switchover in its first step, and acts once A has its virtual members. */
const whileAdopted = (...actions: Action[]): Action =>
  inTurn(
    untilSwitchable,
    begin('switchover', '--yes'),
    untilRecorded('adopting'),
    freeze('b'),
    stage => {
      const { length } = clusterAt(stage, 'a').members;
      return eventually(stage, () => extraMembersAt(stage, 'a').virtual > length);
    },
    ...actions,
    thaw('b'),
  );
const abort = inTurn(begin('switchover', '--abort'), untilRecorded('rolling-back'));
const hasNoRecord = (stage: Stage): boolean => {
  const { count = 0, pending } = JSON.parse(serviceOf(stage).disk.text(RECORD) ?? '{}');
  return count === 0 && pending === undefined;
};
const staysFenced =
  (side: Side): Action =>
  async stage => {
    const isWritable = () => clusterAt(stage, side).leader !== undefined;
    await stage.world.sleep(5_000);
    const { outcome } = await clientAt(stage, side).put({ key: 'probe', value: '' });
    assert(outcome !== 'acknowledged' && !(await stage.world.until(isWritable, 10_000)));
  };
const forceNewCluster =
  (side: Side): Action =>
  async stage => {
    const cluster = clusterAt(stage, side);
    stage.judge.destroy(cluster, () => cluster.forceNewCluster(memberAt(stage, side)));
    stage.world.forgetRetiredMembers();
    await write(side, 'forced=1')(stage);
  };

/* Refusals and rollbacks. */

const blockedBy =
  (reason: RegExp): Action =>
  async stage => {
    const output = await outputOf(serviceOf(stage), EXIT_REFUSED, 'switchover', '--yes');
    assert.match(output, reason);
    assert(hasNoRecord(stage));
  };

feature(
  'refused-switchover',
  'a refused switchover changes nothing',
  ['replica'],
  [
    stopClients,
    untilSwitchable,
    async stage => {
      for (const [path, body] of [
        ['/v1/switchover', { from: idAt(stage, 'b') }],
        ['/v1/switchover/abort', {}],
        ['/v1/switchover/force', {}],
      ] as const)
        assert.equal((await post(stage, path, body)).code, 'SWITCHOVER_REFUSED', path);
    },
    option('switchover-listen-peer-urls', 'http://s0:2500'),
    restart,
    blockedBy(/needs 2 virtual members/),
    option('switchover-listen-peer-urls', undefined),
    restart,
    kill('b'),
    blockedBy(/a member of the standby is unreachable/),
    start('b'),
    untilSwitchable,
    untilPrimary('a'),
    quietly('promote'),
    blockedBy(/has been promoted/),
  ],
);
feature(
  'aborted-switchover',
  "an abort restores the primary's members, and a write succeeds meanwhile",
  ['replica'],
  [
    whileAdopted(
      async ({ clients }) => assert(await clients.write()),
      refused('SWITCHOVER_UNDER_WAY', 'switchover', '--dry-run'),
      abort,
    ),
    async ({ clients }) => {
      for (let left = 100; left > 0; left -= 1) assert(await clients.write());
    },
    untilStatus(
      ({ switchover }) =>
        switchover?.attempt?.step === 'rolled-back' &&
        switchover.attempt.error?.code === 'SWITCHOVER_FAILED',
    ),
    untilPrimary('a'),
  ],
);
feature(
  'rollback-at-forced-primary',
  'a rollback ends after the primary was rebuilt from one member',
  ['replica'],
  [
    stopClients,
    whileAdopted(powerOff),
    forceNewCluster('a'),
    powerOn,
    stage => eventually(stage, () => hasNoRecord(stage)),
    async stage => assert.equal(extraMembersAt(stage, 'a').virtual, 0),
  ],
  { sizes: [3, 1] },
);
feature(
  'failover-in-rollback',
  'a failover keeps the primary of an unfinished rollback fenced',
  ['replica'],
  [
    stopClients,
    whileAdopted(kill('a'), abort),
    quietly(...FAILOVER.args),
    start('a'),
    restart,
    untilStatus(
      ({ phase, switchover }) => phase === 'promoted' && !!switchover?.rollback_suspended,
    ),
    staysFenced('a'),
    write('b', 'promoted=1'),
    must('failback'),
    untilPrimary('b'),
    switchOver,
  ],
);
feature(
  'rollback-beside-forced-standby',
  'a rollback does not resume next to a standby that was promoted by hand',
  ['replica'],
  [
    withNewPair(
      {},
      write('a', 'shared=1'),
      powerOn,
      whileAdopted(powerOff),
      forceNewCluster('b'),
      powerOn,
      staysFenced('a'),
      write('b', 'promoted=1'),
    ),
  ],
);
feature(
  'failover-in-session-start',
  'a failover completes if the primary dies while a session waits for a member',
  ['replica'],
  [
    stopClients,
    powerOff,
    async stage => {
      const service = serviceOf(stage);
      memberAt(stage, 'b', 2).freeze();
      service.start();
      while ((await statusOf(service))?.replica === undefined) await stage.world.sleep(20);
    },
    kill('a'),
    quietly(...FAILOVER.args),
    write('b', 'promoted=1'),
    thaw('b'),
    start('a'),
  ],
  { sizes: [1, 3] },
);

/* Several instances. */

/** Starts them without the operator, who may fail over if both start at once. */
export const withNewInstances = (...actions: Action[]): Action =>
  withNewPair(
    {},
    async stage => serviceOf(stage).start(),
    replicatesFrom('a'),
    async stage => serviceOf(stage, 1).start(),
    untilStatus(({ ha, verdict }) => ha?.standby?.warm === true && verdict?.state === 'good'),
    ...actions,
  );

/** Makes this side the primary, and then kills the active instance. */
const switchAndTakeOver =
  (side: Side): Action =>
  async stage => {
    const active = await activeOf(stage);
    const passive = serviceOf(stage, active === serviceOf(stage) ? 1 : 0);
    const { operator } = stage;
    await untilSwitchable(stage);
    assert(await operator.take(side === 'b' ? passive : active, { args: ['switchover'] }, 0));
    await untilEachStatus(({ switchover }) => switchover?.reversed === (side === 'b'))(stage);
    await untilSwitchable(stage);
    assert.equal((await activeOf(stage)).name, active.name);
    active.crash();
    await untilPrimary(side)(stage);
    const output = await outputOf(passive, EXIT_REFUSED, 'switchover', '--dry-run');
    assert.match(output, new RegExp(`${active.name}:9380 does not respond`));
    active.start();
  };

feature(
  'takeover-after-switchover',
  'all instances follow a switchover, and take over in either direction without a snapshot',
  ['replica-ha'],
  [
    withNewInstances(async stage => {
      const hasLogged = watchLogs(stage);
      await inTurn(switchAndTakeOver('b'), untilSwitchable, switchAndTakeOver('a'))(stage);
      assert(!hasLogged(SNAPSHOT_SENT));
      await eventually(stage, () => stage.judge.findDifference() === undefined);
      stage.judge.verify();
    }),
  ],
  { logLength: Infinity },
);
feature('leave-beside-instance', '`leave` refuses while another instance is running', HA_MODES, [
  withNewInstances(async stage => {
    const [active, passive] = [serviceOf(stage), serviceOf(stage, 1)];
    const { membership } = stateAt(stage, 'a');
    for (const each of [active, passive]) await expectRefusal(each, 'RELEASE_REFUSED', 'leave');
    await passive.whileStopped(async () => {
      await expectRefusal(passive, 'RELEASE_REFUSED', 'leave');
      assert.deepEqual(stateAt(stage, 'a').membership, membership);
      await active.whileStopped(async () => {
        await outputOf(active, 0, 'leave');
        assert.equal(extraMembersAt(stage, 'a').learners, 0);
      });
    });
  }),
]);

/* Finding the direction. */

const SWAPPED = { 'source-endpoints': ['http://b1:2379'], 'dest-endpoints': ['http://a1:2379'] };

feature(
  'reversal-found',
  'a new data directory finds the reversed direction, and can switch back',
  ['replica'],
  [switchOver, withoutDirectory(), replicatesFrom('b'), switchOver, replicatesFrom('a')],
);
feature(
  'stale-switchover-record',
  'a stale record does not reverse a recovered direction',
  ['replica-ha'],
  [
    withNewInstances(
      switchOver,
      untilEachStatus(({ switchover }) => switchover?.count === 1),
      stopAll,
      async stage => {
        const [first, other] = [serviceOf(stage), serviceOf(stage, 1)];
        const { format, last } = JSON.parse(other.disk.text(RECORD) ?? '');
        const back = { ...last, source: last.standby, standby: last.source };
        other.disk.put(RECORD, JSON.stringify({ format, count: 2, last: back }));
        first.replaceDisk();
        first.start();
        await untilPrimary('b')(stage);
        const { learners } = stateAt(stage, 'b').membership;

        other.start();
        await untilEachStatus(({ switchover }) => switchover?.count === 3)(stage);
        await inTurn(replicatesFrom('b'), stopAll)(stage);
        assert.deepEqual(stateAt(stage, 'b').membership.learners, learners);

        first.disk.remove(RECORD);
        first.start();
        await replicatesFrom('b')(stage);
        assert.deepEqual(stateAt(stage, 'b').membership.learners, learners);
      },
    ),
  ],
);
feature(
  'swapped-endpoints',
  'endpoints that are swapped by mistake reverse nothing',
  ['replica'],
  [
    powerOff,
    async stage => {
      const mistaken = addMachine(stage, SWAPPED);
      const { membership } = stateAt(stage, 'a');
      mistaken.start();
      await untilStatusOf(stage, mistaken, ({ verdict }) => verdict?.code === 'SOURCE_UNREACHABLE');
      await stage.world.sleep(30_000);
      mistaken.crash();
      assert.equal(mistaken.disk.text(RECORD), undefined);
      assert.deepEqual(stateAt(stage, 'a').membership, membership);
    },
    powerOn,
  ],
);

feature(
  'opposite-pairs',
  'at least one of two opposite pairs that start together is refused',
  ['mirror'],
  [
    withNewPair({ prefix: [OWN_PREFIX] }, async stage => {
      const both = [addMachine(stage), addMachine(stage, { ...SWAPPED, prefix: ['/other/'] })];
      const { exitCode, code } = await Promise.race(both.map(each => each.run(['run'])));
      assert.deepEqual([exitCode, code], [EXIT_REFUSED, 'PAIR_REVERSED']);
      for (const each of both) each.crash();
    }),
  ],
);

/* Adoptions. */

/** Expects a refusal that changes neither the data nor the members of either cluster. */
const leftAlone =
  (cause: string, args: (stage: Stage) => string[], changes = {}): Action =>
  async stage => {
    const describe = () =>
      stage.world.clusters
        .map(cluster => stage.world.stateOf(cluster))
        .map(({ store, membership }) => [store.revision, membership]);
    const before = describe();
    await expectRefusal(addMachine(stage, changes), cause, ...args(stage));
    assert.deepEqual(describe(), before);
  };
const run = () => ['run', '--after-promote=false'];
const overwrite = (stage: Stage, side: Side) => [
  'adopt',
  `--overwrite=${idAt(stage, side)}`,
  '--yes',
];

feature(
  'adoption-of-wrong-cluster',
  'a primary or a cluster with data is not adopted, and both clusters stay as they were',
  ['replica'],
  [
    withNewPair(
      {},
      write('a', 'production=1'),
      leftAlone('the source is empty', run, SWAPPED),
      leftAlone('not swapped', stage => [...overwrite(stage, 'a'), '--force'], SWAPPED),
      write('b', 'one=key'),
      leftAlone('writes up to revision 2', run),
    ),
  ],
);
feature(
  'adoption-after-divergence',
  'a standby that has diverged is saved, and seeded again',
  ['replica'],
  [
    write('a', 'saved=1'),
    replicatesFrom('a'),
    whileStopped(async stage => {
      const service = serviceOf(stage);
      service.disk.put(`${DATA_DIR}/standby-diverged`, 'the hashes differ\n');
      const { origin, saved } = await reportOf(service, 0, ...overwrite(stage, 'b'));
      assert.equal(origin, 'standby');
      assert(service.disk.text(saved)?.includes(`${OWN_PREFIX}saved`));
    }),
    untilPrimary('a'),
  ],
);
feature(
  'power-loss-in-adoption',
  'an adoption is resumed after a power loss, and a promoted standby is left alone',
  ['replica'],
  [
    withNewPair(
      {},
      write('a', 'production=1'),
      async stage => serviceOf(stage).start(),
      untilRecorded('fencing', `${DATA_DIR}/adoption.json`),
      powerOff,
      kill('b'),
      start('b'),
      powerOn,
      untilPrimary('a'),
      quietly('promote'),
      whileStopped(refused('STANDBY_REMOVED', ...run()), leftAlone('STANDBY_REMOVED', run)),
    ),
  ],
  { sizes: [1, 3] },
);

/* New standbys of a mirror, and the revisions that their clients meet. */

/** Writes the database of a new standby with `bootstrap`, and returns the report. */
async function bootstrap(service: Service, standby: ModelMember) {
  const cluster = `--initial-cluster=${standby.name}=${standby.peerUrl}`;
  const args = ['bootstrap', '--from-source', '--standby-out=/standby.db', cluster];
  return await reportOf(service, 0, ...args, '--dest-endpoints=');
}

async function restoreStandby(stage: Stage, side: Side, { disk }: Service): Promise<void> {
  const file = disk.entries.get('/standby.db');
  assert(typeof file === 'object');
  const newClusterId = stage.world.newClusterId();
  clusterAt(stage, side).restore(await decodeDatabase(file.contents), { newClusterId });
}

feature(
  'restored-standby-awaited',
  '`run` keeps the log until a restored standby starts, whose own standby gets a higher revision',
  ['mirror'],
  [
    withNewPair({}, write('a', 'key=before'), kill('b'), async stage => {
      const service = serviceOf(stage);
      const hasLogged = watchLogs(stage);
      await clientAt(stage, 'a').addMember(String(service.options['listen-peer-urls']), true);
      const first = await service.whileStopped(() => {
        service.start();
        return bootstrap(service, memberAt(stage, 'b'));
      });
      await inTurn(wait(10), write('a', ...Array(30).fill('key=after')), wait(3))(stage);
      await restoreStandby(stage, 'b', service);
      await inTurn(replicatesFrom('a'), has('b', { key: 'after' }), powerOff)(stage);
      assert(!hasLogged('received a snapshot from the leader'));

      // A's machine serves for the third cluster.
      const next = addMachine(stage, SWAPPED);
      const second = await bootstrap(next, memberAt(stage, 'a'));
      assert.deepEqual([first.revision, second.revision], [2e12, 4e12]);
      await restoreStandby(stage, 'a', next);
      const row = () => stateAt(stage, 'a').store.get(`${OWN_PREFIX}key`);
      const restored = row();
      next.start();
      await write('b', 'chained=1')(stage);
      await eventually(stage, () => valuesAt(stage, 'a').chained === '1');
      assert.deepEqual([row(), valuesAt(stage, 'a')], [restored, valuesAt(stage, 'b')]);
      next.crash();
    }),
  ],
);
feature(
  'leases-expired-before-run',
  'the leases that expired at a restored standby before `run` started are recovered',
  ['mirror'],
  [
    withNewPair({ 'lease-ttl-floor': '1s' }, async stage => {
      const { world } = stage;
      const granted = await clientAt(stage, 'a').grant(5);
      assert(granted.outcome === 'acknowledged');
      const lease = granted.response.id;
      await clientAt(stage, 'a').put({ key: `${OWN_PREFIX}leased`, value: 'here', lease });
      world.console.every(1_000, () => void clientAt(stage, 'a').keepAlive(lease));
      const machine = addMachine(stage);
      await bootstrap(machine, memberAt(stage, 'b'));
      await restoreStandby(stage, 'b', machine);
      await has('b', { leased: 'here' })(stage);
      await eventually(stage, () => valuesAt(stage, 'b').leased === undefined);
      machine.start();
      await eventually(stage, () => valuesAt(stage, 'b').leased === 'here');
      assert.equal(stateAt(stage, 'b').store.get(`${OWN_PREFIX}leased`)?.lease, lease);
      machine.crash();
    }),
  ],
);

for (const [name, others, flags] of [
  ['failover', [], ['--accept-loss']],
  ['promotion', ['/other=1', '/other=2', '/other=3'], []],
] as const)
  feature(
    `old-revisions-after-${name}`,
    `after a ${name}, a standby with ${others.length} other writes rejects the revisions of the source`,
    ['mirror'],
    [
      withNewPair(
        { 'on-nonempty': 'merge' },
        // The key's revision at the standby then equals that of an older version at the source.
        write('a', ...Array.from({ length: 50 }, (_, i) => `object=${i}`)),
        write('b', ...others),
        powerOn,
        write('a', 'object=latest'),
        replicatesFrom('a'),
        async stage => {
          const isPlanned = flags.length === 0;
          const latest = stateAt(stage, 'a').store.revision;
          if (!isPlanned) await kill('a')(stage);
          const report = await reportOf(serviceOf(stage), 0, 'promote', ...flags);
          assert.deepEqual([report.complete, report.hindrances], [isPlanned, []]);
          // A failover skips the revisions that the source issued last and never sent.
          assert(report.destination_revision > report.highest_revision + (isPlanned ? 0 : 1_000));
          const { store } = stateAt(stage, 'b');
          const object = required(store.get(`${OWN_PREFIX}object`), 'the key');
          assert.equal(object.value, 'latest');
          assert(object.modRevision > latest, 'a compare with an old revision could succeed');
          assert(store.compacted > latest, 'a watch from an old revision could start');
        },
      ),
    ],
  );
