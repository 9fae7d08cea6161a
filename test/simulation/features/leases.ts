import assert from 'node:assert/strict';
import type { JsonReport } from '../../mirror/check/run-check.ts';
import { type Action, inTurn, option, powerOff, rebuild, rehearsal } from '../world/actions.ts';
import { ALL, feature } from './feature.ts';
import { quiet } from './steps/clients.ts';
import { memberOf, stateAt } from './steps/clusters.ts';
import { json } from './steps/commands.ts';
import { untilSame, wait } from './steps/flow.ts';
import { put } from './steps/keys.ts';
import { grant, keepAlive, register, revoke, staysAt, TTL_SECONDS } from './steps/leases.ts';
import { processOf, restartWith, serviceOf, whileStopped } from './steps/machines.ts';
import { kill, start, startAll } from './steps/power.ts';
import { untilEqual } from './steps/replication.ts';
import { untilStatus } from './steps/status.ts';

/* Leases at a standby. */

const shortLeases = inTurn(
  option('lease-ttl-floor', `${2 * TTL_SECONDS}s`),
  kill('instances'),
  startAll,
);

feature(
  'leases-without-primary',
  'leases stay after a restart without the primary',
  ['mirror', 'mirror-ha', 'watch-ha'],
  [
    shortLeases,
    register,
    kill('primary'),
    kill('instances'),
    start('s0'),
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

const attach = (lease: bigint): Action => put('primary', 'leased', 'x', lease);
const untilTtl =
  (id: bigint, ttl: number): Action =>
  stage =>
    untilSame(stage, () => stateAt(stage, 'standby').leases.get(id)?.ttl, ttl);

/** Leaves the standby with nothing to receive, and with lease 1, whose TTL is five seconds. */
const withShortLease = inTurn(
  quiet,
  restartWith('lease-ttl-floor', '5s'),
  grant('primary', 5, 1n),
  keepAlive(1n),
  attach(1n),
  untilTtl(1n, 5),
  untilEqual,
);

/** Expects that the standby has these leases at every moment of a time. */
const neverLost =
  (seconds: number, ...ids: bigint[]): Action =>
  async stage => {
    const { world } = stage;
    const isLost = () => ids.some(id => !stateAt(stage, 'standby').leases.has(id));
    assert(!(await world.until(isLost, 1_000 * seconds, 5)), 'the standby has lost a lease');
  };

feature(
  'lease-missing-in-check',
  'check takes the revisions of a watch as positions, and confirms a missing lease',
  ['watch'],
  [
    quiet,
    grant('primary', 900_000, 1n),
    untilTtl(1n, 900_000),
    // By then, the first keepalive has been sent.
    wait(3),
    revoke('standby', 1n),
    async stage => {
      const { first }: JsonReport = await json(serviceOf(stage), 'check', 1);
      assert.deepEqual(
        first.map(({ kind }) => kind),
        ['lease-missing'],
      );
    },
    revoke('primary', 1n),
  ],
);
feature(
  'lease-granted-again',
  'a lease that is granted again with the same ID gets its new TTL, with or without keys',
  ['watch'],
  [
    grant('primary', 700, 1n),
    grant('primary', 700, 2n),
    attach(1n),
    untilTtl(1n, 700),
    untilTtl(2n, 700),
    // A frozen process cannot see that the leases were briefly gone.
    async stage => processOf(stage).freeze(),
    ...[1n, 2n].flatMap(id => [revoke('primary', id), grant('primary', 7_000, id)]),
    attach(1n),
    async stage => processOf(stage).thaw(),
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
    grant('standby', 700, 1n),
    grant('primary', 7_000, 1n),
    attach(1n),
    start('s0'),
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
    restartWith('lease-ttl-floor', '600s'),
    neverLost(12, 1n),
    // A client that holds a lease without keys would lose it if it were recreated.
    grant('standby', 3, 2n),
    grant('primary', 3, 2n),
    keepAlive(2n),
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
      const first = memberOf(stage, 'standby');
      const isAtFirst = (expected: boolean): Action =>
        untilStatus(({ destination }) => (destination.endpoint === first.clientUrl) === expected);
      await isAtFirst(true)(stage);
      first.crash();
      await inTurn(
        neverLost(12, 1n),
        isAtFirst(false),
        whileStopped(put('primary', 'later')),
        untilEqual,
      )(stage);
    },
    startAll,
  ],
  { sizes: [1, 3] },
);
