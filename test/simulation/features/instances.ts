import assert from 'node:assert/strict';
import { required } from '../../../src/base/util/required.ts';
import type { Status } from '../../../src/server/status/status.ts';
import { type Action, inTurn, option, reversal, writing } from '../world/actions.ts';
import { FAILOVER } from '../world/advice.ts';
import type { Process } from '../world/process.ts';
import type { Service } from '../world/service.ts';
import { APP_PREFIX, DATA_DIR } from '../world/setup.ts';
import type { Stage } from '../world/stage.ts';
import { feature, HA_MODES } from './feature.ts';
import {
  activeOf,
  dataAt,
  startAll,
  statusOf,
  stopActive,
  stopAll,
  stopClients,
  stopPrimary,
  untilReplicating,
  untilStatus,
  WAIT_MS,
  wait,
} from './steps.ts';

/* Instances. */

type Role = 'primary' | 'standby';

export const CHECKPOINT_PREFIX = '__etcd_syncer__/';
export const LONG_LOG = { logLength: Infinity };
export const STATE_COPIED = "installed a copy of the active instance's state";

/** The judge does not know of this write. */
export const put =
  (role: Role, key: string, value: string): Action =>
  async ({ world, clients }) => {
    const { outcome } = await clients.clientOf(world[role]).put({ key, value });
    assert.equal(outcome, 'acknowledged');
  };
export const compact =
  (role: Role): Action =>
  ({ world, clients }) =>
    clients.clientOf(world[role]).compact(world.stateOf(world[role]).store.revision);
export const times = (count: number, ...actions: Action[]): Action =>
  inTurn(...Array.from({ length: count }, () => inTurn(...actions)));
/** Writes 100 kB at a time. */
export const writeLarge = (count: number): Action =>
  times(count, put('primary', 'large', 'x'.repeat(100_000)));

/** Waits, without an operator, until each member of the standby has the primary's data. */
export const untilEqual: Action = async ({ world, judge }) => {
  await world.until(() => judge.findDifference() === undefined, WAIT_MS);
  assert.equal(judge.findDifference(), undefined);
};
export const untilGood = untilStatus(({ verdict }) => verdict?.state === 'good');
export const untilVerdict = (code: string): Action =>
  untilStatus(({ verdict }) => verdict?.code === code);
export const untilWarm = untilStatus(({ ha }) => ha?.standby?.warm === true);
export const untilActive = untilStatus(
  ({ ha, phase }) => ha?.role === 'writer' && phase === 'replicating',
);

/** Like `untilStatus`, for one instance. */
async function untilAt(
  { world }: Stage,
  service: Service,
  condition: (status: Status) => boolean,
): Promise<Status> {
  for (const endMs = world.now + WAIT_MS; world.now < endMs; await world.sleep(1_000)) {
    const status = await statusOf(service);
    if (status !== undefined && condition(status)) return status;
  }
  throw new Error(`no status of ${service.name} meets ${condition}`);
}

/** Calls the listener whenever the process logs `text`, in a message or as a code. */
export function onLogged(process: Process, text: string, listener: () => void): void {
  const onLog = process.onLog.bind(process);
  process.onLog = (level, fields, message) => {
    if (message.includes(text) || (fields as { code?: string }).code === text) listener();
    onLog(level, fields, message);
  };
}

/** Expects that the services log `text` this often during the actions. */
export const logging =
  (count: number | 'some', text: string, ...actions: Action[]): Action =>
  async stage => {
    const { services, listeners } = stage.world;
    let seen = 0;
    const listen = ({ running }: Service) => running && onLogged(running, text, () => seen++);
    for (const service of services) listen(service);
    listeners.add((event, host) => {
      const service = services.find(each => each === host);
      if (event === 'service started' && service !== undefined) listen(service);
    });
    await inTurn(...actions)(stage);
    assert.ok(count === 'some' ? seen > 0 : seen === count, `"${text}" was logged ${seen} times`);
  };

/** Waits for a warm passive instance, and passes both instances to the script. */
export const withRoles =
  (script: (stage: Stage, active: Service, passive: Service) => Promise<unknown>): Action =>
  async stage => {
    await untilWarm(stage);
    const active = await activeOf(stage);
    const passive = stage.world.services.find(each => each !== active);
    await script(stage, active, required(passive, 'a passive instance'));
  };

