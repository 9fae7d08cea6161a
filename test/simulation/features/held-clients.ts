import assert from 'node:assert/strict';
import { type Action, inTurn, recovery, rehearsal, writing } from '../world/actions.ts';
import { APP_PREFIX } from '../world/setup.ts';
import { ALL, feature, MODES } from './feature.ts';
import { clientsMoveTo, quiet } from './steps/clients.ts';
import { backUpPrimary, restore, revisionAt } from './steps/clusters.ts';
import {
  FAILOVER,
  type Line,
  must,
  run,
  STANDBY_ONLY,
  succeeds,
  suggested,
  UNDO,
} from './steps/commands.ts';
import { given, times, wait } from './steps/flow.ts';
import {
  clusterBehind,
  cutSites,
  gatewayReports,
  gatewaysLeadTo,
  restartGateways,
} from './steps/gateways.ts';
import { CHECKPOINT_PREFIX, put, remove } from './steps/keys.ts';
import { putLeased } from './steps/leases.ts';
import {
  addMachine,
  type Machine,
  machineOf,
  whileKilled,
  whileStopped,
} from './steps/machines.ts';
import { kill, start } from './steps/power.ts';
import { failOver } from './steps/promotions.ts';
import { untilEqual } from './steps/replication.ts';
import { untilReplicating } from './steps/status.ts';

/* Promotions after which gateways hold their clients, and those after which they must not. */

const GATEWAYS = { hasGateways: true };
const CONFIRM = 'promote --confirm-primary';
const WOULD_HOLD = /gateways would hold their clients.* To avoid that, /;
/** More than any failover skips without knowing of them. */
const UNSEEN_REVISIONS = 150_000;

const lockKey = (lease: bigint): string => `${APP_PREFIX}leased/lock/${lease.toString(16)}`;

/** Each lease gives the lock one more key. */
const queueForLock = (...leases: bigint[]): Action =>
  inTurn(quiet, ...leases.map(id => putLeased('a', lockKey(id), 100, id)), untilEqual);

/** Stands for many writes, and gives the gateways time to see them. */
const raisePrimary = (revisions: number): Action =>
  given(backUpPrimary, backup => [restore(backup, revisions), wait(5)]);

/** Expects the dry run to predict the hold, and the promotion to print the command that ends it. */
const holdsUntilConfirmed =
  (line: Line, clients: RegExp, machine?: Machine): Action =>
  async stage => {
    const host = machineOf(stage, machine);
    await run(host, [line, '--dry-run'], 0, WOULD_HOLD);
    stage.judge.rolesMayChange();
    const { output } = await run(host, line, 0, clients);
    assert.doesNotMatch(output, /Switch clients/);
    await inTurn(clientsMoveTo('b'), gatewaysLeadTo('', ''))(stage);
    await run(host, suggested(/^Promoted\. First.*/m.exec(output)?.[0], CONFIRM));
    await gatewaysLeadTo('b', 'b')(stage);
  };

const opens = (line: Line): Action =>
  inTurn(
    async ({ judge }) => judge.rolesMayChange(),
    succeeds(line, 'Switch clients'),
    clientsMoveTo('b'),
    gatewaysLeadTo('b', 'b'),
  );

/** Expects that the gateway at the first primary's site leads there all the time. */
const staysAtPrimary =
  (...actions: Action[]): Action =>
  async stage => {
    const seen = new Set<string>();
    const gateway = machineOf(stage, 'ga');
    stage.world.console.every(100, () => seen.add(clusterBehind(gateway)));
    await inTurn(...actions)(stage);
    assert.deepEqual([...seen], ['a']);
  };

const gatewayHolds = gatewayReports(({ verdict }) => verdict.text.includes('holds its clients'));

for (const [name, line, around] of [
  ['service', FAILOVER, inTurn],
  ['data-dir', FAILOVER, whileKilled],
  ['kit', STANDBY_ONLY, whileKilled],
] as const) {
  feature(
    `waiters-hold-clients-${name}`,
    `a lock with waiters holds clients until the confirmation (${name})`,
    ['mirror', 'watch'],
    [
      queueForLock(0xabcn, 0xdefn),
      kill('a'),
      around(holdsUntilConfirmed(line, /First, stop all holders and waiters of locks/)),
      start('a'),
    ],
    GATEWAYS,
  );
  feature(
    `low-revision-holds-clients-${name}`,
    `a revision below the primary's holds clients until the confirmation (${name})`,
    ['mirror'],
    [
      quiet,
      // The snapshot that the standby gets takes fewer revisions than these writes.
      whileStopped(times(100, put('a', `${APP_PREFIX}doc/x`))),
      untilReplicating,
      untilEqual,
      kill('a'),
      around(holdsUntilConfirmed([line, '--bump-limit=0'], /First, stop all clients that watch/)),
      start('a'),
    ],
    GATEWAYS,
  );
}

feature(
  'late-record-holds-no-clients',
  'a record that is written again long after the promotion is open, although a lock has waiters',
  ['mirror'],
  [
    quiet,
    kill('a'),
    whileKilled(
      opens(STANDBY_ONLY),
      wait(700),
      ...[0xabcn, 0xdefn].map(id => putLeased('b', lockKey(id), 100, id)),
      remove('b', `${CHECKPOINT_PREFIX}primary/a000-b000`),
      opens(STANDBY_ONLY),
    ),
    start('a'),
  ],
  GATEWAYS,
);

