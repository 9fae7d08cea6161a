import assert from 'node:assert/strict';
import type { ArchiveReport } from '../../../src/archive/check/report.ts';
import { auditorOf } from '../archive/accidents.ts';
import { type Action, inTurn, recovery, restoreWithNewId } from '../world/actions.ts';
import { WITH_ARCHIVES } from '../world/situations.ts';
import type { Stage } from '../world/stage.ts';
import { feature } from './feature.ts';
import { quiet, stopClients } from './steps/clients.ts';
import { backUpPrimary, idOf, restore, type Side } from './steps/clusters.ts';
import {
  ADOPT,
  changes,
  changesNothing,
  EXIT_REFUSED,
  exitsWith,
  FAILOVER,
  json,
  must,
  spawn,
  succeeds,
  UNDO,
} from './steps/commands.ts';
import { given, times, wait } from './steps/flow.ts';
import { put } from './steps/keys.ts';
import { followOutput } from './steps/logs.ts';
import { restartWith, serviceOf, whileKilled, whileStopped } from './steps/machines.ts';
import { learnersAt } from './steps/members.ts';
import { kill, killActive, start } from './steps/power.ts';
import { failOver } from './steps/promotions.ts';
import { catchesUp } from './steps/replication.ts';
import { quietly } from './steps/reversals.ts';
import { DIVERGED, untilStatus, untilWarm } from './steps/status.ts';

/* An archive beside a standby, through the pair's operations, and `check` for an archive. */

const BESIDE = ['mirror-archive', 'replica-archive'] as const;
const KEPT = {
  archive: { ...WITH_ARCHIVES['mirror-archive'].archive, retentionSeconds: 30 * 86_400 },
};
const KEPT_HA = { ...KEPT, instances: 2 } as const;

/** Waits until the archive has a write from now on, at this cluster and by this means. */
const follows =
  (side: Side, source: 'raft' | 'watch'): Action =>
  async stage => {
    const untilAfter = (time: string) =>
      untilStatus(({ archive }) => {
        const last = archive?.periods?.at(-1);
        const isThere = last?.cluster_id === idOf(stage, side) && last.source === source;
        return isThere && last.to >= time && archive?.problem === undefined;
      })(stage);
    await untilAfter('');
    const now = new Date().toISOString();
    await put(side, '/followed')(stage);
    await untilAfter(now);
  };

const hasTimelines =
  (count: number): Action =>
  async stage => {
    const { archive } = await untilStatus(status => status.archive?.state === 'shipping')(stage);
    assert.equal(archive?.periods?.length, count);
  };

/** The judge would miss the writes that an undo discards. */
const quietFailover = inTurn(quiet, quietly(FAILOVER));
const undoPromotion = must(`${UNDO} --cluster-id=<b>`);

const hasNoLearner = (side: Side) => async (stage: Stage) =>
  assert.deepEqual(learnersAt(stage, side), []);

feature(
  'archive-while-promoted',
  'a restart after a failover continues to watch the promoted cluster, and an undo leads back',
  BESIDE,
  [
    restartWith('after-promote', false),
    catchesUp,
    quietFailover,
    follows('b', 'watch'),
    whileStopped(put('b', '/while-stopped')),
    follows('b', 'watch'),
    hasTimelines(2),
    hasNoLearner('b'),
    succeeds('check', 'The archive has passed'),
    changes('check', false),
    undoPromotion,
    catchesUp,
    follows('a', 'raft'),
    quietFailover,
    follows('b', 'watch'),
    hasTimelines(4),
  ],
  KEPT,
);
feature(
  'archive-of-watching-pair',
  'the archive of a pair with the watch source follows a failover and its failback',
  ['watch'],
  [
    follows('a', 'watch'),
    failOver,
    follows('b', 'watch'),
    recovery,
    follows('b', 'watch'),
    hasTimelines(2),
  ],
  KEPT,
);
feature(
  'archive-promoted-ha',
  "the other instances' watches do not prevent the undo of a promotion",
  ['replica-archive'],
  [
    untilWarm,
    quietFailover,
    follows('b', 'watch'),
    wait(10),
    undoPromotion,
    follows('a', 'raft'),
    quietFailover,
  ],
  KEPT_HA,
);
feature(
  'archive-promoter-lost',
  'another instance continues the archive if the one that has promoted is lost',
  ['replica-archive'],
  [
    untilWarm,

    quietFailover,
    follows('b', 'watch'),
    killActive,
    wait(300),
    follows('b', 'watch'),
    start('instances'),
  ],
  KEPT_HA,
);

