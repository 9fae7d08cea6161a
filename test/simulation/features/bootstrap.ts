import assert from 'node:assert/strict';
import { decodeDatabase } from '../etcd/database.ts';
import type { ModelMember } from '../etcd/member.ts';
import { type Action, inTurn, option, powerOff, powerOn } from '../world/actions.ts';
import type { Service } from '../world/service.ts';
import type { Stage } from '../world/stage.ts';
import { feature, WHOLE_LOG } from './feature.ts';
import { CHANGE_PREFIX, change, changedAt, hasChanged, replicatesFrom } from './steps/changes.ts';
import { clusterOf, memberOf, type Side, storeAt } from './steps/clusters.ts';
import { expectEnding, json, run, spawn } from './steps/commands.ts';
import { BACKUP, saveBackup } from './steps/files.ts';
import { until, wait } from './steps/flow.ts';
import { fill, keysAt, numbered, outgrowLog, put } from './steps/keys.ts';
import { grant, keepAlive, putLeased } from './steps/leases.ts';
import { followLogs, followOutput, hasLogged } from './steps/logs.ts';
import { addMachine, serviceOf, whileStopped } from './steps/machines.ts';
import { addLearner } from './steps/members.ts';
import { beforeFirstStart, SWAPPED, withNewPair } from './steps/pairs.ts';
import { kill, startAll } from './steps/power.ts';
import { catchesUp, differOnlyIn, untilEqual, withSnapshots } from './steps/replication.ts';
import { untilStatus } from './steps/status.ts';

/* Seeding a mirror's standby with `bootstrap`. */

interface BootstrapReport {
  readonly operations: number;
  readonly comparisonDue: boolean;
  readonly preview?: { readonly puts: number; readonly deletes: number };
}

const bootstrap = (stage: Stage, ...flags: string[]): Promise<BootstrapReport> =>
  json(serviceOf(stage), [`bootstrap --snapshot=${BACKUP}`, flags]);

const mergesAsPredicted: Action = async stage => {
  const { preview } = await bootstrap(stage, '--on-nonempty=merge', '--dry-run');
  const { operations } = await bootstrap(stage, '--on-nonempty=merge');
  const missing = keysAt(stage, 'primary').length - 2;
  assert.deepEqual([preview?.puts, preview?.deletes, operations], [missing, 0, missing]);
};
/** Pruning against a file would delete newer keys too. */
const defersPruning =
  (...flags: string[]): Action =>
  async stage => {
    const { operations, preview, comparisonDue } = await bootstrap(
      stage,
      '--on-nonempty=prune',
      ...flags,
    );
    assert.deepEqual([operations, preview, comparisonDue], [0, undefined, true]);
  };

feature(
  'bootstrap-merge',
  'a bootstrap merges what its dry run predicts, and leaves pruning to `run`',
  ['mirror'],
  [
    beforeFirstStart,
    fill('primary', numbered('bulk/', 0, 3)),
    fill('standby', numbered('bulk/', 0, 2)),
    put('standby', 'foreign'),
    saveBackup,
    whileStopped(
      mergesAsPredicted,
      defersPruning('--dry-run'),
      defersPruning(),
      differOnlyIn('foreign'),
      option('on-nonempty', 'prune'),
    ),
    catchesUp,
  ],
);
feature(
  'bootstrap-before-pending-snapshot',
  'a backup that is older than a pending snapshot leaves the acknowledged entries in the log',
  ['mirror'],
  [
    beforeFirstStart,
    saveBackup,
    outgrowLog,
    option('join', false),
    addLearner(),
    kill('standby'),
    withSnapshots(1, powerOn, wait(10)),
    put('primary', 'after-snapshot'),
    untilStatus(({ positions: { committed, durable } }) => committed > 0 && durable === committed),
    whileStopped(startAll, stage => bootstrap(stage)),
    withSnapshots(0, catchesUp),
    untilStatus(({ last_errors }) => last_errors.every(({ code }) => code !== 'LOG_LOST')),
  ],
);
feature(
  'bootstrap-from-log',
  '--from-source exits once it has the whole log, and says that it has no backup',
  ['mirror'],
  [
    beforeFirstStart,
    putLeased('primary', 'leased', 600, 1n),
    whileStopped(async stage => {
      const flag = `--snapshot-out=${BACKUP}`;
      await run(serviceOf(stage), `bootstrap --snapshot=x ${flag}`, 'CONFIG_INVALID');
      const { process, ended } = spawn(serviceOf(stage), `bootstrap --from-source ${flag}`);
      const output = followOutput(process);
      expectEnding(await ended, 0);
      assert.match(output(), /backup\.db was not written/);
      assert(!serviceOf(stage).disk.entries.has(BACKUP));
    }, untilEqual),
    catchesUp,
  ],
  WHOLE_LOG,
);