feature(
  'holder-holds-no-clients',
  'a lock without waiters lets clients move',
  ['mirror'],
  [queueForLock(0xabcn), kill('a'), opens(FAILOVER), start('a')],
  GATEWAYS,
);

feature(
  'failover-holds-no-clients',
  'an ordinary failover, the failback and the way back are held by no gateway',
  ALL,
  [
    writing,
    kill('a'),
    opens(FAILOVER),
    start('a'),
    recovery,
    restartGateways,
    gatewaysLeadTo('b', 'b'),
    kill('b'),
    failOver,
    gatewaysLeadTo('a', 'a'),
    start('b'),
  ],
  GATEWAYS,
);

feature(
  'gateway-holds-below-its-revision',
  "a gateway holds its clients after a kit's failover below the revision that it saw, also after a restart",
  ['watch', 'replica'],
  [
    quiet,
    whileKilled(
      raisePrimary(UNSEEN_REVISIONS),
      restartGateways,
      kill('a'),
      must(STANDBY_ONLY),
      gatewaysLeadTo('', ''),
      restartGateways,
      given(gatewayHolds, ({ verdict }) => [succeeds(suggested(verdict.text, CONFIRM))]),
      gatewaysLeadTo('b', 'b'),
    ),
    start('a'),
  ],
  GATEWAYS,
);

for (const [mode, revisions] of [
  ['watch', 2_500],
  ['replica', UNSEEN_REVISIONS],
] as const)
  feature(
    'kit-passes-gateways-revision',
    "a kit on a gateway's host skips the revisions that the gateway has seen",
    [mode],
    [
      quiet,
      whileKilled(
        raisePrimary(revisions),
        kill('a'),
        async stage => {
          const gateway = machineOf(stage, 'gb');
          const ownOptions = { ...gateway.options };
          Object.assign(gateway.options, addMachine(stage).options);
          await must(STANDBY_ONLY, gateway)(stage);
          for (const name of Object.keys(gateway.options)) delete gateway.options[name];
          Object.assign(gateway.options, ownOptions);
          assert(revisionAt(stage, 'b') > revisionAt(stage, 'a'), 'the revision is too low');
        },
        gatewaysLeadTo('b', 'b'),
      ),
      start('a'),
    ],
    GATEWAYS,
  );

feature(
  'mistaken-promotion-stops-no-primary',
  'a mistaken promotion during a partition, and its undo, leave the clients at the primary',
  MODES,
  [
    queueForLock(0xabcn, 0xdefn),
    async ({ judge }) => judge.rolesMayChange(),
    staysAtPrimary(
      cutSites(90),
      wait(10),
      succeeds([FAILOVER, '--leases-in-background']),
      times(20, put('a', `${APP_PREFIX}doc/x`)),
      wait(10),
    ),
    wait(90),
    // The gateways follow the promotion once they see it, but the primary itself keeps serving.
    put('a', `${APP_PREFIX}doc/y`),
    succeeds(`${UNDO} --cluster-id=<b>`),
    untilReplicating,
    gatewaysLeadTo('a', 'a'),
    restartGateways,
    gatewaysLeadTo('a', 'a'),
  ],
  GATEWAYS,
);

feature(
  'rehearsal-holds-no-clients',
  'a rehearsal holds no client, although a lock has waiters',
  ALL,
  [
    queueForLock(0xabcn, 0xdefn),
    staysAtPrimary(rehearsal, wait(10), must('rehearse --end'), untilReplicating),
  ],
  GATEWAYS,
);

feature(
  'switchover-holds-no-clients',
  'switchovers hold no client, although a lock has waiters',
  ['replica'],
  [
    queueForLock(0xabcn, 0xdefn),
    must('switchover'),
    gatewaysLeadTo('b', 'b'),
    untilReplicating,
    must('switchover'),
    gatewaysLeadTo('a', 'a'),
  ],
  GATEWAYS,
);

feature(
  'planned-move-holds-no-clients',
  "a planned promotion is not held by a gateway that has seen other tenants' later writes",
  ['mirror', 'watch'],
  [
    quiet,
    kill('gb'),
    async ({ world, judge }) => {
      judge.rolesMayChange();
      world.network.partition(world.gateways, world.standby.members, 60_000);
    },
    succeeds('promote', 'Switch clients'),
    times(30, put('a', 'other/tenant')),
    clientsMoveTo('b'),
    wait(60),
    start('gb'),
    gatewaysLeadTo('b', 'b'),
  ],
  { ...GATEWAYS, hasPrefix: true },
);

feature(
  'restored-primary-holds-no-clients',
  'a gateway forgets the revision from before a restore',
  ['watch'],
  [
    quiet,
    given(backUpPrimary, backup => [
      whileStopped(raisePrimary(UNSEEN_REVISIONS), restore(backup), gatewaysLeadTo('a', 'a')),
    ]),
    ({ operator }) => operator.recover({ followsPrimary: true }),
    kill('a'),
    opens(FAILOVER),
    start('a'),
  ],
  GATEWAYS,
);
