import { status } from '@grpc/grpc-js';
import { compareSync, hashSync } from '../../edge/bcrypt.ts';
import { randomBytes } from '../../edge/crypto.ts';
import { type AuthStore, ROOT, roleNamed, userNamed } from '../auth/store.ts';
import { tokenOf } from '../auth/tokens.ts';
import { etcdError, GrpcError } from '../errors.ts';
import { FROM_KEY } from '../store/store.ts';
import {
  AuthenticateRequest,
  AuthenticateResponse,
  AuthStatusResponse,
  ChangePasswordRequest,
  GrantPermissionRequest,
  Named,
  NamesResponse,
  PermissionType,
  RevokePermissionRequest,
  RoleResponse,
  UserAddRequest,
  UserAndRole,
} from '../wire/auth.ts';
import type { Codec, Decoded, Input } from '../wire/codec.ts';
import { Empty, HeaderOnly } from '../wire/kv.ts';
import type { RaftRequest } from '../wire/raft-request.ts';
import {
  awaitReadIndex,
  headerOf,
  type Method,
  type Service,
  successOf,
  throughRaft,
  unary,
} from './service.ts';

const ROOT_PERMISSION = { type: PermissionType.ReadWrite, key: '', rangeEnd: FROM_KEY };
const TOKEN_PREFIX_BYTES = 8;

/** Even the reads go through the log. */
export const AUTH_SERVICE: Service = {
  'Auth/AuthEnable': change(Empty, authEnable => ({ authEnable })),
  'Auth/AuthDisable': change(Empty, authDisable => ({ authDisable })),
  'Auth/UserAdd': change(UserAddRequest, request => ({
    userAdd: request.options?.noPassword ? request : hashed(request),
  })),
  'Auth/UserDelete': change(Named, userDelete => ({ userDelete })),
  // Without a password, the caller's own hash is stored.
  'Auth/UserChangePassword': change(ChangePasswordRequest, request => ({
    userChangePassword: request.password === '' ? request : hashed(request),
  })),
  'Auth/UserGrantRole': change(UserAndRole, userGrantRole => ({ userGrantRole })),
  'Auth/UserRevokeRole': change(UserAndRole, userRevokeRole => ({ userRevokeRole })),
  'Auth/RoleAdd': change(Named, roleAdd => ({ roleAdd })),
  'Auth/RoleDelete': change(Named, roleDelete => ({ roleDelete })),
  'Auth/RoleGrantPermission': change(GrantPermissionRequest, roleGrantPermission => ({
    roleGrantPermission,
  })),
  'Auth/RoleRevokePermission': change(RevokePermissionRequest, roleRevokePermission => ({
    roleRevokePermission,
  })),

  'Auth/AuthStatus': unary(Empty, AuthStatusResponse, async (member, authStatus, call) => {
    const { header, state } = await throughRaft(member, call, { authStatus });
    return { header, enabled: state.auth.isEnabled, authRevision: state.auth.revision };
  }),

  'Auth/UserList': unary(Empty, NamesResponse, async (member, userList, call) => {
    const { header, state } = await throughRaft(member, call, { userList });
    return { header, names: [...state.auth.users.keys()].sort() };
  }),

  'Auth/RoleList': unary(Empty, NamesResponse, async (member, roleList, call) => {
    const { header, state } = await throughRaft(member, call, { roleList });
    return { header, names: [...state.auth.roles.keys()].sort() };
  }),

  'Auth/UserGet': unary(Named, NamesResponse, async (member, userGet, call) => {
    const { header, state } = await throughRaft(member, call, { userGet });
    return { header, names: userNamed(state.auth, userGet.name).roles };
  }),

  'Auth/RoleGet': unary(Named, RoleResponse, async (member, roleGet, call) => {
    const { header, state } = await throughRaft(member, call, { roleGet });
    const { name, permissions } = roleNamed(state.auth, roleGet.name);
    return { header, permissions: name === ROOT ? [ROOT_PERMISSION] : permissions };
  }),

  'Auth/Authenticate': unary(AuthenticateRequest, AuthenticateResponse, async (member, request) => {
    await awaitReadIndex(member);
    for (;;) {
      const checked = member.state.auth;
      checkPassword(checked, request);
      const tokenPrefix = randomBytes(TOKEN_PREFIX_BYTES).toString('hex');
      const authenticate = { name: request.name, tokenPrefix };
      const { index } = successOf(await member.requests.submitRequest({ authenticate }));
      if (member.state.auth.revision === checked.revision)
        return { header: headerOf(member), token: tokenOf(tokenPrefix, index) };
    }
  }),
};

function change<Request>(
  codec: Pick<Codec<Request>, 'decode'>,
  toEntry: (request: Request) => Input<typeof RaftRequest>,
): Method {
  return unary(codec, HeaderOnly, (member, request, call) =>
    throughRaft(member, call, toEntry(request)),
  );
}

function hashed<Request extends { readonly password: string }>(request: Request): Request {
  return { ...request, password: '', hashedPassword: btoa(hashSync(request.password)) };
}

function checkPassword(auth: AuthStore, request: Decoded<typeof AuthenticateRequest>): void {
  if (!auth.isEnabled) throw etcdError('authNotEnabled');
  const user = auth.users.get(request.name);
  if (user?.options?.noPassword) {
    const text = 'auth: authentication failed, password was given for no password user';
    throw new GrpcError(status.UNKNOWN, text);
  }
  if (user === undefined || !compareSync(request.password, user.hash))
    throw etcdError('authFailed');
}
