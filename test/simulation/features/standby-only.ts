import assert from 'node:assert/strict';
import { type Action, option } from '../world/actions.ts';
import { APP_PREFIX } from '../world/setup.ts';
import { feature } from './feature.ts';
import {
  ALONE,
  APP_KEYS,
  EXIT_REFUSED,
  hasSkipped,
  INCOMPLETE,
  idle,
  KEY,
  killedAt,
  leased,
  leavesUnchanged,
  promotes,
  refuses,
  restartWith,
  serviceProcess,
  startPromote,
  storeOf,
  succeeded,
  underHa,
  untilStep,
  whileKilled,
  whileStopped,
} from './promotions.ts';
import { startAll, stopPrimary, untilStatus, wait } from './steps.ts';

/* Failovers without the service. */

const SERVED = 'PROMOTE_STANDBY_SERVED';
const OTHER_KEY = 'other/key';
/** An hour of twice 1,000 writes per second. */
const BUSY_HOUR = 7_200_000;

/** Of two concurrent commands, the one that has the lock stalls, and the other takes over. */
const promoteTwice: Action = async stage => {
  const commands = [0, 1].map(() =>
    startPromote(stage, [...ALONE, '--log-format=json'], stage.world.installKit()),
  );
  const stalled = await Promise.race(
    commands.map(each => untilStep(stage, each.process, 'raising the revision').then(() => each)),
  );
  stalled.process.freeze();
  for (const other of commands) if (other !== stalled) await succeeded(other);
  stalled.process.thaw();
  await succeeded(stalled);
};

feature(
  'standby-only-with-frozen-instance',
  'an idle instance prevents --standby-only; a frozen one does not, and later changes nothing',
  ['mirror'],
  [
    idle,
    restartWith('after-promote', false),
    leased(KEY, 7n, 900),
    leased(`${APP_PREFIX}leased/lock/abc`, 0xabcn, 900),
    // The refusal comes before the fence.
    refuses([...ALONE, '--fence-command=false'], SERVED),
    async stage => serviceProcess(stage).freeze(),
    promoteTwice,
    hasSkipped(1_000),
    async stage => {
      const { modRevision = 0, lease } = storeOf(stage, 'primary').get(KEY) ?? {};
      assert(modRevision > 1_000, 'the key was not rewritten');
      assert.equal(lease, 7n);
    },
    leavesUnchanged(
      'primary',
      option('after-promote', true),
      async stage => {
        const frozen = serviceProcess(stage);
        frozen.thaw();
        assert.equal((await frozen.ended).exitCode, EXIT_REFUSED);
      },
      ({ world, clients }) => clients.strayWrite(world.standby),
      untilStatus(({ promotion }) => promotion?.step === 'done'),
      stage =>
        succeeded(startPromote(stage, ALONE, stage.world.installKit()), { promoted_before: true }),
    ),
  ],
);

feature(
  'standby-only-killed-under-ha',
  'under --ha, a killed --standby-only locks the instances out, and is resumed',
  ['mirror'],
  [
    idle,
    underHa,
    whileKilled(stopPrimary),
    untilStatus(({ ha }) => ha?.role === 'writer'),
    refuses([...ALONE, '--dry-run'], SERVED),
    whileKilled(killedAt('raising the revision', [...ALONE, '--bump-revision=3000'])),
    async stage => {
      const { exitCode, stderr } = await serviceProcess(stage).ended;
      assert.equal(exitCode, EXIT_REFUSED);
      assert.match(stderr, /unfinished `promote --standby-only`/);
    },
    whileStopped(promotes(ALONE, INCOMPLETE)),
    hasSkipped(3_000),
    startAll,
  ],
);

feature(
  'standby-only-with-prefix',
  "--standby-only rewrites the keys under its prefix, and not other writers' keys",
  ['watch'],
  [
    idle,
    ({ world, clients }) => clients.clientOf(world.standby).put({ key: OTHER_KEY, value: 'v' }),
    refuses(ALONE, SERVED),
    whileKilled(async stage => {
      const other = storeOf(stage, 'standby').get(OTHER_KEY);
      const kit = stage.world.installKit();
      delete kit.options.prefix;
      const { warnings } = await succeeded(startPromote(stage, [...ALONE, '--dry-run'], kit));
      assert.match(JSON.stringify(warnings), /its keys are not rewritten/);
      await succeeded(startPromote(stage, [...ALONE, `--prefix=${APP_PREFIX}`], kit), INCOMPLETE);
      const store = storeOf(stage, 'primary');
      const own = store.range(APP_KEYS);
      assert(
        own.every(({ modRevision }) => modRevision > 1_000),
        'a key was not rewritten',
      );
      assert.deepEqual(store.get(OTHER_KEY), other);
    }),
  ],
  { hasPrefix: true },
);

const LONG_SKIP = [...ALONE, `--bump-revision=${BUSY_HOUR}`];

feature(
  'standby-only-with-snapshot',
  '--standby-only announces the snapshot for a long skip in a dry run, and sends it to every member',
  ['replica'],
  [
    idle,
    whileKilled(
      async stage => {
        const { warnings } = await succeeded(startPromote(stage, [...LONG_SKIP, '--dry-run']));
        assert.match(JSON.stringify(warnings), /--bump-revision=100000/);
      },
      promotes(LONG_SKIP),
      wait(1),
    ),
    async ({ world }) => {
      for (const { name, state } of world.primary.members)
        assert(state.store.revision > BUSY_HOUR, `${name} has not skipped`);
    },
  ],
  { sizes: [1, 3] },
);
