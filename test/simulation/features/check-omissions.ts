import { required } from '../../../src/base/util/required.ts';
import { APP_PREFIX } from '../world/setup.ts';
import { feature } from './feature.ts';
import { quiet } from './steps/clients.ts';
import { EXIT_REFUSED, fails, succeeds } from './steps/commands.ts';
import { BACKUP, saveBackup } from './steps/files.ts';
import { given } from './steps/flow.ts';
import { put } from './steps/keys.ts';
import { putLeased } from './steps/leases.ts';
import { whileStopped } from './steps/machines.ts';
import { untilEqual } from './steps/replication.ts';

/* `check` does not pass if it could not compare something. */

const KEY = `${APP_PREFIX}changed`;

feature(
  'check-of-newer-snapshot',
  "`check --snapshot` does not confirm a key that has changed since the standby's revision",
  ['mirror'],
  [
    quiet,
    put('primary', KEY, 'old'),
    untilEqual,
    whileStopped(
      put('primary', KEY, 'new'),
      saveBackup,
      fails(
        `check --snapshot=${BACKUP} --cluster-id=<a>`,
        EXIT_REFUSED,
        'Not confirmed: 1 more key',
      ),
    ),
  ],
);

feature(
  'check-by-limited-user',
  '`check` does not confirm the leases if its user may not list them',
  ['watch'],
  [
    quiet,
    untilEqual,
    // The user may not read this key, which is outside the pair's prefix.
    putLeased('primary', 'other/key', 600),
    given(
      async ({ administrator }) => required(await administrator.addUser(), 'a new user'),
      ({ name, password }) => {
        const check = `check --no-auth --source-user=${name}:${password}`;
        return [
          fails(check, EXIT_REFUSED, 'Not confirmed: the leases were not compared'),
          succeeds(`${check} --no-leases`),
        ];
      },
    ),
  ],
  { auth: 'from the start', hasPrefix: true },
);