export function learnersOf({ world }: Stage): readonly bigint[] {
  return world.stateOf(world.primary).membership.learners;
}

const takeOver = withRoles(async (stage, active, passive) => {
  active.crash();
  await untilAt(stage, passive, ({ phase }) => phase === 'replicating');
  active.start();
});

feature('step-down', 'an instance that is cut off from the primary makes way', HA_MODES, [
  wait(15),
  async stage => {
    const { world } = stage;
    const active = await activeOf(stage);
    world.network.partition([active], world.primary.members, WAIT_MS);
    await world.sleep(WAIT_MS - 10_000);
    if ((await activeOf(stage)) === active) throw new Error('the instance is still active');
  },
]);
feature(
  'flashes',
  'short cuts between the sites cause no takeover',
  [...HA_MODES, 'watch-ha'],
  [
    wait(15),
    async stage => {
      const { world } = stage;
      const active = await activeOf(stage);
      for (const cutMs of [2_400, 3_000, 4_000, 6_000]) {
        world.network.partition(
          world.primary.members,
          [...world.standby.members, ...world.services],
          cutMs,
        );
        await world.sleep(cutMs + 10_000);
        if ((await activeOf(stage)) !== active) throw new Error(`a takeover after ${cutMs} ms`);
      }
    },
  ],
);
feature(
  'takeover-with-frozen-member',
  'a takeover does not need every member of the standby',
  ['replica-ha'],
  [
    async ({ world }) => world.standby.members[2]?.freeze(),
    stopActive,
    untilReplicating,
    async ({ world }) => world.standby.members[2]?.thaw(),
    startAll,
  ],
  { sizes: [1, 3] },
);
feature('reversed-without-directories', 'new directories find the reversed direction', HA_MODES, [
  reversal,
  stopAll,
  async ({ world, judge }) =>
    judge.destroy(undefined, () => {
      for (const service of world.services) service.replaceDisk();
    }),
  startAll,
  untilReplicating,
]);

/* Mirror mode. */

/** Expects that the checkpoint never goes back, and that no process writes it after its successor. */
const withWriters =
  (count: number, ...actions: Action[]): Action =>
  async stage => {
    await inTurn(...actions)(stage);
    const { store } = stage.world.stateOf(stage.world.standby);
    const checkpoints: { index: number; writer: string }[] = store
      .rowsAfter(0)
      .filter(({ kv }) => new RegExp(`^${CHECKPOINT_PREFIX}[^/]+$`).test(kv.key))
      .map(({ kv }) => JSON.parse(kv.value));
    const indexes = checkpoints.map(({ index }) => index);
    assert.deepEqual(
      indexes,
      indexes.toSorted((a, b) => a - b),
    );
    const turns = checkpoints.filter(({ writer }, i) => writer !== checkpoints[i - 1]?.writer);
    assert.equal(turns.length, count);
  };
const noWriteIsRepeated: Action = async ({ world }) => {
  const rowsAt = (role: Role) => world.stateOf(world[role]).store.rowsAfter(0);
  const values = rowsAt('standby')
    .filter(({ kv, isTombstone }) => kv.key.startsWith(APP_PREFIX) && !isTombstone)
    .map(({ kv }) => kv.value);
  assert.equal(new Set(values).size, values.length);
};
const untilLeasesAreEqual: Action = async ({ world }) => {
  const leasesAt = (role: Role) => [...world.stateOf(world[role]).leases.keys()];
  // One more belongs to the active instance.
  const isSwept = () => leasesAt('standby').length === leasesAt('primary').length + 1;
  assert.ok(await world.until(isSwept, 2 * WAIT_MS), 'the standby has other leases');
};

