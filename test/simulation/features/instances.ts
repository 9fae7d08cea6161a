import assert from 'node:assert/strict';
import {
  type Action,
  inTurn,
  option,
  restorePrimary,
  reversal,
  writing,
} from '../world/actions.ts';
import type { Service } from '../world/service.ts';
import { APP_PREFIX, DATA_DIR } from '../world/setup.ts';
import type { Stage } from '../world/stage.ts';
import { feature, HA_MODES, WHOLE_LOG } from './feature.ts';
import { clientsMoveTo, stopClients } from './steps/clients.ts';
import { leaderOf, memberOf, type Role, revisionAt, stateAt, storeAt } from './steps/clusters.ts';
import { EXIT_REFUSED, FAILOVER, must, run, UNDO } from './steps/commands.ts';
import { times, WAIT_MS, wait } from './steps/flow.ts';
import { CHECKPOINT_PREFIX, compact, dataAt, put, putLarge } from './steps/keys.ts';
import { logging, STATE_COPIED } from './steps/logs.ts';
import { addMachine, machineOf, processOf, restart, serviceOf } from './steps/machines.ts';
import { keepingLearner, learnersAt, membersAt, untilOnlyRealMembers } from './steps/members.ts';
import { withNewInstances } from './steps/pairs.ts';
import { kill, killActive, startAll, thaw } from './steps/power.ts';
import { untilEqual } from './steps/replication.ts';
import {
  activeOf,
  instancesOf,
  isActive,
  isReplicating,
  isWarm,
  statusOf,
  turnOnHa,
  untilActive,
  untilEachStatus,
  untilPromoted,
  untilReplicating,
  untilStatus,
  untilWarm,
} from './steps/status.ts';

/* Several instances under --ha. */

/** Waits for a warm passive instance, and passes both instances to the script. */
const withRoles =
  (script: (stage: Stage, active: Service, passive: Service) => Promise<unknown>): Action =>
  async stage => {
    await untilWarm(stage);
    await script(stage, ...(await instancesOf(stage)));
  };

const takeOver = withRoles(async (stage, active, passive) => {
  active.crash();
  await untilStatus(isReplicating, passive)(stage);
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
    async stage => memberOf(stage, 'standby', 2).freeze(),
    killActive,
    untilReplicating,
    thaw('standby'),
    startAll,
  ],
  { sizes: [1, 3] },
);
feature('reversed-without-directories', 'new directories find the reversed direction', HA_MODES, [
  reversal,
  kill('instances'),
  async ({ world, judge }) =>
    judge.destroy(undefined, () => {
      for (const service of world.services) service.replaceDisk();
    }),
  startAll,
  untilReplicating,
]);

feature('leave-beside-instance', '`leave` refuses while another instance is running', HA_MODES, [
  withNewInstances(async stage => {
    const [active, passive] = [serviceOf(stage), machineOf(stage, 's1')];
    const { membership } = stateAt(stage, 'a');
    for (const each of [active, passive]) await run(each, 'leave', 'RELEASE_REFUSED');
    await passive.whileStopped(async () => {
      await run(passive, 'leave', 'RELEASE_REFUSED');
      assert.deepEqual(stateAt(stage, 'a').membership, membership);
      await active.whileStopped(async () => {
        await run(active, 'leave');
        assert.equal(learnersAt(stage, 'a').length, 0);
      });
    });
  }),
]);

/* Mirror mode. */

/** Expects that the checkpoint never goes back, and that no process writes it after its successor. */
const withWriters =
  (count: number, ...actions: Action[]): Action =>
  async stage => {
    await inTurn(...actions)(stage);
    const store = storeAt(stage, 'standby');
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
const noWriteIsRepeated: Action = async stage => {
  const rowsAt = (role: Role) => storeAt(stage, role).rowsAfter(0);
  const values = rowsAt('standby')
    .filter(({ kv, isTombstone }) => kv.key.startsWith(APP_PREFIX) && !isTombstone)
    .map(({ kv }) => kv.value);
  assert.equal(new Set(values).size, values.length);
};
const untilLeasesAreEqual: Action = async ({ world }) => {
  const leasesAt = (role: Role) => [...world.stateOf(world[role]).leases.keys()];
  // One more belongs to the active instance.
  const isSwept = () => leasesAt('standby').length === leasesAt('primary').length + 1;
  assert(await world.until(isSwept, 2 * WAIT_MS), 'the standby has other leases');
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
      const stopping = processOf(stage, active);
      stage.world.network.failureOf = (host, name, path) =>
        host === stopping && name === 'open' && path.startsWith(`${DATA_DIR}/state/`)
          ? 'timeout'
          : undefined;
      stopping.signal('SIGTERM');
      await untilStatus(isActive, passive)(stage);
      assert(stopping.isUp);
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
      const learners = learnersAt(stage, 'primary');
      await kill('standby')(stage);
      await logging('some', 'leader lease has lapsed', wait(20))(stage);
      await writing(stage);
      const index = leaderOf(stage, 'primary').applied;
      await untilStatus(({ positions }) => (positions.durable ?? 0) >= index, active)(stage);
      await untilStatus(({ ha }) => (ha?.passive?.durable ?? 0) >= index, passive)(stage);
      assert.deepEqual(learnersAt(stage, 'primary'), learners);
    }),
    startAll,
    untilEqual,
    async stage => assert.equal(learnersAt(stage, 'primary').length, 1),
  ],
);
feature(
  'passive-copies-state',
  'a passive instance copies the state if the log that it needs has been discarded',
  ['mirror-ha'],
  [
    option('log-max-size', '2MiB'),
    kill('instances'),
    startAll,
    withRoles(async (stage, _, passive) => {
      passive.crash();
      stage.judge.destroy(undefined, () => passive.replaceDisk());
      await inTurn(putLarge(25), untilEqual, compact('primary'))(stage);
    }),
    logging(0, 'loading a snapshot', logging(1, STATE_COPIED, startAll, untilWarm), takeOver),
    untilEqual,
  ],
  WHOLE_LOG,
);
feature(
  'takeover-without-primary',
  'an instance that was never active takes over after a restart although the primary is down',
  ['mirror-ha'],
  [
    withRoles(async (stage, active, passive) => {
      await kill('primary')(stage);
      active.crash();
      await passive.restart();
      await untilStatus(isActive, passive)(stage);
    }),
    startAll,
  ],
);

