import { isAccessDenied } from '../../base/errors/error-codes.ts';
import type { SyncerError } from '../../base/errors/errors.ts';
import { isDeadlineExceeded } from '../../etcd/client/grpc-errors.ts';
import { isLeaderless, isTlsFailure } from './member-api.ts';

/* What the gateway knows of the server at one address, and what that means for clients. Pure. */

export type MemberState =
  /** Nothing has been tried yet, or the first attempt is in progress. */
  | { readonly name: 'untried'; readonly error?: undefined }
  /** It has told its cluster ID, but that is not known to be the cluster of its list. */
  | { readonly name: 'foreign'; readonly error?: undefined }
  /** Its last linearizable read succeeded. Only this state has a current reading. */
  | { readonly name: 'readable'; readonly error?: undefined }
  /** It has told its cluster ID and has a leader, but refuses the gateway's login. */
  | { readonly name: 'login rejected'; readonly error: SyncerError }
  /** It takes part in a TLS handshake, which fails. Its identity is the last one that it told. */
  | { readonly name: 'handshake rejected'; readonly error: SyncerError }
  /** It has told its cluster ID, but the login or a read has timed out since. */
  | { readonly name: 'slow'; readonly error: SyncerError }
  | { readonly name: 'leaderless'; readonly error: SyncerError }
  /** It does not respond, or must not be used, like a proxy. */
  | { readonly name: 'unavailable'; readonly error: SyncerError };

/** @param step how far the attempt had got */
export function stateAfter(error: SyncerError, step: 'identifying' | 'reading'): MemberState {
  if (isLeaderless(error)) return { name: 'leaderless', error };
  if (isTlsFailure(error)) return { name: 'handshake rejected', error };
  if (step === 'identifying') return { name: 'unavailable', error };
  if (isAccessDenied(error.code) || error.code === 'CONFIG_FILE')
    return { name: 'login rejected', error };
  return { name: isDeadlineExceeded(error) ? 'slow' : 'unavailable', error };
}

/** True if the member is known to serve clients. The gateway's own login has no bearing on that. */
export function isHealthy({ name }: MemberState): boolean {
  return name === 'readable' || name === 'login rejected';
}

/** True if it may serve them. Such a member is better than none. */
export function mayBeHealthy({ name }: MemberState): boolean {
  return name === 'slow' || name === 'handshake rejected';
}

export function rejectsGateway({ name }: MemberState): boolean {
  return name === 'login rejected' || name === 'handshake rejected';
}
