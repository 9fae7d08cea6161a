import assert from 'node:assert/strict';
import { type Action, inTurn } from '../world/actions.ts';
import type { Stage } from '../world/stage.ts';
import { ALL, feature, WHOLE_LOG } from './feature.ts';
import { quiet, stopClients } from './steps/clients.ts';
import { idOf, memberOf, revisionAt, spaceAlarm } from './steps/clusters.ts';
import {
  END_REHEARSAL,
  EXIT_REFUSED,
  expectEnding,
  FAILOVER,
  type Line,
  must,
  run,
  STANDBY_ONLY,
  spawn,
  UNDO,
} from './steps/commands.ts';
import { until, wait } from './steps/flow.ts';
import { put, putLarge } from './steps/keys.ts';
import { followOutput } from './steps/logs.ts';
import { configure, processOf, restartWith, serviceOf, whileStopped } from './steps/machines.ts';
import { callApi, readyzIs } from './steps/network.ts';
import { freeze, kill, reboot, start, startAll, thaw } from './steps/power.ts';
import { failOver, promotes } from './steps/promotions.ts';
import { catchesUp, untilEqual } from './steps/replication.ts';
import { untilError, untilReplicating, untilStatus } from './steps/status.ts';

/* Members that are down, frozen or out of space. */

feature(
  'standby-down',
  'a standby that is down is reported as not ready, and then gets every write',
  ['mirror'],
  [
    readyzIs(200),
    kill('standby'),
    untilError('DEST_UNREACHABLE'),
    readyzIs(503),
    start('standby'),
    quiet,
    untilReplicating,
    readyzIs(200),
  ],
);
feature(
  'second-sigterm',
  'a second SIGTERM aborts the drain with exit code 3, and a restart resumes',
  ['mirror'],
  [
    freeze('standby'),
    untilStatus(({ lag }) => lag.entries >= 3),
    async stage => {
      const { world } = stage;
      const process = processOf(stage);
      process.signal('SIGTERM');
      await world.sleep(1_000);
      assert(process.isUp, 'the process has not waited for its writes');
      process.signal('SIGTERM');
      assert(await world.until(() => !process.isUp, 1_000), 'the drain continues');
      assert.equal((await process.ended).exitCode, EXIT_REFUSED);
    },
    thaw('standby'),
    quiet,
  ],
);

const MIB = 2 ** 20;
const LARGE_BYTES = MIB / 4;

/** The leader must not send the dropped entries again with each heartbeat. */
const receivesLittle: Action = async stage => {
  const { world } = stage;
  const sockets = [...processOf(stage).sockets];
  const received = (): number => sockets.reduce((sum, { bytesRead }) => sum + bytesRead, 0);
  const before = received();
  await world.sleep(3_000);
  assert(received() - before < LARGE_BYTES, `${received() - before} bytes have arrived`);
};

feature(
  'log-size-limit',
  'a full log stops growing, does not slow the primary, and loses nothing',
  ['mirror', 'watch'],
  [
    stopClients,
    restartWith('log-max-size', '1MiB'),
    untilReplicating,
    kill('standby'),
    putLarge(10, LARGE_BYTES),
    untilError('LOG_FULL'),
    putLarge(6, LARGE_BYTES),
    put('primary', 'last'),
    untilStatus(({ log_bytes = Infinity }) => log_bytes < 2 * MIB),
    receivesLittle,
    start('standby'),
    untilEqual,
    untilReplicating,
  ],
  WHOLE_LOG,
);

feature(
  'stall',
  'a frozen standby is reported as a stall',
  ['mirror', 'watch'],
  [
    freeze('standby'),
    untilStatus(
      ({ phase, verdict }) => phase === 'stalled' && verdict?.code === 'DEST_UNREACHABLE',
    ),
    thaw('standby'),
    untilReplicating,
  ],
);

const isReplica = ({ world }: Stage): boolean => world.setup.mode === 'replica';

const deadFirstEndpoints = configure('s0', {
  'source-endpoints': ['http://a1:1', 'http://a1:2379'],
  'dest-endpoints': ['http://b1:1', 'http://b1:2379'],
});

