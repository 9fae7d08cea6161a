import { AUTH_REVISION } from '../applied-state.ts';
import { etcdError } from '../errors.ts';
import { AuthStatusResponse } from '../wire/admin.ts';
import { Empty, HeaderOnly } from '../wire/kv.ts';
import { type Service, throughRaft, unary } from './service.ts';

/** Auth is always disabled. Even its reads go through the log. */
export const AUTH_SERVICE: Service = {
  'Auth/AuthStatus': unary(Empty, AuthStatusResponse, async (member, authStatus) => ({
    ...(await throughRaft(member, { authStatus })),
    authRevision: AUTH_REVISION,
  })),

  'Auth/UserList': unary(Empty, HeaderOnly, (member, userList) =>
    throughRaft(member, { userList }),
  ),

  'Auth/RoleList': unary(Empty, HeaderOnly, (member, roleList) =>
    throughRaft(member, { roleList }),
  ),

  'Auth/Authenticate': () => () => {
    throw etcdError('authNotEnabled');
  },
};
