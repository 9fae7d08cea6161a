import assert from 'node:assert/strict';
import { feature, MODES } from './feature.ts';
import { quiet } from './steps/clients.ts';
import { idOf } from './steps/clusters.ts';
import {
  ADOPT,
  begin,
  changes,
  changesNothing,
  changesOnce,
  END_REHEARSAL,
  EXIT_REFUSED,
  FAILOVER,
  fails,
  json,
  must,
  REHEARSE,
} from './steps/commands.ts';
import { BACKUP, saveBackup } from './steps/files.ts';
import { wait } from './steps/flow.ts';
import { has, put } from './steps/keys.ts';
import { machineOf, restart, restartWith, whileStopped } from './steps/machines.ts';
import { freeze, thaw } from './steps/power.ts';
import { quietly, untilPrimary, untilRecorded, untilSwitchable } from './steps/reversals.ts';
import { instancesOf, untilPromoted, untilReplicating, untilStatus } from './steps/status.ts';

/* Commands that are run twice, as by a script that retries. */

const to = (goal: string): string => `switchover --to=${goal} --yes`;

feature(
  'repeated-switchover',
  'simultaneous and repeated commands with --to swap the roles once',
  ['replica', 'replica-ha'],
  [
    quiet,
    untilSwitchable,
    changesNothing(to('source')),
    fails(to('123'), 'CONFIG_INVALID', 'neither cluster'),
    async stage => {
      const [first, second] = stage.world.services.length > 1 ? await instancesOf(stage) : [];
      const results = await Promise.all([
        json(machineOf(stage, first), to('destination')),
        json(machineOf(stage, second), to('<b>')),
      ]);
      assert(results.some(({ changed }) => changed));
      for (const result of results) assert.equal(result.to, idOf(stage, 'b'));
    },
    changesNothing(to('destination')),
    changesNothing(to('<b>')),
    untilSwitchable,
    changesOnce(to('source')),
    untilStatus(({ switchover }) => switchover?.count === 2),
    untilPrimary('a'),
    async stage => {
      if (stage.world.services.length > 1) return;
      await restart('s0')(stage);
      await untilStatus(({ primary_record }) => primary_record?.cause === 'switchover')(stage);
      await changesNothing('switchover --force --yes')(stage);
      await fails('switchover --abort', 'SWITCHOVER_REFUSED')(stage);
    },
  ],
);
feature(
  'opposite-switchover',
  'a switchover away from the named cluster is not followed, and an abort can be repeated',
  ['replica'],
  [
    quiet,
    untilSwitchable,
    changesNothing('switchover --abort'),
    begin(to('destination')),
    untilRecorded('adopting'),
    freeze('b'),
    fails(to('source'), 'SWITCHOVER_UNDER_WAY'),
    fails(to('<a>'), 'SWITCHOVER_UNDER_WAY'),
    begin('switchover --abort'),
    untilRecorded('rolling-back'),
    thaw('b'),
    untilStatus(({ switchover }) => switchover?.attempt?.step === 'rolled-back'),
    changesNothing('switchover --abort'),
    fails('switchover --force --yes', 'SWITCHOVER_REFUSED'),
    restart('s0'),
    untilSwitchable,
    changesNothing('switchover --abort'),
    fails('switchover --force --yes', 'SWITCHOVER_REFUSED'),
    untilPrimary('a'),
  ],
);
feature('repeated-rehearsal', 'a rehearsal begins and ends once', MODES, [
  quiet,
  changes('rehearse --dry-run', false),
  changesOnce(REHEARSE),
  changesOnce(END_REHEARSAL),
  changesOnce('rehearse --confirm-cleanup --yes'),
]);
feature(
  'repeated-failback',
  'a promotion and a failback can be repeated, also after a restart',
  MODES,
  [
    quiet,
    quietly('promote'),
    changesNothing('promote'),
    restart('s0'),
    untilPromoted,
    changesNothing('promote'),
    changesNothing(`${FAILOVER} --fence-command=/absent`),
    fails('promote --dry-run', EXIT_REFUSED, 'DEST_PROMOTED'),
    async stage => {
      if (stage.world.setup.mode !== 'replica') return;
      await changesNothing('failback --abort')(stage);
      await fails('switchover --abort', 'SWITCHOVER_REFUSED')(stage);
      await changesNothing(to('destination'))(stage);
      await fails(to('source'), 'SWITCHOVER_REFUSED', 'failback')(stage);
    },
    changesOnce('fence --stop-writes'),
    changesOnce('failback --yes'),
    restart('s0'),
    untilReplicating,
    untilStatus(({ primary_record }) => primary_record?.cause === 'promotion'),
    changesNothing('failback --yes'),
  ],
);
feature(
  'promotion-after-return',
  'a restarted service does not repeat a promotion that it cannot confirm, or that was overruled',
  ['replica'],
  [
    quiet,
    quietly('promote'),
    freeze('b'),
    restart('s0'),
    untilPromoted,
    fails('promote', 'STANDBY_REMOVED'),
    thaw('b'),
    must('promote --confirm-primary=<a> --accept-loss'),
    restart('s0'),
    untilPromoted,
    fails('promote', EXIT_REFUSED),
    must('promote --confirm-primary=<b> --accept-loss'),
  ],
);
feature(
  'failback-in-rehearsal',
  'a completed failback cannot be aborted, and does not answer for one during a rehearsal',
  ['replica'],
  [
    quiet,
    quietly('promote'),
    changes('failback --yes'),
    fails('failback --abort', 'FAILBACK_REFUSED'),
    untilSwitchable,
    changes(REHEARSE),
    fails('failback --yes', 'FAILBACK_REFUSED', 'rehearse --end'),
    changes(END_REHEARSAL),
    changesNothing('failback --yes'),
  ],
);
feature(
  'leave-without-learner',
  'a watch has no learner to remove',
  ['watch'],
  [quiet, whileStopped(changesNothing('leave'))],
);
feature('repeated-upkeep', 'the commands for a stopped service can be repeated', MODES, [
  quiet,
  changesOnce('log-level debug'),
  whileStopped(async stage => {
    const isReplica = stage.world.setup.mode === 'replica';
    await (isReplica ? changesOnce(ADOPT) : changesOnce('leave'))(stage);
    if (!isReplica) await changesOnce('reset --yes')(stage);
  }),
]);
feature(
  'repeated-bootstrap',
  'a second bootstrap writes nothing',
  ['mirror'],
  [
    quiet,
    whileStopped(
      put('primary', '/first'),
      changesOnce('bootstrap --from-source'),
      put('primary', '/second'),
      saveBackup,
      changesOnce(`bootstrap --snapshot=${BACKUP}`),
    ),
  ],
);
feature(
  'repeated-undo',
  'a retry whose period has moved on does not take the undo back',
  ['mirror'],
  [
    quiet,
    restartWith('history-retention', '1h'),
    untilStatus(({ history }) => history?.windows.length === 1),
    put('primary', '/k', 'good'),
    wait(40),
    put('primary', '/k', 'bad'),
    wait(20),
    changesOnce('undo --since=30s --key=/k --apply'),
    wait(15),
    fails('undo --since=30s --key=/k --apply', 'CONFIG_INVALID', 'the last undo', '--revisions'),
    has('primary', '/k', { '': 'good' }),
  ],
);