const promotesAndUndoes: Action = async stage => {
  const id = idOf(stage, 'standby');
  await run(serviceOf(stage), FAILOVER);
  await run(serviceOf(stage), `${END_REHEARSAL} --cluster-id=${id}`, 'DEST_PROMOTED');
  // The request of a command that made its plan before the failover.
  if (isReplica(stage)) {
    const response = await callApi(serviceOf(stage), '/v1/promote/undo', {
      overwrite: id,
      rehearsal: true,
    });
    assert.equal(response.statusCode, 409);
  }
  await run(serviceOf(stage), `${UNDO} --cluster-id=${id}`);
};

feature(
  'first-endpoints-down',
  'every operation does without the first endpoint of each cluster',
  ALL,
  [
    quiet,
    deadFirstEndpoints,
    reboot,
    put('primary', 'undone'),
    catchesUp,
    async stage => {
      if (!isReplica(stage)) await run(serviceOf(stage), 'lift');
      await run(serviceOf(stage), 'check');
      await run(serviceOf(stage), `undo --revisions=${revisionAt(stage, 'primary')} --apply`);
    },
    must('rehearse'),
    must('rehearse --end'),
    catchesUp,
    promotesAndUndoes,
    catchesUp,
    failOver,
    untilStatus(({ old_source }) => old_source !== undefined),
    put('primary', 'later'),
    must('failback'),
    catchesUp,
  ],
);

for (const [mode, fault] of [
  ['replica', 'freeze'],
  ['mirror', 'crash'],
] as const)
  feature(
    'failover-without-member',
    'a failover names the member that does not serve, and the URLs that do',
    [mode],
    [
      quiet,
      kill('primary'),
      async stage => {
        const { standby } = stage.world;
        const lost = memberOf(stage, 'standby', -1);
        lost[fault]();
        const promote = () =>
          mode === 'replica'
            ? promotes(FAILOVER)(stage)
            : serviceOf(stage).whileStopped(() => promotes(STANDBY_ONLY)(stage));
        const {
          not_serving = [],
          destination,
          client_urls = destination.split(','),
        } = await promote();
        assert.deepEqual(
          not_serving.map(each => each.client_urls),
          [[lost.clientUrl]],
        );
        assert([lost.name, lost.clientUrl].includes(not_serving[0]?.name ?? ''));
        assert.deepEqual(
          client_urls.filter(url => url !== lost.clientUrl).sort(),
          standby.members.slice(0, 2).map(({ clientUrl }) => clientUrl),
        );
        lost.thaw();
      },
      startAll,
    ],
    { sizes: [1, 3] },
  );

const runOutOfSpace = inTurn(
  quiet,
  spaceAlarm('standby', 'Activate'),
  spaceAlarm('primary', 'Activate'),
  untilStatus(({ conditions }) => /primary has a NOSPACE/.test(JSON.stringify(conditions))),
  kill('primary'),
);
const REMEDY = /higher --quota-backend-bytes.*`etcdctl --endpoints=http:\/\/b1:2379 alarm disarm`/;
const repairOldPrimary = inTurn(startAll, spaceAlarm('standby', 'Deactivate'));

const failoverWaitsForSpace =
  (line: Line): Action =>
  async stage => {
    const { process, ended } = spawn(serviceOf(stage), line);
    const output = followOutput(process);
    const followRemedy = inTurn(
      until(() => REMEDY.test(output())),
      spaceAlarm('standby', 'Deactivate'),
    );
    const [outcome] = await Promise.all([ended, followRemedy(stage)]);
    expectEnding(outcome, 0);
    await put('standby', 'after')(stage);
  };

feature(
  'full-standby',
  'a failover to a full standby names the remedy, and waits for it',
  ['mirror'],
  [runOutOfSpace, failoverWaitsForSpace(FAILOVER), failOver, repairOldPrimary],
);
feature(
  'full-standby-only',
  '--standby-only at a full standby names the remedy, and waits for it',
  ['mirror'],
  [
    runOutOfSpace,
    whileStopped(failoverWaitsForSpace(STANDBY_ONLY)),
    wait(6),
    failOver,
    repairOldPrimary,
  ],
);
