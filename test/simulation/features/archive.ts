import assert from 'node:assert/strict';
import { required } from '../../../src/base/util/required.ts';
import type { ArchiveStatus } from '../../../src/history/archive/status.ts';
import { auditorOf, DAY_MS, failingStore, nextDay, withRival } from '../archive/accidents.ts';
import {
  type Action,
  inTurn,
  outrunLog,
  rebuild,
  recovery,
  rehearsal,
  restorePrimary,
} from '../world/actions.ts';
import { injecting } from '../world/injection.ts';
import { APP_PREFIX } from '../world/setup.ts';
import { WITH_ARCHIVES } from '../world/situations.ts';
import type { Stage } from '../world/stage.ts';
import { feature, WHOLE_LOG } from './feature.ts';
import { stopClients } from './steps/clients.ts';
import { changes, changesNothing, fails, must, succeeds } from './steps/commands.ts';
import { given, keeping, times, until, wait } from './steps/flow.ts';
import { type Machine, whileKilled, whileStopped } from './steps/machines.ts';
import { firewall, TO_LEARNER, TO_PEER_PORT } from './steps/network.ts';
import { kill, killActive, start, startAll } from './steps/power.ts';
import { failOver } from './steps/promotions.ts';
import { switchOver } from './steps/reversals.ts';
import { statusOf, untilStatus } from './steps/status.ts';

/* The archive. The auditor restores what the status has claimed, before and after each script. */

const ALONE = ['archive', 'archive-watch'] as const;
const BESIDE = ['mirror-archive', 'replica-archive'] as const;
const FOR_A_MONTH = { ...WITH_ARCHIVES.archive.archive, retentionSeconds: 30 * 86_400 };
const KEPT = { archive: FOR_A_MONTH };
const KEPT_BESIDE = { archive: { ...FOR_A_MONTH, hasStandby: true } };
/** The next proof has passed by then, and retention has followed it. */
const UPKEEP_MS = 200_000;

const objectsOf = (stage: Stage) => auditorOf(stage).store.bucket.objects;
const countOf = ({ world }: Stage, event: RegExp): number =>
  [...world.counts].reduce((sum, [name, count]) => sum + (event.test(name) ? count : 0), 0);
const deletes = (stage: Stage): number => countOf(stage, /^store: delete (slices|bases)/);

const untilArchive = (condition: (archive: ArchiveStatus) => unknown, machine?: Machine) =>
  untilStatus(({ archive }) => archive && condition(archive), machine);
const untilRefused = (machine?: Machine): Action =>
  untilArchive(({ problem }) => problem?.code === 'ARCHIVE_REFUSED', machine);
const untilProven: Action = given(
  () => new Date().toISOString(),
  now => [untilArchive(({ proven_at = '' }) => proven_at > now)],
);

/** Each is a cluster's name and a source, and `continued` if there is no gap before it. */
const hasPeriods =
  (...expected: string[]): Action =>
  async stage => {
    const { archive } = await untilArchive(({ state }) => state === 'shipping')(stage);
    const periods = archive?.periods?.map(
      ({ cluster_id, source, continues }) =>
        `${cluster_id[0]} ${source}${continues ? ' continued' : ''}`,
    );
    assert.deepEqual(periods, expected);
  };

/* The store. */

feature(
  'archive-lost-responses',
  'lost responses and late requests leave an archive in one piece',
  ['archive'],
  [
    ...(['lost-response', 'late'] as const).map(fault =>
      failingStore(verb => (verb === 'create' ? fault : undefined), wait(15)),
    ),
    recovery,
    hasPeriods('a raft'),
  ],
  KEPT,
);
feature(
  'archive-store-outage',
  'the writes of a long outage of the store wait on disk, also across a restart',
  ['archive-watch'],
  [
    failingStore(
      () => 'timeout',
      inTurn(
        wait(40),
        untilArchive(({ problem, loss_seconds = 0 }) => problem && loss_seconds > 40),
        whileStopped(),
        wait(5),
      ),
    ),
    recovery,
    hasPeriods('a watch'),
  ],
  KEPT,
);
feature(
  'archive-at-rest',
  'an archive at rest makes at most one request a minute',
  ['archive'],
  [
    stopClients,
    wait(60),
    async stage => {
      const before = countOf(stage, /^store: /);
      await wait(300)(stage);
      assert(countOf(stage, /^store: /) - before <= 5);
    },
  ],
  KEPT,
);
feature(
  'archive-empty-deletes',
  'deletes that find no key leave a restored state current',
  ['archive-watch'],
  [
    stopClients,
    wait(30),
    times(3, wait(5), ({ world, clients }) =>
      clients.clientOf(world.primary).delete({ key: `${APP_PREFIX}absent` }),
    ),
    wait(70),
    stage => auditorOf(stage).audit(),
  ],
  KEPT,
);

/* Timelines. */

