import assert from 'node:assert/strict';
import { required } from '../../../src/base/util/required.ts';
import { compareSync } from '../edge/bcrypt.ts';
import type { AuthStore } from '../etcd/auth/store.ts';
import { type Action, recovery, withoutDirectory } from '../world/actions.ts';
import { isSaved } from '../world/copies.ts';
import { type Login, loginOptions } from '../world/logins.ts';
import { APP_PREFIX } from '../world/setup.ts';
import type { Stage } from '../world/stage.ts';
import { ALL, feature, MODES } from './feature.ts';
import { quiet } from './steps/clients.ts';
import { backUpPrimary, type ClusterName, restore, stateAt } from './steps/clusters.ts';
import {
  EXIT_REFUSED,
  exitsWith,
  FAILOVER,
  fails,
  must,
  succeeds,
  UNDO,
} from './steps/commands.ts';
import { given, times, until, wait } from './steps/flow.ts';
import { clientAt, has, outgrowLog, put, untilHas } from './steps/keys.ts';
import { restartWith, serviceOf, whileStopped } from './steps/machines.ts';
import { failOver } from './steps/promotions.ts';
import { rehearse } from './steps/rehearsals.ts';
import { untilEqual } from './steps/replication.ts';
import { DIVERGED, untilGood, untilReceived, untilStatus, untilVerdict } from './steps/status.ts';

/* Users, roles and logins. The judge also checks each script against the rules in promises/access.ts. */

const WITH_AUTH = { auth: 'from the start' } as const;
const DOCS = `${APP_PREFIX}doc/`;

const authAt = (stage: Stage, cluster: ClusterName): AuthStore => stateAt(stage, cluster).auth;

const newUser = async ({ administrator }: Stage): Promise<Login> =>
  required(await administrator.addUser(), 'a new user');
const writeSecret: Action = ({ administrator }) => administrator.writeSecret();
const enableAuth: Action = ({ administrator }) => administrator.enable();

const untilAccepts = (cluster: ClusterName, { name, password }: Login): Action =>
  until(stage => compareSync(password, authAt(stage, cluster).users.get(name)?.hash ?? ''));

feature(
  'users-follow-failover',
  'a user keeps its password through a failover and a failback',
  ALL,
  [
    given(newUser, login => [untilEqual, failOver, untilAccepts('b', login), recovery]),
    given(newUser, login => [untilAccepts('a', login)]),
  ],
  WITH_AUTH,
);

feature(
  'withdrawal-in-snapshot',
  'a password that was withdrawn during an outage cannot read the keys that followed',
  MODES,
  [
    given(newUser, login => [
      untilAccepts('b', login),
      whileStopped(
        ({ administrator }) => administrator.changePassword(login.name),
        writeSecret,
        outgrowLog,
      ),
      untilEqual,
    ]),
  ],
  WITH_AUTH,
);

feature(
  'denied-write',
  'a write that the primary has committed and then denied does not reach the standby',
  MODES,
  [
    quiet,
    async stage => {
      const denied = await clientAt(stage, 'a')
        .as('stranger')
        .put({ key: `${DOCS}denied` });
      assert.equal(denied.outcome, 'refused');
    },
    put('a', `${DOCS}allowed`),
    untilHas('b', DOCS, { allowed: '1' }),
  ],
  WITH_AUTH,
);

feature(
  'keys-wait-for-login',
  'keys wait while the standby cannot be made to require a login',
  ['mirror'],
  [
    quiet,
    given(
      ({ world }) => world.services[0]?.options['dest-user'],
      login => [
        restartWith('dest-user', undefined),
        enableAuth,
        writeSecret,
        put('a', `${DOCS}protected`),
        untilVerdict('AUTH_HELD'),
        wait(15),
        has('b', DOCS, {}),
        restartWith('dest-user', login),
      ],
    ),
    untilHas('b', DOCS, { protected: '1' }),
    async stage => assert(authAt(stage, 'b').isEnabled),
  ],
  { auth: 'later' },
);

feature(
  'shared-standby',
  'a shared standby gets the users of the pair, and keeps its own root and its auth',
  ['mirror', 'watch'],
  [
    ({ administrator }) => administrator.changePassword('root'),
    ({ administrator }) => administrator.disable(),
    given(newUser, login => [
      untilAccepts('b', login),
      untilAccepts('b', { name: 'root', password: 'of-the-standby' }),
    ]),
  ],
  { auth: 'shared standby', hasPrefix: true },
);

feature(
  'resync-saves-users',
  'a resync saves the hash of a user that the restored primary lacks',
  ['mirror', 'watch'],
  [
    given(backUpPrimary, backup => [
      given(newUser, login => [
        untilAccepts('b', login),
        given(
          stage => required(authAt(stage, 'b').users.get(login.name), 'the user').hash,
          hash => [
            whileStopped(restore(backup, 1_000)),
            exitsWith(DIVERGED),
            must('resync --force'),
            until(stage => !authAt(stage, 'b').users.has(login.name)),
            async ({ world }) => assert(isSaved(world, hash)),
          ],
        ),
      ]),
    ]),
  ],
  // With a prefix, a watch copies the keys with range reads, which do not include the users.
  { ...WITH_AUTH, hasPrefix: true },
);

feature(
  'own-logins-at-standby',
  "the logins of etcd-syncer's own commands draw no warning about the clients' tokens",
  ['replica'],
  [quiet, times(40, succeeds(`${FAILOVER} --dry-run`)), wait(3), untilGood],
  WITH_AUTH,
);

feature(
  'keys-wait-after-rehearsal',
  "if a rehearsal's backlog must wait for a login and the primary is restored, the service exits and says so",
  ['mirror'],
  [
    quiet,
    restartWith('dest-user', undefined),
    untilGood,
    rehearse(),
    given(backUpPrimary, backup => [
      enableAuth,
      put('a', `${DOCS}protected`),
      untilReceived,
      whileStopped(restore(backup, 1_000), succeeds(UNDO)),
    ]),
    until(stage => serviceOf(stage).lastExit?.code === 'AUTH_HELD'),
    fails(FAILOVER, EXIT_REFUSED, 'keys wait'),
    has('b', DOCS, {}),
    ({ administrator, world }) => administrator.enable(world.standby),
    given(
      ({ world }) => loginOptions(world.setup)['dest-user'],
      login => [restartWith('dest-user', login)],
    ),
    untilHas('b', DOCS, { protected: '1' }),
  ],
  { auth: 'later' },
);

const untilHeld = ({ name }: Login, reason: string): Action =>
  untilStatus(({ auth_held: held = [] }) =>
    held.some(({ subject, what }) => subject === name && what.includes(reason)),
  );

feature(
  'user-held-at-failback',
  'a user that was held through a failback reaches the old primary once it is settled and repaired',
  ['mirror'],
  [
    given(newUser, login => [
      quiet,
      withoutDirectory(({ administrator }) => administrator.deleteUser(login.name)),
      untilHeld(login, 'exists only at the destination'),
      failOver,
      must('fence --stop-writes'),
      must('failback'),
      untilHeld(login, 'held at the failback'),
      succeeds('auth held', 'check --repair'),
      recovery,
      untilAccepts('a', login),
    ]),
  ],
  WITH_AUTH,
);