feature(
  'watch-takeovers-under-load',
  'instances that are killed in turn lose and repeat no write, and list no keys',
  ['watch-ha'],
  [
    withWriters(
      3,
      logging(0, 'read all keys of the primary', times(2, writing, takeOver)),
      stopClients,
      untilEqual,
    ),
    noWriteIsRepeated,
    untilLeasesAreEqual,
  ],
);
feature(
  'takeover-before-state-closes',
  'a stopping instance allows a takeover before it has closed its state',
  ['mirror-ha'],
  [
    withRoles(async (stage, active, passive) => {
      const stopping = required(active.running, 'a process');
      stage.world.network.failureOf = (host, name, path) =>
        host === stopping && name === 'open' && path.startsWith(`${DATA_DIR}/state/`)
          ? 'timeout'
          : undefined;
      stopping.signal('SIGTERM');
      await untilAt(stage, passive, ({ ha }) => ha?.role === 'writer');
      assert.ok(stopping.isUp);
      stage.world.network.failureOf = undefined;
      assert.equal((await stopping.ended).exitCode, 0);
    }),
  ],
);
feature(
  'instances-without-standby',
  'both instances keep receiving through the same learner while the standby is down',
  ['mirror-ha'],
  [
    withRoles(async (stage, active, passive) => {
      const { world } = stage;
      const learners = learnersOf(stage);
      for (const member of world.standby.members) member.crash();
      await logging('some', 'leader lease has lapsed', wait(20))(stage);
      await writing(stage);
      const index = required(world.primary.leader, 'a leader').applied;
      await untilAt(stage, active, ({ positions }) => positions.durable >= index);
      await untilAt(stage, passive, ({ ha }) => (ha?.standby?.durable ?? 0) >= index);
      assert.deepEqual(learnersOf(stage), learners);
    }),
    startAll,
    untilEqual,
    async stage => assert.equal(learnersOf(stage).length, 1),
  ],
);
feature(
  'passive-copies-state',
  'a passive instance copies the state if the log that it needs has been discarded',
  ['mirror-ha'],
  [
    option('log-max-size', '2MiB'),
    stopAll,
    startAll,
    withRoles(async (stage, _, passive) => {
      passive.crash();
      stage.judge.destroy(undefined, () => passive.replaceDisk());
      await inTurn(writeLarge(25), untilEqual, compact('primary'))(stage);
    }),
    logging(0, 'loading a snapshot', logging(1, STATE_COPIED, startAll, untilWarm), takeOver),
    untilEqual,
  ],
  LONG_LOG,
);
feature(
  'takeover-without-primary',
  'an instance that was never active takes over after a restart although the primary is down',
  ['mirror-ha'],
  [
    withRoles(async (stage, active, passive) => {
      await stopPrimary(stage);
      active.crash();
      await passive.restart();
      await untilAt(stage, passive, ({ ha }) => ha?.role === 'writer');
    }),
    startAll,
  ],
);

const turnOnHa = inTurn(
  option('ha', true),
  ({ operator }) => operator.service.restart(),
  untilActive,
);
const keepingLearner =
  (...actions: Action[]): Action =>
  async stage => {
    const learners = learnersOf(stage);
    await inTurn(...actions)(stage);
    assert.deepEqual(learnersOf(stage), learners);
  };

feature(
  'ha-off-and-on',
  'the learner is kept when --ha is turned off and on',
  ['mirror-ha'],
  [
    withRoles((stage, active, passive) => {
      const restartWith = (ha: boolean) => inTurn(option('ha', ha), () => active.restart());
      passive.crash();
      return keepingLearner(
        restartWith(false),
        writing,
        untilEqual,
        restartWith(true),
        untilActive,
        startAll,
        untilWarm,
      )(stage);
    }),
  ],
);
feature(
  'conflicting-host',
  "a host without --ha refuses to start, and names the other host's learner",
  ['mirror'],
  [
    stopAll,
    async stage => {
      const { exitCode, stderr } = await stage.world.installKit().run(['run']);
      assert.equal(exitCode, 3);
      assert.match(stderr, RegExp(`etcdctl member remove ${learnersOf(stage)[0]?.toString(16)} `));
    },
    startAll,
  ],
);
feature(
  'leave-for-another-instance',
  '`leave` removes the learner that another instance has added, once that one has stopped',
  ['mirror-ha'],
  [
    withRoles((stage, first, second) =>
      first.whileStopped(async () => {
        const leave = async () => (await first.run(['leave'])).exitCode;
        await untilActive(stage);
        await keepingLearner(async () => assert.equal(await leave(), 3))(stage);
        assert.equal(await second.whileStopped(leave), 0);
        assert.deepEqual(learnersOf(stage), []);
      }),
    ),
  ],
);
feature(
  'leave-at-active-instance',
  '`leave` at a running instance says that another one will add a learner',
  ['mirror'],
  [
    turnOnHa,
    async ({ operator }) => {
      const { exitCode, stdout, stderr } = await operator.service.run(['leave']);
      assert.equal(exitCode, 0, stderr);
      assert.match(stdout, /^Removed learner.*will take over and add a new learner/s);
    },
  ],
);

