import { feature } from './feature.ts';
import { quiet } from './steps/clients.ts';
import { fails, succeeds } from './steps/commands.ts';
import { BACKUP, saveBackup, saveBackupOf } from './steps/files.ts';
import { put } from './steps/keys.ts';
import { kill, start } from './steps/power.ts';
import { untilEqual } from './steps/replication.ts';

/* Which cluster `check --snapshot` takes a file to be from. */

const CHECK_BACKUP = `check --snapshot=${BACKUP}`;

feature(
  'check-identifies-snapshot',
  "`check --snapshot` refuses another cluster's file, and needs neither --cluster-id nor the primary",
  ['mirror', 'watch'],
  [
    quiet,
    put('primary', 'compared'),
    untilEqual,
    saveBackupOf('standby'),
    fails(CHECK_BACKUP, 'SNAPSHOT_FOREIGN'),
    fails(`${CHECK_BACKUP} --cluster-id=<a>`, 'SNAPSHOT_FOREIGN'),
    saveBackup,
    succeeds(CHECK_BACKUP, 'No differences', /^(?!.*assuming)/s),
    succeeds('restore --from-cluster --work-dir=/ --out=/restored.db'),
    succeeds('check --snapshot=/restored.db', 'No differences', 'lists no members'),
    kill('primary'),
    succeeds(CHECK_BACKUP, 'No differences', 'assuming that the snapshot is of cluster <a>'),
    start('primary'),
  ],
);