/* A new standby that is restored from a database which `bootstrap` has written. */

/** Writes the database of a new standby with `bootstrap`, and returns the report. */
async function writeStandby(service: Service, standby: ModelMember) {
  const cluster = `--initial-cluster=${standby.name}=${standby.peerUrl}`;
  return await json(
    service,
    `bootstrap --from-source --standby-out=/standby.db ${cluster} --dest-endpoints=`,
  );
}

async function restoreStandby(stage: Stage, side: Side, { disk }: Service): Promise<void> {
  const file = disk.entries.get('/standby.db');
  assert(typeof file === 'object');
  const newClusterId = stage.world.newClusterId();
  clusterOf(stage, side).restore(await decodeDatabase(file.contents), { newClusterId });
}

feature(
  'restored-standby-awaited',
  '`run` keeps the log until a restored standby starts, whose own standby gets a higher revision',
  ['mirror'],
  [
    withNewPair({}, change('a', 'key=before'), kill('b'), async stage => {
      const service = serviceOf(stage);
      const lines = followLogs(stage);
      await addLearner()(stage);
      const first = await service.whileStopped(() => {
        service.start();
        return writeStandby(service, memberOf(stage, 'b'));
      });
      await inTurn(wait(10), change('a', ...Array(30).fill('key=after')), wait(3))(stage);
      await restoreStandby(stage, 'b', service);
      await inTurn(replicatesFrom('a'), hasChanged('b', { key: 'after' }), powerOff)(stage);
      assert(!hasLogged(lines, 'received a snapshot from the leader'));

      // A's machine serves for the third cluster.
      const next = addMachine(stage, SWAPPED);
      const second = await writeStandby(next, memberOf(stage, 'a'));
      assert.deepEqual([first.revision, second.revision], [2e12, 4e12]);
      await restoreStandby(stage, 'a', next);
      const row = () => storeAt(stage, 'a').get(`${CHANGE_PREFIX}key`);
      const restored = row();
      next.start();
      await change('b', 'chained=1')(stage);
      await until(() => changedAt(stage, 'a').chained === '1')(stage);
      assert.deepEqual([row(), changedAt(stage, 'a')], [restored, changedAt(stage, 'b')]);
      next.crash();
    }),
  ],
);
feature(
  'leases-expired-before-run',
  'the leases that expired at a restored standby before `run` started are recovered',
  ['mirror'],
  [
    withNewPair({ 'lease-ttl-floor': '1s' }, async stage => {
      const lease = await grant('a', 5)(stage);
      await inTurn(put('a', `${CHANGE_PREFIX}leased`, 'here', lease), keepAlive(lease))(stage);
      const machine = addMachine(stage);
      await writeStandby(machine, memberOf(stage, 'b'));
      await restoreStandby(stage, 'b', machine);
      await hasChanged('b', { leased: 'here' })(stage);
      await until(() => changedAt(stage, 'b').leased === undefined)(stage);
      machine.start();
      await until(() => changedAt(stage, 'b').leased === 'here')(stage);
      assert.equal(storeAt(stage, 'b').get(`${CHANGE_PREFIX}leased`)?.lease, lease);
      machine.crash();
    }),
  ],
);
