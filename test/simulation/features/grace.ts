import assert from 'node:assert/strict';
import { required } from '../../../src/base/util/required.ts';
import { type Action, inTurn, rehearsal } from '../world/actions.ts';
import { APP_PREFIX } from '../world/setup.ts';
import type { Stage } from '../world/stage.ts';
import { ALL, feature, MODES } from './feature.ts';
import { clientsWrite, quiet, stopClients } from './steps/clients.ts';
import { memberOf, type Role, stateAt, storeAt } from './steps/clusters.ts';
import { FAILOVER, type Line, must, STANDBY_ONLY } from './steps/commands.ts';
import { WAIT_MS, wait } from './steps/flow.ts';
import { dataAt, put, recordsAt, remove } from './steps/keys.ts';
import { REGISTRATION, register, replicateLeased, staysAt, TTL_SECONDS } from './steps/leases.ts';
import { whileKilled } from './steps/machines.ts';
import { kill, killActive, reboot, startAll } from './steps/power.ts';
import { killedAt, promotes, startPromotion, succeeded } from './steps/promotions.ts';
import { untilStatus } from './steps/status.ts';

/* The grace after a failover. */

const GRACE = `--lease-grace=240 --lease-grace-prefix=${REGISTRATION}`;

const failOverWithGrace = must(`${FAILOVER} ${GRACE} --leases-in-background`);
const inGrace = inTurn(register, kill('primary'), failOverWithGrace);

feature('grace-in-rehearsal', 'a failover during a rehearsal gives the grace', ALL, [
  register,
  rehearsal,
  kill('primary'),
  failOverWithGrace,
  staysAt('primary'),
  startAll,
]);
feature('grace-after-restart', 'the grace outlasts a restart', ALL, [
  inGrace,
  reboot,
  staysAt('primary'),
  startAll,
]);
feature(
  'grace-after-takeover',
  'the grace outlasts a takeover',
  ['mirror-ha'],
  [inGrace, killActive, staysAt('primary'), startAll],
);
feature(
  'grace-after-failback',
  'the grace outlasts a failback and a restart',
  [...MODES, 'replica-ha'],
  [
    inGrace,
    startAll,
    must('failback'),
    staysAt('primary'),
    kill('instances'),
    startAll,
    staysAt('primary'),
    staysAt('standby'),
  ],
);
feature(
  'promotion-after-takeover',
  'a passive instance finishes a promotion',
  ['mirror-ha'],
  [
    register,
    stopClients,
    must('promote --leases-in-background'),
    killActive,
    untilStatus(({ promotion }) => promotion?.step === 'done' && promotion.complete === true),
    async stage => {
      if (dataAt(stage, 'primary').has(REGISTRATION)) throw new Error('a lease is left');
    },
    startAll,
  ],
);

const [RENEWED, ABANDONED, LOCK] = [0x11n, 0x12n, 0x13n];
const keyOf = (lease: bigint): string => `${APP_PREFIX}leased/${lease}`;

const [JOB, SESSION] = [0x21n, 0x22n];
const lockOf = (lease: bigint): string => `${APP_PREFIX}leased/job/${lease.toString(16)}`;
const GRACE_FOR_ALL = `--lease-grace=${8 * TTL_SECONDS}`;

const holdLock = inTurn(
  quiet,
  register,
  replicateLeased(lockOf(JOB), TTL_SECONDS, JOB),
  replicateLeased(keyOf(SESSION), TTL_SECONDS, SESSION),
  wait(3),
  kill('primary'),
);

const untilFreed =
  (lease: bigint): Action =>
  async stage => {
    const isFree = () => !dataAt(stage, 'b').has(lockOf(lease));
    assert(await stage.world.until(isFree, 3_000 * TTL_SECONDS), 'the grace has kept a lock');
  };

/** The first lock was held at the failover. The second is taken later, with a lease that had the grace. */
const locksExpire = inTurn(
  untilFreed(JOB),
  put('b', lockOf(SESSION), '', SESSION),
  untilFreed(SESSION),
  staysAt('b'),
);

feature(
  'grace-spares-locks',
  'the grace covers no lock',
  [...MODES, 'mirror-ha'],
  [holdLock, must(`${FAILOVER} ${GRACE_FOR_ALL} --leases-in-background`), locksExpire, startAll],
);
feature('grace-without-service-spares-locks', "--standby-only's grace covers no lock", MODES, [
  holdLock,
  whileKilled(async stage => {
    const promoting = startPromotion(stage, `${STANDBY_ONLY} ${GRACE_FOR_ALL}`);
    await locksExpire(stage);
    await succeeded(promoting);
  }),
  startAll,
]);

function ownKeys(stage: Stage, role: Role): string[] {
  return recordsAt(stage, role).map(({ key }) => key);
}

async function untilTtlsStored(stage: Stage): Promise<string> {
  const find = () => ownKeys(stage, 'standby').find(key => key.includes('/ttls/'));
  await stage.world.until(() => find() !== undefined, WAIT_MS);
  return required(find(), 'the stored TTLs');
}