/** The primary ends up below the archive's revision. */
const losesWrites = inTurn(
  stopClients,
  given(backUpPrimary, backup => [
    times(10, put('a', '/lost')),
    follows('a', 'raft'),
    whileStopped(restore(backup)),
    exitsWith(DIVERGED),
  ]),
);
const untilRefused = untilStatus(({ archive }) => archive?.problem?.code === 'ARCHIVE_REFUSED');

feature(
  'archive-resync',
  "a mirror's resync lets its archive follow a restored primary",
  ['mirror-archive'],
  [
    losesWrites,
    whileStopped(must('resync'), changesNothing('resync')),
    catchesUp,
    follows('a', 'raft'),
    hasTimelines(2),
  ],
  KEPT,
);
feature(
  'archive-resync',
  "resync lets a replica's archive follow a restored primary",
  ['replica-archive'],
  [
    losesWrites,
    must(ADOPT),
    untilRefused,
    changesNothing('resync --dry-run'),
    wait(10),
    untilRefused,
    succeeds('resync', 'The standby is left as it is'),
    changes('resync', false),
    follows('a', 'raft'),
  ],
  KEPT,
);
feature(
  'history-of-watching-pair',
  'a pair with the watch source keeps a history',
  ['watch'],
  [
    restartWith('history-retention', '1h'),
    untilStatus(({ history }) => history?.windows.length === 1),
    put('a', '/recorded'),
    wait(3),
    succeeds('history --prefix=/recorded', '/recorded'),
  ],
);

/* `check`. */

/** Runs the check on a host that has only the key, and expects these kinds of problems. */
const audits =
  (exitCode: number, ...kinds: string[]): Action =>
  async stage => {
    const args = ['check', '--json', '--wait=2', '--source-endpoints=http://a1:2379'];
    const outcome = await auditorOf(stage).run(args);
    assert.equal(outcome.exitCode, exitCode, outcome.stdout + outcome.stderr);
    const { problems }: ArchiveReport = JSON.parse(outcome.stdout).archive;
    assert.deepEqual([...new Set(problems.map(({ kind }) => kind))], kinds, outcome.stdout);
  };

feature(
  'archive-check',
  'check proves an archive without its key, and from the store with it',
  ['archive', 'archive-watch'],
  [
    async stage => {
      const { result, archive } = await json(serviceOf(stage), 'check');
      assert.deepEqual([result, archive.restored.from], ['equal', 'local-history']);
    },
    audits(0),
  ],
);
feature(
  'archive-check-unreachable',
  "check keeps the archive's result without the standby, and does not call it foreign if neither cluster answers",
  ['replica-archive'],
  [
    kill('b'),
    async stage => {
      const { code, result, archive } = await json(serviceOf(stage), 'check', EXIT_REFUSED);
      assert.match(code, /^(DEST|STANDBY)_UNREACHABLE$/);
      assert.deepEqual([result, archive.result], ['unknown', 'equal']);
    },
    kill('a'),
    async stage => {
      const { process, ended } = spawn(serviceOf(stage), 'check');
      const output = followOutput(process);
      await ended;
      assert.match(output(), /could not compare the archive with the standby/);
    },
    start('a'),
    start('b'),
  ],
);
feature(
  'archive-check-stale',
  'check fails for an archive that lacks a write, or has been silent for long',
  ['archive'],
  [
    stopClients,
    // The clients' leases expire meanwhile.
    wait(90),
    whileKilled(audits(0), wait(300), audits(3, 'stale')),
    wait(10),
    audits(0),
    whileKilled(put('a', '/unshipped'), audits(3, 'stale')),
  ],
);
feature(
  'archive-check-differs',
  'check finds that the primary has other data at the same revision',
  ['archive'],
  [
    stopClients,
    wait(3),
    given(backUpPrimary, backup => [
      put('a', '/archived'),
      wait(10),
      whileKilled(restore(backup), times(20, put('a', '/other')), audits(1, 'differs', 'stale')),
    ]),
  ],
);
feature(
  'archive-check-faults',
  'check finds an altered object, a primary that is down, and one that has been replaced',
  ['archive'],
  [
    stopClients,
    wait(10),
    whileKilled(
      async stage => {
        const { objects } = auditorOf(stage).store.bucket;
        const name = [...objects.keys()].findLast(each => each.startsWith('slices/')) ?? '';
        const stored = objects.get(name) ?? assert.fail('there is no slice');
        objects.set(name, { ...stored, bytes: stored.bytes.subarray(0, -1) });
        await audits(1, 'damaged')(stage);
        objects.set(name, stored);
      },
      kill('a'),
      audits(3, 'not-confirmed'),
      start('a'),
      wait(5),
      restoreWithNewId,
      audits(3, 'other-cluster'),
    ),
  ],
);
