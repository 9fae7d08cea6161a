import assert from 'node:assert/strict';
import { type Action, option } from '../world/actions.ts';
import { APP_PREFIX } from '../world/setup.ts';
import { feature } from './feature.ts';
import { quiet } from './steps/clients.ts';
import { leavesUnchanged, storeAt } from './steps/clusters.ts';
import {
  ACCEPT_INCOMPLETE,
  EXIT_REFUSED,
  exitsWith,
  run,
  STANDBY_ONLY,
  succeeds,
  suggested,
  UNDO,
} from './steps/commands.ts';
import { wait } from './steps/flow.ts';
import { checkpointKey, has, put, remove } from './steps/keys.ts';
import { replicateLeased } from './steps/leases.ts';
import {
  addMachine,
  processOf,
  restartWith,
  serviceOf,
  whileKilled,
  whileStopped,
} from './steps/machines.ts';
import { kill, startAll } from './steps/power.ts';
import {
  APP_KEYS,
  hasSkipped,
  INCOMPLETE,
  killedAt,
  LEASED_KEY,
  promotes,
  refusesPromotion,
  startPromotion,
  succeeded,
  untilStep,
} from './steps/promotions.ts';
import { isActive, turnOnHa, untilReplicating, untilStatus } from './steps/status.ts';

/* Failovers without the service. */

const SERVED = 'PROMOTE_STANDBY_SERVED';
const OTHER_KEY = 'other/key';
/** An hour of twice 1,000 writes per second. */
const BUSY_HOUR = 7_200_000;

/** Of two concurrent commands, the one that has the lock stalls, and the other takes over. */
const promoteTwice: Action = async stage => {
  const commands = [0, 1].map(() =>
    startPromotion(stage, `${STANDBY_ONLY} --log-format=json`, addMachine(stage)),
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
    quiet,
    restartWith('after-promote', false),
    replicateLeased(LEASED_KEY, 900, 7n),
    replicateLeased(`${APP_PREFIX}leased/lock/abc`, 900, 0xabcn),
    // The refusal comes before the fence.
    refusesPromotion(`${STANDBY_ONLY} --fence-command=false`, SERVED),
    async stage => processOf(stage).freeze(),
    promoteTwice,
    hasSkipped(1_000),
    async stage => {
      const { modRevision = 0, lease } = storeAt(stage, 'primary').get(LEASED_KEY) ?? {};
      assert(modRevision > 1_000, 'the key was not rewritten');
      assert.equal(lease, 7n);
    },
    leavesUnchanged(
      'primary',
      option('after-promote', true),
      async stage => {
        const frozen = processOf(stage);
        frozen.thaw();
        assert.equal((await frozen.ended).exitCode, EXIT_REFUSED);
      },
      ({ world, clients }) => clients.strayWrite(world.standby),
      untilStatus(({ promotion }) => promotion?.step === 'done'),
      stage => promotes(STANDBY_ONLY, { promoted_before: true }, addMachine(stage))(stage),
    ),
  ],
);

feature(
  'standby-only-killed-under-ha',
  'under --ha, a killed --standby-only locks the instances out, and is resumed',
  ['mirror'],
  [
    quiet,
    turnOnHa,
    whileKilled(kill('primary')),
    untilStatus(isActive),
    refusesPromotion(`${STANDBY_ONLY} --dry-run`, SERVED),
    whileKilled(killedAt('raising the revision', `${STANDBY_ONLY} --bump-revision=3000`)),
    async stage => {
      const { exitCode, stderr } = await processOf(stage).ended;
      assert.equal(exitCode, EXIT_REFUSED);
      assert.match(stderr, /unfinished `promote --standby-only`/);
    },
    whileStopped(promotes(STANDBY_ONLY, INCOMPLETE)),
    hasSkipped(3_000),
    startAll,
  ],
);

feature(
  'standby-only-with-prefix',
  "--standby-only rewrites the keys under its prefix, and not other writers' keys",
  ['watch'],
  [
    quiet,
    put('standby', OTHER_KEY),
    refusesPromotion(STANDBY_ONLY, SERVED),
    whileKilled(async stage => {
      const other = storeAt(stage, 'standby').get(OTHER_KEY);
      const kit = addMachine(stage, { prefix: undefined });
      const { warnings } = await promotes(`${STANDBY_ONLY} --dry-run`, {}, kit)(stage);
      assert.match(JSON.stringify(warnings), /its keys are not rewritten/);
      await promotes(`${STANDBY_ONLY} --prefix=${APP_PREFIX}`, INCOMPLETE, kit)(stage);
      const store = storeAt(stage, 'primary');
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

feature(
  'standby-only-remembers-merge',
  "--standby-only without a checkpoint keeps the decision to merge, so an undo keeps other writers' keys",
  ['mirror', 'watch-ha'],
  [
    quiet,
    restartWith('on-nonempty', 'merge'),
    untilReplicating,
    put('standby', OTHER_KEY),
    restartWith('on-nonempty', undefined),
    untilReplicating,
    wait(10),
    whileKilled(
      stage => remove('standby', checkpointKey(stage))(stage),
      succeeds(`${ACCEPT_INCOMPLETE} --cluster-id=<a>`),
    ),
    untilStatus(({ phase }) => phase === 'promoted'),
    async stage => {
      const service = serviceOf(stage);
      const { output } = await run(service, `${UNDO} --cluster-id=<b>`);
      const resync = suggested(await exitsWith('DEST_CHECKPOINT_OLDER')(stage), 'resync');
      assert.equal(suggested(output, 'resync'), resync);
      await run(service, resync);
    },
    untilReplicating,
    has('b', 'other/', { key: '1' }),
  ],
);

const LONG_SKIP = `${STANDBY_ONLY} --bump-revision=${BUSY_HOUR}`;

feature(
  'standby-only-with-snapshot',
  '--standby-only announces the snapshot for a long skip in a dry run, and sends it to every member',
  ['replica'],
  [
    quiet,
    whileKilled(
      async stage => {
        const { warnings } = await promotes(`${LONG_SKIP} --dry-run`)(stage);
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