/** The lock expires first, and only then does the owner of one registration arrive. */
const promoteWithGrace: Action = async stage => {
  const { world, clients } = stage;
  const { standby } = world;
  const left = () => [RENEWED, ABANDONED, LOCK].filter(id => dataAt(stage, 'b').has(keyOf(id)));
  const promoting = startPromotion(stage, [
    `${STANDBY_ONLY} --lease-grace=${TTL_SECONDS + 2}`,
    [RENEWED, ABANDONED].map(id => `--lease-grace-prefix=${keyOf(id)}`),
  ]);
  await world.until(() => !left().includes(LOCK), WAIT_MS);
  await wait(2)(stage);
  assert.deepEqual(left(), [RENEWED, ABANDONED]);
  assert(
    ownKeys(stage, 'standby').some(key => key.includes('/primary/')),
    'no primary record',
  );
  while (promoting.process.isUp) {
    await clients.clientOf(standby).keepAlive(RENEWED);
    await wait(1)(stage);
  }
  const { warnings } = await succeeded(promoting, {
    leases: { watched: 3, alive: 1, revoked: 2, gone: 0, unknown: 0 },
    unrenewed_leases: [LOCK, ABANDONED].map(id => ({
      id: id.toString(16),
      ttl: TTL_SECONDS,
      keys: [keyOf(id)],
      more_keys: false,
    })),
  });
  assert.deepEqual(left(), [RENEWED]);
  assert.equal(world.stateOf(standby).leases.get(RENEWED)?.ttl, TTL_SECONDS);
  assert.doesNotMatch(JSON.stringify(warnings), /DEST_REVISION_LOW|longer TTL/);
  assert.doesNotMatch(ownKeys(stage, 'primary').join(), /ttls|unbound/);
};

feature('grace-without-service', "--standby-only gives the grace and the source's TTLs", MODES, [
  quiet,
  ...[RENEWED, ABANDONED, LOCK].map(id => replicateLeased(keyOf(id), TTL_SECONDS, id)),
  wait(3),
  kill('primary'),
  whileKilled(promoteWithGrace),
  startAll,
]);

feature(
  'standby-without-stored-ttls',
  'a standby without stored TTLs has its leases named, and gets them at the next start',
  ['mirror'],
  [
    quiet,
    register,
    untilTtlsStored,
    whileKilled(async stage => {
      await remove('standby', await untilTtlsStored(stage))(stage);
      const { warnings } = await promotes(`${STANDBY_ONLY} --dry-run`)(stage);
      const advice = warnings.map(({ text }) => text).join('\n');
      const lease = registeredLease(stage).toString(16);
      for (const part of [
        `${lease} (TTL 600 s, "${REGISTRATION}")`,
        `etcdctl --endpoints=${memberOf(stage, 'standby').clientUrl} lease revoke LEASE`,
        '--lease-grace=180',
      ])
        assert(advice.includes(part), `${part} is missing from: ${advice}`);
    }),
    untilTtlsStored,
    whileKilled(async stage => {
      const { warnings } = await promotes(STANDBY_ONLY)(stage);
      const { leases } = stateAt(stage, 'primary');
      assert.doesNotMatch(JSON.stringify(warnings), /longer TTL/);
      assert.equal(leases.get(registeredLease(stage))?.ttl, TTL_SECONDS);
    }),
  ],
);

function registeredLease(stage: Stage): bigint {
  return required(storeAt(stage, 'primary').get(REGISTRATION), 'the registration').lease;
}

/** Each option is either in effect or named, and the grace can always be given this soon. */
const resumeWithOptions =
  (line: Line): Action =>
  async stage => {
    const [grace, skip] = [`--lease-grace=${6 * TTL_SECONDS}`, '--skip-compaction'];
    const { revision } = storeAt(stage, 'primary');

    const promoting = startPromotion(stage, [line, grace, skip]);
    await wait(4 * TTL_SECONDS)(stage);
    assert(dataAt(stage, 'b').has(REGISTRATION), 'the registration has got no grace');
    const { options = [], warnings } = await succeeded(promoting);
    assert(options.includes(grace), `the options are ${options}`);
    assert.notEqual(
      options.includes(skip),
      warnings.some(({ flag }) => flag === skip),
    );
    if (options.includes(skip))
      assert(storeAt(stage, 'primary').compacted < revision, 'the history was compacted');
  };

const SHORT_SKIP = `${STANDBY_ONLY} --bump-revision=1000`;

for (const [setup, resumed] of [
  [
    'mirror',
    inTurn(
      killedAt('raising the revision', FAILOVER),
      untilStatus(
        ({ failover, promotion }) => failover?.answer === 'yes' || promotion !== undefined,
      ),
      resumeWithOptions(`${FAILOVER} --leases-in-background`),
    ),
  ],
  ['replica', whileKilled(killedAt('skipping', SHORT_SKIP), resumeWithOptions(SHORT_SKIP))],
] as const)
  feature(
    'grace-of-resumed-failover',
    'a killed failover that is resumed with other options gives the grace',
    [setup],
    [quiet, register, kill('primary'), resumed, clientsWrite(1), startAll],
  );
