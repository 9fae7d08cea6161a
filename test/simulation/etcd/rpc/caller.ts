import { Access, ANONYMOUS, type Caller } from '../auth/access.ts';
import { etcdError } from '../errors.ts';
import type { ModelMember } from '../member.ts';
import type { ServerCall } from './call.ts';

/** EtcdServer.AuthInfoFromCtx. While auth is disabled, every caller is anonymous. */
export function callerOf({ state, tokens }: ModelMember, call: ServerCall): Caller {
  const { token, commonName } = call;
  if (!state.auth.isEnabled || (token ?? commonName) === undefined) return ANONYMOUS;
  const user = token === undefined ? commonName : tokens.userOf(token);
  if (user === undefined) throw etcdError('invalidToken');
  return { user, authRevision: state.auth.revision };
}

export function accessOf(member: ModelMember, call: ServerCall): Access {
  return new Access(member.state, callerOf(member, call));
}