feature(
  'ha-off-and-on',
  'the learner is kept when --ha is turned off and on',
  ['mirror-ha'],
  [
    withRoles((stage, active, passive) => {
      const withHa = (ha: boolean) => inTurn(option('ha', ha), restart(active));
      passive.crash();
      return keepingLearner(
        withHa(false),
        writing,
        untilEqual,
        withHa(true),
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
    kill('instances'),
    async stage => {
      const { stderr } = await run(addMachine(stage), 'run', EXIT_REFUSED);
      assert.match(
        stderr,
        RegExp(`etcdctl member remove ${learnersAt(stage, 'primary')[0]?.toString(16)} `),
      );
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
        await untilActive(stage);
        await keepingLearner(() => run(first, 'leave', EXIT_REFUSED))(stage);
        await second.whileStopped(() => run(first, 'leave'));
        assert.deepEqual(learnersAt(stage, 'primary'), []);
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
    async stage => {
      const { stdout } = await run(serviceOf(stage), 'leave');
      assert.match(stdout, /^Removed learner.*will take over and add a new learner/s);
    },
  ],
);

/* Replica mode. */

/** Expects a standby that has only its real members, and accepts writes. */
const becomesPrimary = inTurn(untilOnlyRealMembers, put('primary', 'promoted'));

/** Expects that the failover has all data, and has skipped revisions. */
async function failOverAt(stage: Stage, service: Service): Promise<void> {
  const data = dataAt(stage, 'primary');
  await must(FAILOVER, service)(stage);
  for (const [key, value] of data)
    if (!key.includes('/leased/')) assert.equal(dataAt(stage, 'primary').get(key), value);
  assert(revisionAt(stage, 'primary') > 1_000);
}

feature(
  'replica-instance-restored',
  'an instance that was restored from a backup replaces its learner',
  ['replica'],
  [
    turnOnHa,
    async stage => {
      const service = serviceOf(stage);
      const [learner] = learnersAt(stage, 'primary');
      const backup = await service.whileStopped(async () => service.disk.copy());
      await inTurn(untilActive, writing, stopClients, untilEqual)(stage);
      const restore = () => service.whileStopped(async () => service.replaceDisk(backup));
      await logging('some', 'LOG_LOST', restore, put('primary', 'later', '1'), untilEqual)(stage);
      assert.equal(learnersAt(stage, 'primary').length, 1);
      assert.notEqual(learnersAt(stage, 'primary')[0], learner);
    },
  ],
  WHOLE_LOG,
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
      await kill('primary')(stage);
      const { ha } = await untilStatus(status => status.ha?.role === 'candidate', passive)(stage);
      assert.equal(ha?.takeovers, 0);
      await failOverAt(stage, passive);
    }),
    becomesPrimary,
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
      await inTurn(writing, stopClients, untilEqual, kill('primary'))(stage);
      await warm.whileStopped(async () => cold.start());
      await untilStatus(({ ha }) => ha?.preferred !== undefined, cold)(stage);
      await failOverAt(stage, cold);
      const { promotion } = await statusOf(stage, warm);
      assert.deepEqual([promotion?.step, promotion?.dry_run], ['done', false]);
    }),
    becomesPrimary,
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
      const { world } = stage;
      const isMarked = () => membersAt(stage, 'b').some(({ name }) => name.includes('-promoting'));
      // This makes the promotion wait between its steps.
      const frozen = memberOf(stage, 'standby', 2);
      frozen.freeze();
      const promotion = must('promote', passive)(stage);
      assert(await world.until(isMarked, WAIT_MS, 1));
      active.crash();
      frozen.thaw();
      await promotion;
      await untilStatus(status => status.promotion?.step === 'done', passive)(stage);
      assert.deepEqual(learnersAt(stage, 'a'), []);
    }),
    becomesPrimary,
    startAll,
  ],
  { sizes: [1, 3] },
);

feature(
  'restart-after-promoting-diverged',
  'a failover resolves a diverged history, also for instances that start afterwards',
  ['mirror-ha', 'watch-ha'],
  [
    untilWarm,
    restorePrimary,
    untilStatus(({ ha }) => ha?.halted !== undefined),
    must(FAILOVER),
    kill('instances'),
    startAll,
    untilEachStatus(({ ha }) => ha?.halted === undefined),
    untilPromoted,
  ],
);

feature(
  'passive-after-undo',
  'a passive instance follows again once a promotion has been taken back',
  ['mirror-ha', 'watch-ha'],
  [
    stopClients,
    withRoles(async (stage, active, passive) => {
      const { world } = stage;
      await inTurn(must('promote'), wait(5), clientsMoveTo('a'))(stage);
      // It would otherwise win the election that follows the undo.
      world.network.partition([passive], world.standby.members, 6_000);
      await run(active, `${UNDO} --cluster-id=<b>`);
      await inTurn(wait(15), untilStatus(isWarm, passive))(stage);
    }),
  ],
);
