import assert from 'node:assert/strict';
import { required } from '../../../src/base/util/required.ts';
import { type Action, inTurn } from '../world/actions.ts';
import { feature } from './feature.ts';
import { quiet } from './steps/clients.ts';
import { leavesUnchanged, storeAt } from './steps/clusters.ts';
import { expectEnding, FAILOVER } from './steps/commands.ts';
import { times, wait } from './steps/flow.ts';
import { put, recordsAt, send } from './steps/keys.ts';
import { replicateLeased } from './steps/leases.ts';
import { whileKilled, whileStopped } from './steps/machines.ts';
import { kill, startAll } from './steps/power.ts';
import {
  APP_KEYS,
  backdateOutage,
  COMPLETE,
  INCOMPLETE,
  killedAt,
  LEASED_KEY,
  promotes,
  startPromotion,
} from './steps/promotions.ts';
import { statusOf, untilPromoted, untilStatus } from './steps/status.ts';

/* A mirror's promotion that is killed, and resumed. */

/** A lease that keeps its raised TTL gets no keepalives for two seconds before clients may switch. */
const killedBeforeOpening = (...flags: string[]): Action =>
  inTurn(
    quiet,
    replicateLeased(LEASED_KEY, 25, 7n),
    killedAt('ending our keepalives', ['promote --lease-limit=0', flags]),
  );

feature(
  'dry-run-of-killed-promotion',
  'after a kill, a dry run changes nothing, and the promotion is finished with its first options',
  ['mirror'],
  [
    killedBeforeOpening(),
    whileStopped(
      leavesUnchanged(
        'standby',
        promotes('promote --dry-run', { step: 'done', dry_run: true, ready: true }),
      ),
      promotes('promote', { ...COMPLETE, options: ['--lease-limit=0'] }),
    ),
  ],
);
feature(
  'writes-after-killed-promotion',
  'a resumed promotion raises the revision above the writes that the source has received since',
  ['mirror', 'watch'],
  [
    killedBeforeOpening('--bump-revision=10'),
    whileStopped(
      times(
        100,
        send('primary', client => client.put({ key: LEASED_KEY, ignoreLease: true })),
      ),
      async stage => {
        const report = await promotes('promote', INCOMPLETE)(stage);
        assert(Number(report.destination_revision) > report.revision + 100, 'revisions are reused');
      },
    ),
  ],
);
feature(
  'service-killed-under-command',
  'the command does not continue a promotion whose service was killed',
  ['mirror'],
  [
    quiet,
    replicateLeased(LEASED_KEY, 300, 7n),
    async stage => {
      const { ended } = startPromotion(stage, 'promote');
      await untilStatus(({ promotion }) => promotion?.step === 'settling leases')(stage);
      await whileKilled(async () => {
        expectEnding(await ended, 'STATUS_UNREACHABLE');
      })(stage);
    },
    wait(3),
    promotes('promote --leases-in-background'),
  ],
);

const backdateRecord =
  (seconds: number): Action =>
  async stage => {
    const records = recordsAt(stage, 'standby');
    const { key, value } = required(
      records.find(({ value }) => value.includes('"caught_up_ms"')),
      'the promotion record',
    );
    assert.doesNotMatch(value, /open_ms/);
    const backdated = value.replace(/(?<="caught_up_ms":)\d+/, `${Date.now() - 1_000 * seconds}`);
    await put('standby', key, backdated)(stage);
  };

for (const [seconds, isCovered] of [
  [2_000, true],
  [10_000_000, false],
] as const)
  feature(
    `failover-resumed-after-${seconds}-s`,
    `a failover that resumes after ${seconds} s ${isCovered ? 'covers that time' : 'warns of low revisions'}`,
    ['mirror'],
    [
      quiet,
      whileKilled(
        kill('primary'),
        backdateOutage(100, 1),
        killedAt('raising the revision', `${FAILOVER} --bump-limit=120`),
        backdateRecord(seconds),
      ),
      untilPromoted,
      async stage => {
        const { warnings = [] } = (await statusOf(stage)).promotion ?? {};
        const keys = storeAt(stage, 'standby').range(APP_KEYS);
        assert.equal(Math.min(...keys.map(key => key.modRevision)) > seconds, isCovered);
        assert.equal(
          warnings.some(({ code }) => code === 'DEST_REVISION_LOW'),
          !isCovered,
        );
      },
      promotes(FAILOVER),
      startAll,
    ],
  );
