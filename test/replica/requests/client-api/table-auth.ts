import {
  ANONYMOUS,
  DENIED,
  onlyIn,
  PASSWORD,
  prefix,
  type Row,
  type RowOptions,
  rowsFor,
  WITH_AUTH,
} from './row.ts';

const read = (method: string) => rowsFor(`Auth.${method}`);
const write = (method: string) => rowsFor(`Auth.${method}`, { write: true });
const authenticate = rowsFor('Auth.Authenticate', { user: 'anonymous' });
const range = rowsFor('KV.Range', { user: 'anonymous' });
const put = rowsFor('KV.Put');

const NO_USER = { error: /user name not found/ };
const NO_ROLE = { error: /role name not found/ };
const LOGIN_FAILED = { error: /authentication failed/ };

/** Sends the request with a token for root that the source's leader has issued. */
function withSourceToken(rpc: string): RowOptions {
  return {
    user: 'root',
    async exchange({ member, leader }, request) {
      const login = { name: 'root', password: PASSWORD };
      const { token } = await leader.call<{ token: string }>('Auth.Authenticate', login);
      // A follower rejects a simple token until it has applied the login.
      await member.call('KV.Range', { key: 'a' });
      return await member.with({ token }).call(rpc, request);
    },
    differences: [
      {
        kind: 'intended',
        reason: "the source's logins are not replicated, so the client must log in again",
        when: ({ auth }) => auth !== 'JWT',
        answer: 'UNAUTHENTICATED: etcdserver: invalid auth token',
      },
    ],
  };
}

export const AUTH_ROWS: readonly Row[] = [
  authenticate('the right password', { name: 'app', password: PASSWORD }),
  authenticate('a wrong password', { name: 'app', password: 'wrong' }, LOGIN_FAILED),
  authenticate('a missing user', { name: 'missing', password: PASSWORD }, LOGIN_FAILED),
  authenticate(
    'auth is off',
    { name: 'app', password: PASSWORD },
    { auth: ['no auth'], error: /authentication is not enabled/ },
  ),
  range('a token of the source', { key: 'app/a' }, withSourceToken('KV.Range')),
  put('a token of the source', { key: 'app/a' }, { ...withSourceToken('KV.Put'), write: true }),
  range(
    'a malformed token',
    { key: 'app/a' },
    {
      exchange: ({ member }, request) =>
        member.with({ token: 'malformed' }).call('KV.Range', request),
      error: /invalid auth token/,
    },
  ),

  read('AuthStatus')('as root'),
  read('AuthStatus')(
    'a restricted user',
    {},
    { user: 'app', ...onlyIn(['3.5', '3.6'], /permission denied/) },
  ),

  write('UserAdd')('a new user', { name: 'temp2', password: PASSWORD }),
  write('UserAdd')('without a password', { name: 'temp2', options: { no_password: true } }),
  write('UserAdd')(
    'a duplicate',
    { name: 'temp', password: PASSWORD },
    { error: /user name already exists/ },
  ),
  write('UserAdd')('a restricted user', { name: 'temp2', password: PASSWORD }, DENIED),
  write('UserAdd')('no credentials', { name: 'temp2', password: PASSWORD }, ANONYMOUS),
  read('UserGet')('a user', { name: 'app' }),
  read('UserGet')('a missing user', { name: 'missing' }, NO_USER),
  read('UserGet')('a restricted user, itself', { name: 'app' }, { user: 'app' }),
  read('UserGet')('a restricted user, another', { name: 'root' }, DENIED),
  read('UserList')('as root'),
  read('UserList')('a restricted user', {}, DENIED),
  read('UserList')('no credentials', {}, ANONYMOUS),
  write('UserDelete')('a user', { name: 'temp' }),
  write('UserDelete')('a missing user', { name: 'missing' }, NO_USER),
  write('UserDelete')(
    'root',
    { name: 'root' },
    { auth: WITH_AUTH, error: /invalid auth management/ },
  ),
  write('UserChangePassword')('a user', { name: 'temp', password: 'new' }),
  write('UserChangePassword')('a missing user', { name: 'missing', password: 'new' }, NO_USER),
  write('UserGrantRole')('a role', { user: 'temp', role: 'app' }),
  write('UserGrantRole')('a missing role', { user: 'temp', role: 'missing' }, NO_ROLE),
  write('UserGrantRole')('a restricted user', { user: 'temp', role: 'root' }, DENIED),
  write('UserRevokeRole')('a role', { name: 'temp', role: 'temp' }),
  write('UserRevokeRole')(
    'a role that is not granted',
    { name: 'temp', role: 'app' },
    { error: /role is not granted/ },
  ),

  write('RoleAdd')('a new role', { name: 'temp2' }),
  write('RoleAdd')('a duplicate', { name: 'temp' }, { error: /role name already exists/ }),
  read('RoleGet')('a role', { role: 'app' }),
  read('RoleGet')('a missing role', { role: 'missing' }, NO_ROLE),
  read('RoleGet')('a restricted user, its own role', { role: 'app' }, { user: 'app' }),
  read('RoleList')('as root'),
  read('RoleList')('a restricted user', {}, DENIED),
  write('RoleDelete')('a role', { role: 'temp' }),
  write('RoleDelete')('a missing role', { role: 'missing' }, NO_ROLE),
  write('RoleGrantPermission')('a prefix', { name: 'temp', perm: prefix('other') }),
  write('RoleGrantPermission')(
    'a missing role',
    { name: 'missing', perm: prefix('other') },
    NO_ROLE,
  ),
  write('RoleRevokePermission')('a prefix', { role: 'temp', ...prefix('temp') }),
  write('RoleRevokePermission')(
    'a prefix that is not granted',
    { role: 'temp', ...prefix('other') },
    { error: /permission is not granted/ },
  ),

  write('AuthEnable')('auth is on', {}, { auth: WITH_AUTH }),
  write('AuthEnable')('no root user', {}, { auth: ['no auth'], error: /root user does not exist/ }),
  write('AuthDisable')('as root'),
  write('AuthDisable')('a restricted user', {}, DENIED),
];
