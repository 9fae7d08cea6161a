import { bool, bytes, type Decoded, int, message, nested, repeated } from './codec.ts';
import { header } from './kv.ts';

/* The messages of the Auth service, and of authpb/auth.proto. */

export const PermissionType = { Read: 0, Write: 1, ReadWrite: 2 } as const;

const Permission = message({ type: [1, int], key: [2, bytes], rangeEnd: [3, bytes] });
export type Permission = Decoded<typeof Permission>;
const permission = nested(() => Permission);

const UserOptions = message({ noPassword: [1, bool] });
const options = nested(() => UserOptions);

/** A row of the `authUsers` bucket. */
export const User = message({
  name: [1, bytes],
  hash: [2, bytes],
  roles: [3, repeated(bytes)],
  options: [4, options],
});
export type User = Decoded<typeof User>;

/** A row of the `authRoles` bucket. */
export const Role = message({ name: [1, bytes], permissions: [2, repeated(permission)] });
export type Role = Decoded<typeof Role>;

/** The requests that only name a user or a role. */
export const Named = message({ name: [1, bytes] });
/** AuthUserGrantRoleRequest and AuthUserRevokeRoleRequest. */
export const UserAndRole = message({ name: [1, bytes], role: [2, bytes] });

/** `hashedPassword` is in base64, here and below. */
export const UserAddRequest = message({
  name: [1, bytes],
  password: [2, bytes],
  options: [3, options],
  hashedPassword: [4, bytes],
});
export const ChangePasswordRequest = message({
  name: [1, bytes],
  password: [2, bytes],
  hashedPassword: [3, bytes],
});
export const GrantPermissionRequest = message({ name: [1, bytes], permission: [2, permission] });
export const RevokePermissionRequest = message({
  name: [1, bytes],
  key: [2, bytes],
  rangeEnd: [3, bytes],
});

/** Also InternalAuthenticateRequest, which has the token's prefix instead of the password. */
export const AuthenticateRequest = message({
  name: [1, bytes],
  password: [2, bytes],
  tokenPrefix: [3, bytes],
});
export const AuthenticateResponse = message({ header, token: [2, bytes] });

export const AuthStatusResponse = message({ header, enabled: [2, bool], authRevision: [3, int] });
/** The responses to UserList, RoleList and UserGet. */
export const NamesResponse = message({ header, names: [2, repeated(bytes)] });
export const RoleResponse = message({ header, permissions: [2, repeated(permission)] });
