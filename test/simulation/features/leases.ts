import assert from 'node:assert/strict';
import { required } from '../../../src/base/util/required.ts';
import { type Action, inTurn, option, powerOff, rebuild, rehearsal } from '../world/actions.ts';
import { ALL, feature } from './feature.ts';
import {
  register,
  startAll,
  staysAt,
  stopAll,
  stopPrimary,
  TTL_SECONDS,
  untilStatus,
  wait,
} from './steps.ts';
import {
  at,
  boot,
  eventually,
  put,
  type Role,
  settle,
  untilEqual,
  whileStopped,
} from './watch-source.ts';

/* Leases at a standby. */

const shortLeases = inTurn(option('lease-ttl-floor', `${2 * TTL_SECONDS}s`), stopAll, startAll);

feature(
  'leases-without-primary',
  'leases stay after a restart without the primary',
  ['mirror', 'mirror-ha', 'watch-ha'],
  [
    shortLeases,
    register,
    stopPrimary,
    stopAll,
    async ({ world }) => world.services[0]?.start(),
    staysAt('standby'),
    startAll,
  ],
);
feature(
  'leases-while-halted',
  'a halted instance keeps the leases alive',
  ['mirror-ha', 'watch-ha'],
  [
    shortLeases,
    register,
    rebuild('primary', 'same ID'),
    untilStatus(({ ha }) => ha?.halted !== undefined),
    staysAt('standby'),
  ],
);
feature(
  'leases-through-elections',
  "leases stay while the standby's leaders fail",
  ['mirror'],
  [
    shortLeases,
    register,
    async stage => {
      const { standby } = stage.world;
      standby.leader?.crash();
      await inTurn(staysAt('standby'), startAll)(stage);
      const frozen = standby.leader;
      frozen?.freeze();
      await staysAt('standby')(stage);
      frozen?.thaw();
    },
  ],
  { sizes: [1, 3] },
);
feature('leases-in-rehearsal', 'a rebuilt primary ends no lease of a rehearsal', ALL, [
  shortLeases,
  register,
  rehearsal,
  staysAt('standby'),
  rebuild('primary', 'same ID'),
  staysAt('standby'),
]);

const grant = (role: Role, id: bigint, ttl: number): Action =>
  at(role, client => client.grant(ttl, id));
const revoke = (role: Role, id: bigint): Action => at(role, client => client.revoke(id));
const attach = (lease: bigint): Action =>
  at('primary', client => client.put({ key: 'leased', value: 'x', lease }));
const untilTtl = (id: bigint, ttl: number): Action =>
  eventually(
    `lease ${id} with a TTL of ${ttl}`,
    ({ world }) => world.stateOf(world.standby).leases.get(id)?.ttl === ttl,
  );
const renewedAtPrimary =
  (id: bigint): Action =>
  async ({ world, clients }) =>
    world.console.every(1_000, () => void clients.clientOf(world.primary).keepAlive(id));

/** Leaves the standby with nothing to receive, and with lease 1, whose TTL is five seconds. */
const withShortLease = inTurn(
  settle,
  whileStopped(option('lease-ttl-floor', '5s')),
  grant('primary', 1n, 5),
  renewedAtPrimary(1n),
  attach(1n),
  untilTtl(1n, 5),
  untilEqual,
);

/** Expects that the standby has these leases at every moment of a time. */
const neverLost =
  (seconds: number, ...ids: bigint[]): Action =>
  async ({ world }) => {
    const isLost = () => ids.some(id => !world.stateOf(world.standby).leases.has(id));
    assert(!(await world.until(isLost, 1_000 * seconds, 5)), 'the standby has lost a lease');
  };

feature(
  'lease-missing-in-check',
  'check takes the revisions of a watch as positions, and confirms a missing lease',
  ['watch'],
  [
    settle,
    grant('primary', 1n, 900_000),
    untilTtl(1n, 900_000),
    // By then, the first keepalive has been sent.
    wait(3),
    revoke('standby', 1n),
    async ({ operator }) => {
      const { exitCode, stdout } = await operator.service.run(['check', '--json']);
      const kinds = JSON.parse(stdout).first.map(({ kind }: { kind: string }) => kind);
      assert.deepEqual([exitCode, kinds], [1, ['lease-missing']]);
    },
    revoke('primary', 1n),
  ],
);
feature(
  'lease-granted-again',
  'a lease that is granted again with the same ID gets its new TTL, with or without keys',
  ['watch'],
  [
    grant('primary', 1n, 700),
    grant('primary', 2n, 700),
    attach(1n),
    untilTtl(1n, 700),
    untilTtl(2n, 700),
    // A frozen process cannot see that the leases were briefly gone.
    async ({ operator }) => operator.service.running?.freeze(),
    ...[1n, 2n].flatMap(id => [revoke('primary', id), grant('primary', id, 7_000)]),
    attach(1n),
    async ({ operator }) => operator.service.running?.thaw(),
    untilTtl(1n, 7_000),
    untilTtl(2n, 7_000),
    untilEqual,
  ],
);
feature(
  'lease-left-too-short',
  'a lease that a killed process has left with too short a TTL is replaced',
  ['watch'],
  [
    powerOff,
    grant('standby', 1n, 700),
    grant('primary', 1n, 7_000),
    attach(1n),
    boot,
    untilTtl(1n, 7_000),
    untilEqual,
  ],
);
feature(
  'lease-below-the-floor',
  'an existing lease with a TTL below the floor is renewed by that TTL, and not recreated',
  ['mirror'],
  [
    withShortLease,
    whileStopped(option('lease-ttl-floor', '600s')),
    neverLost(12, 1n),
    // A client that holds a lease without keys would lose it if it were recreated.
    grant('standby', 2n, 3),
    grant('primary', 2n, 3),
    renewedAtPrimary(2n),
    neverLost(10, 1n, 2n),
    untilTtl(2n, 3),
    untilEqual,
  ],
);
feature(
  'keepalives-at-next-endpoint',
  'keepalives move to another endpoint while nothing else is sent, and a start skips the dead one',
  ['mirror'],
  [
    withShortLease,
    async stage => {
      const first = required(stage.world.standby.members[0], 'a member');
      const isAtFirst = (expected: boolean): Action =>
        untilStatus(({ destination }) => (destination.endpoint === first.clientUrl) === expected);
      await isAtFirst(true)(stage);
      first.crash();
      await inTurn(
        neverLost(12, 1n),
        isAtFirst(false),
        whileStopped(put('later')),
        untilEqual,
      )(stage);
    },
    startAll,
  ],
  { sizes: [1, 3] },
);
