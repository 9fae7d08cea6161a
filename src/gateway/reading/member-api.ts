import { status } from '@grpc/grpc-js';
import { ERROR_CODES } from '../../base/errors/error-codes.ts';
import { toSyncerError } from '../../base/errors/errors.ts';
import { askEndpoint } from '../../clusters/ask-endpoint.ts';
import { connectToMember } from '../../clusters/member-client.ts';
import { ANONYMOUS, type TokenOptions } from '../../etcd/client/auth-token.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { isDeadlineExceeded, isEtcdError } from '../../etcd/client/grpc-errors.ts';
import { JsonClient, type JsonClientOptions } from '../../etcd/client/json-client.ts';
import type { Protocol } from '../forwarding/protocol.ts';

/* How the gateway calls a member: over gRPC or, at a port that serves only JSON, over that API. */

const DEADLINE_MS = 3_000;
/** A busy member is slow to hash a password, and a second attempt would only add to its load. */
const LOGIN_MS = 20_000;

/** One address of an endpoint. The URL's host is what its certificate must name. */
export type MemberAccess = Pick<JsonClientOptions, 'url' | 'address' | 'side' | 'tls'>;

export interface Identity {
  readonly clusterId: bigint;
  readonly memberId: bigint;
  readonly protocol: Protocol;
}

export type MemberClient = Pick<EtcdClient, 'range' | 'memberList' | 'status'> & Disposable;

/** Asks on a new connection, and without a login, which member is at this address. */
export async function identifyMember(
  { url, ...access }: MemberAccess,
  search: { readonly requiresLeader: boolean; readonly signal: AbortSignal },
): Promise<Identity> {
  const overGrpc = askEndpoint(url, { ...access, ...search });
  const [answer] = await Promise.allSettled([overGrpc]);
  const mayServeJson =
    answer.status === 'fulfilled' ? answer.value.clusterId === 0n : isUnexplained(answer.reason);
  if (mayServeJson) {
    using json = new JsonClient({ url, ...access, ...ANONYMOUS, deadlineMs: DEADLINE_MS });
    try {
      return { ...(await json.identify(search)), protocol: 'json' };
    } catch (error) {
      // Unless the JSON API has refused in its own words, the gRPC error says as much.
      const isRefusal = toSyncerError(error).details.status === status.UNKNOWN;
      if (isLeaderless(error) || (isRefusal && answer.status === 'rejected')) throw error;
    }
  }
  const { clusterId, memberId } = await overGrpc;
  return { clusterId, memberId, protocol: 'grpc' };
}

export async function logIn(
  { url, address, side, tls }: MemberAccess,
  protocol: Protocol,
  login: TokenOptions,
): Promise<MemberClient> {
  if (protocol === 'json')
    return new JsonClient({ url, address, side, tls, ...login, deadlineMs: DEADLINE_MS });
  const calls = { side, address, usesHttp2: true, waitsForLeader: true, deadlineMs: LOGIN_MS };
  using client = connectToMember(url, tls, { ...login, ...calls });
  await client.isAuthEnabled();
  return client.onNewConnection(url, { deadlineMs: DEADLINE_MS });
}

export function isLeaderless(error: unknown): boolean {
  return ['no leader', 'leader changed'].some(text => isEtcdError(error, text));
}

/** True if a server has answered, but the TLS settings of one side do not suit the other. */
export function isTlsFailure(error: unknown): boolean {
  const { code } = toSyncerError(error);
  return ERROR_CODES[code].about === 'connection' && code !== 'DNS_FAILED';
}

function isUnexplained(error: unknown): boolean {
  return !(isDeadlineExceeded(error) || isLeaderless(error) || isTlsFailure(error));
}