feature(
  'archive-gap',
  "an outage that outlasts the primary's log leaves a gap in the archive",
  ['archive'],
  [whileKilled(outrunLog), recovery, hasPeriods('a raft', 'a raft')],
  KEPT,
);
feature(
  'archive-stalled-snapshot',
  'a snapshot has the time of its arrival, even if the disk then stalls',
  ['archive'],
  [injecting('timeout', /sync \/data\/snapshot$/, inTurn(whileKilled(outrunLog), wait(30)))],
  KEPT,
);
feature(
  'archive-stalled-learner',
  'heartbeats during a stalled snapshot do not extend the previous timeline',
  ['archive'],
  [
    firewall([TO_LEARNER, 'refusal'], [TO_PEER_PORT, 'refusal']),
    outrunLog,
    firewall(),
    injecting('timeout', /sync \/data\/snapshot$/, wait(30)),
  ],
  KEPT,
);
feature(
  'archive-blind-restart',
  'a service that returns from a power failure, and cannot reach the primary, claims no later moment',
  ALONE,
  [
    wait(2),
    kill('s0'),
    wait(20),
    kill('primary'),
    start('s0'),
    wait(8),
    async stage => assert(((await statusOf(stage)).archive?.loss_seconds ?? 0) > 20),
    start('primary'),
  ],
  { ...KEPT, ...WHOLE_LOG },
);
feature(
  'archive-restored-primary',
  'an archive follows a restored primary only after a resync, and keeps the lost writes',
  ALONE,
  [
    restorePrimary,
    wait(20),
    keeping(stage => countOf(stage, /^store: create bases/), wait(20)),
    must('resync'),
  ],
  KEPT,
);
feature(
  'archive-wiped-primary',
  'a restore warns if the newest timeline is that of a wiped primary',
  ['archive-watch'],
  [
    stopClients,
    rebuild('primary', 'same ID'),
    wait(20),
    whileStopped(must('resync'), changesNothing('resync')),
    startAll,
    untilArchive(({ periods = [] }) => periods.length === 2),
    succeeds('restore --out=/restored.db', 'may have been emptied', '--timeline=1'),
    changes('restore --out=/again.db'),
    fails('restore --out=/again.db', 'SNAPSHOT_WRITE'),
  ],
  KEPT,
);
feature(
  'archive-failed-check',
  'after a check has found a hole, the service stores a new base at once',
  ['archive'],
  [
    untilArchive(({ proven_at }) => proven_at),
    async stage => {
      const name = 'slices/000000/002';
      objectsOf(stage).delete(name);
      await inTurn(
        succeeds('status --archive=s3://backups/prod', `${name} in the archive is missing`),
        fails('check', 1, 'FAILED'),
        untilArchive(({ periods = [] }) => periods.length === 2),
      )(stage);
      auditorOf(stage).forgetClaims();
    },
  ],
  KEPT,
);
feature(
  'archive-second-writer',
  'a service steps down for a second writer, and refuses to share the archive with another cluster',
  ['archive'],
  [
    withRival({}, untilRefused('s0')),
    whileStopped(),
    recovery,
    withRival({ 'source-endpoints': ['http://b1:2379'] }, (stage, rival) =>
      untilRefused(rival)(stage),
    ),
    recovery,
    hasPeriods('a raft', 'a watch', 'a raft'),
  ],
  KEPT,
);
feature(
  'archive-failover',
  'an archive records the promoted cluster but no rehearsal, and a dead store delays no failover',
  BESIDE,
  [
    rehearsal,
    wait(10),
    must('rehearse --end'),
    recovery,
    failingStore(() => 'timeout', failOver),
    untilArchive(({ periods }) => periods?.length === 2),
    wait(10),
    recovery,
    hasPeriods('a raft', 'b watch', 'b raft'),
  ],
  KEPT_BESIDE,
);
feature(
  'archive-takeover',
  'an archive has no gap at a takeover or a switchover',
  ['replica-archive'],
  [
    killActive,
    wait(20),
    startAll,
    recovery,
    switchOver,
    recovery,
    async stage => {
      // The new leader may send a snapshot instead of its first entries, which the local history then lacks too.
      const { history } = await untilArchive(({ state }) => state === 'shipping')(stage);
      const gaps = history?.windows.filter(each => each.cluster_id[0] === 'b' && !each.continues);
      const later = gaps?.map(() => 'b raft') ?? [];
      await hasPeriods('a raft', 'a raft continued', 'b raft continued', ...later)(stage);
    },
  ],
  { ...KEPT_BESIDE, instances: 2 },
);

feature(
  'archive-watch-takeover',
  'a passive instance records with its own watch',
  ['watch-ha'],
  [killActive, wait(20), startAll, recovery],
  KEPT_BESIDE,
);

/* Retention. */

feature(
  'archive-retention',
  'retention deletes what lies before a proven base',
  ['archive'],
  [nextDay, untilProven, until(stage => !objectsOf(stage).has('slices/000000/001'), UPKEEP_MS)],
);
feature(
  'archive-wrong-clocks',
  "a clock that is far ahead, the service's or the store's, expires nothing",
  ['archive'],
  [
    keeping(deletes, nextDay, untilProven, async stage => {
      const { world } = stage;
      const [auditor, service] = [auditorOf(stage), required(world.services[0], 'a service')];
      auditor.setClock(service, 40 * DAY_MS);
      await inTurn(whileStopped(), wait(40))(stage);
      auditor.setClock(service, 0);
      auditor.store.clockErrorMs = 40 * DAY_MS;
      await inTurn(nextDay, wait(40))(stage);
      auditor.store.clockErrorMs = 0;
    }),
  ],
  KEPT,
);

/* The auditor itself. */

feature(
  'archive-auditor',
  'the auditor notices a missing slice',
  ['archive'],
  [
    async stage => {
      const objects = objectsOf(stage);
      const [name, slice] = required(
        [...objects].findLast(([name]) => name.startsWith('slices/')),
        'a slice',
      );
      await auditorOf(stage).poll(required(stage.world.services[0], 'a service'));
      objects.delete(name);
      await assert.rejects(auditorOf(stage).audit(), /although the status has claimed it/);
      objects.set(name, slice);
    },
  ],
  KEPT,
);
