import { status } from '@grpc/grpc-js';
import { ROOT } from './auth/store.ts';
import { etcdError, type GrpcError } from './errors.ts';
import { ClientCall, COMMON_NAME } from './rpc/call.ts';
import {
  MemberAddRequest,
  MemberAddResponse,
  MemberListResponse,
  MemberRemoveRequest,
} from './wire/admin.ts';
import {
  ChangePasswordRequest,
  GrantPermissionRequest,
  Named,
  RevokePermissionRequest,
  UserAddRequest,
  UserAndRole,
} from './wire/auth.ts';
import type { Codec, Decoded, Input } from './wire/codec.ts';
import {
  CompactionRequest,
  DeleteRangeRequest,
  DeleteRangeResponse,
  Empty,
  HeaderOnly,
  PutRequest,
  PutResponse,
  RangeRequest,
  RangeResponse,
  TxnRequest,
  TxnResponse,
} from './wire/kv.ts';
import { LeaseGrantRequest, LeaseId, LeaseTtlResponse } from './wire/lease.ts';

const TIMEOUT_MS = 5_000;
/** A member sends these before it has proposed anything. */
const EARLY_REFUSALS = [etcdError('noLeader').details, etcdError('unhealthy').details];

const AUTH_CHANGES = {
  AuthEnable: Empty,
  AuthDisable: Empty,
  UserAdd: UserAddRequest,
  UserDelete: Named,
  UserChangePassword: ChangePasswordRequest,
  UserGrantRole: UserAndRole,
  UserRevokeRole: UserAndRole,
  RoleAdd: Named,
  RoleDelete: Named,
  RoleGrantPermission: GrantPermissionRequest,
  RoleRevokePermission: RevokePermissionRequest,
};
type AuthMethod = keyof typeof AUTH_CHANGES;
export type AuthChange = {
  [Method in AuthMethod]: [method: Method, request: Input<(typeof AUTH_CHANGES)[Method]>];
}[AuthMethod];

/** A refused request has had no effect. An unknown one may have had it, or may still have it. */
export type Result<Response> =
  | { readonly outcome: 'acknowledged'; readonly response: Response }
  | { readonly outcome: 'refused' | 'unknown'; readonly error: GrpcError };

type Reply<C> = Promise<Result<Decoded<C>>>;

/**
 * An application's client of one member. It calls from the current host, and never retries. Its certificate
 * names its user, so it needs no token.
 */
export class ModelClient {
  readonly #url: string;
  readonly #timeoutMs: number;
  readonly #user: string;

  constructor(url: string, timeoutMs = TIMEOUT_MS, user: string = ROOT) {
    this.#url = url;
    this.#timeoutMs = timeoutMs;
    this.#user = user;
  }

  as(user: string): ModelClient {
    return new ModelClient(this.#url, this.#timeoutMs, user);
  }

  range(request: Input<typeof RangeRequest>): Reply<typeof RangeResponse> {
    return this.#call('KV/Range', RangeRequest.encode(request), RangeResponse);
  }

  put(request: Input<typeof PutRequest>): Reply<typeof PutResponse> {
    return this.#call('KV/Put', PutRequest.encode(request), PutResponse);
  }

  delete(request: Input<typeof DeleteRangeRequest>): Reply<typeof DeleteRangeResponse> {
    return this.#call('KV/DeleteRange', DeleteRangeRequest.encode(request), DeleteRangeResponse);
  }

  txn(request: Input<typeof TxnRequest>): Reply<typeof TxnResponse> {
    return this.#call('KV/Txn', TxnRequest.encode(request), TxnResponse);
  }

  compact(revision: number): Reply<typeof HeaderOnly> {
    return this.#call('KV/Compact', CompactionRequest.encode({ revision }), HeaderOnly);
  }

  /** @param ttl in seconds */
  grant(ttl: number, id = 0n): Reply<typeof LeaseTtlResponse> {
    return this.#call('Lease/LeaseGrant', LeaseGrantRequest.encode({ ttl, id }), LeaseTtlResponse);
  }

  /** The response has a TTL of 0 if the lease does not exist. */
  keepAlive(id: bigint): Reply<typeof LeaseTtlResponse> {
    return this.#call('Lease/LeaseKeepAlive', LeaseId.encode({ id }), LeaseTtlResponse);
  }

  revoke(id: bigint): Reply<typeof HeaderOnly> {
    return this.#call('Lease/LeaseRevoke', LeaseId.encode({ id }), HeaderOnly);
  }

  addMember(peerUrl: string, isLearner = false): Reply<typeof MemberAddResponse> {
    const request = MemberAddRequest.encode({ peerUrls: [peerUrl], isLearner });
    return this.#call('Cluster/MemberAdd', request, MemberAddResponse);
  }

  removeMember(id: bigint): Reply<typeof MemberListResponse> {
    const request = MemberRemoveRequest.encode({ id });
    return this.#call('Cluster/MemberRemove', request, MemberListResponse);
  }

  changeAuth(...[method, request]: AuthChange): Reply<typeof HeaderOnly> {
    return this.#call(`Auth/${method}`, AUTH_CHANGES[method].encode(request), HeaderOnly);
  }

  /** Resolves with the first response, so that it also serves for a stream. */
  #call<Response>(
    method: string,
    request: Uint8Array,
    codec: Pick<Codec<Response>, 'decode'>,
  ): Promise<Result<Response>> {
    return new Promise(resolve => {
      const onMessage = (message: Buffer): void => {
        resolve({ outcome: 'acknowledged', response: codec.decode(message) });
        call.cancel(status.CANCELLED, 'the response has arrived');
      };
      const onEnd = (error: GrpcError | null): void => {
        if (error !== null) resolve({ outcome: isRefusal(error) ? 'refused' : 'unknown', error });
      };
      const url = `${this.#url}/etcdserverpb.${method}`;
      const headers = { hasleader: 'true', [COMMON_NAME]: this.#user };
      const call = new ClientCall(url, headers, { onMessage, onEnd });
      call.send(request, this.#timeoutMs);
    });
  }
}

function isRefusal({ code, details }: GrpcError): boolean {
  if (code !== status.UNAVAILABLE) return code !== status.DEADLINE_EXCEEDED;
  return EARLY_REFUSALS.includes(details) || details.startsWith('ECONNREFUSED');
}