/* Replica mode. */

/** Expects a standby that has only its real members, and accepts writes. */
const untilPromoted: Action = async stage => {
  const { world } = stage;
  const { primary } = world;
  const listed = () => world.stateOf(primary).membership.voters.length;
  assert.ok(await world.until(() => listed() === primary.members.length, WAIT_MS));
  await put('primary', 'promoted', '1')(stage);
};

/** Expects that the failover has all data, and has skipped revisions. */
async function failOverAt(stage: Stage, service: Service): Promise<void> {
  const { world, operator } = stage;
  const data = dataAt(stage, world.primary);
  assert.ok(await operator.take(service, FAILOVER, 0));
  for (const [key, value] of data)
    if (!key.includes('/leased/')) assert.equal(dataAt(stage, world.primary).get(key), value);
  assert.ok(world.stateOf(world.primary).store.revision > 1_000);
}

feature(
  'replica-instance-restored',
  'an instance that was restored from a backup replaces its learner',
  ['replica'],
  [
    turnOnHa,
    async stage => {
      const { service } = stage.operator;
      const [learner] = learnersOf(stage);
      const backup = await service.whileStopped(async () => service.disk.copy());
      await inTurn(untilActive, writing, stopClients, untilEqual)(stage);
      const restore = () => service.whileStopped(async () => service.replaceDisk(backup));
      await logging('some', 'LOG_LOST', restore, put('primary', 'later', '1'), untilEqual)(stage);
      assert.equal(learnersOf(stage).length, 1);
      assert.notEqual(learnersOf(stage)[0], learner);
    },
  ],
  LONG_LOG,
);
feature(
  'failover-at-survivor',
  'the surviving instance fails over when the primary dies together with the active one',
  ['replica-ha'],
  [
    stopClients,
    untilEqual,
    withRoles(async (stage, active, passive) => {
      active.crash();
      await stopPrimary(stage);
      const { ha } = await untilAt(stage, passive, status => status.ha?.role === 'candidate');
      assert.equal(ha?.takeovers, 0);
      await failOverAt(stage, passive);
    }),
    untilPromoted,
    startAll,
  ],
);
feature(
  'failover-at-cold-instance',
  'a failover at a cold instance is carried out by the warm one',
  ['replica-ha'],
  [
    withRoles(async (stage, warm, cold) => {
      cold.crash();
      await inTurn(writing, stopClients, untilEqual, stopPrimary)(stage);
      await warm.whileStopped(async () => cold.start());
      await untilAt(stage, cold, ({ ha }) => ha?.preferred !== undefined);
      await failOverAt(stage, cold);
      const { promotion } = required(await statusOf(warm), 'a status');
      assert.deepEqual([promotion?.step, promotion?.dry_run], ['done', false]);
    }),
    untilPromoted,
    startAll,
  ],
);
feature(
  'successor-finishes-promotion',
  "a successor finishes a promotion as the dead instance's virtual member",
  ['replica-ha'],
  [
    stopClients,
    withRoles(async (stage, active, passive) => {
      const { world, operator } = stage;
      const { primary, standby } = world;
      const isMarked = () =>
        [...world.stateOf(standby).membership.members.values()].some(({ name }) =>
          name.includes('-promoting'),
        );
      // This makes the promotion wait between its steps.
      const frozen = required(standby.members[2], 'a third member');
      frozen.freeze();
      const promotion = operator.take(passive, { args: ['promote'] }, 0);
      assert.ok(await world.until(isMarked, WAIT_MS, 1));
      active.crash();
      frozen.thaw();
      assert.ok(await promotion);
      await untilAt(stage, passive, status => status.promotion?.step === 'done');
      assert.deepEqual(world.stateOf(primary).membership.learners, []);
    }),
    untilPromoted,
    startAll,
  ],
  { sizes: [1, 3] },
);
