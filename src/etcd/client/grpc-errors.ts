import { type ServiceError, status } from '@grpc/grpc-js';
import { ERROR_CODES, type ErrorCode, isUnreachable } from '../../base/errors/error-codes.ts';
import { SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import type { Side } from '../../base/model/side.ts';

/*
 * Maps gRPC failures to etcd-syncer's error codes, which determine whether callers retry. The
 * tables use the destination's codes (DEST_*), and `sideCode` translates them for a client of the
 * source. DEST_UNREACHABLE stands for any transient failure, even if the server did respond.
 * SEAT_SLOT_TAKEN means that the source has no room for another learner.
 */

const BY_STATUS: ReadonlyMap<number, ErrorCode> = new Map([
  [status.UNAVAILABLE, 'DEST_UNREACHABLE'],
  [status.DEADLINE_EXCEEDED, 'DEST_UNREACHABLE'],
  [status.CANCELLED, 'DEST_UNREACHABLE'],
  // A stream was reset midway, by a proxy or by a server that is shutting down.
  [status.INTERNAL, 'DEST_UNREACHABLE'],
  [status.ABORTED, 'DEST_UNREACHABLE'],
  // A response exceeded this client's limit (the caller then requests less), or a proxy is
  // throttling the stream.
  [status.RESOURCE_EXHAUSTED, 'DEST_UNREACHABLE'],
  [status.UNAUTHENTICATED, 'DEST_UNAUTHORISED'],
  [status.PERMISSION_DENIED, 'DEST_PERMISSION'],
]);

/** The codes that a source client reports instead of the destination's. */
const SOURCE_CODES: Readonly<Partial<Record<ErrorCode, ErrorCode>>> = {
  DEST_UNREACHABLE: 'SOURCE_UNREACHABLE',
  DEST_UNAUTHORISED: 'SOURCE_UNAUTHORISED',
  DEST_PERMISSION: 'SOURCE_PERMISSION',
  DEST_NOSPACE: 'SOURCE_REFUSED',
  DEST_CORRUPT: 'SOURCE_REFUSED',
  DEST_LIMITS: 'SOURCE_REFUSED',
  DEST_REFUSED: 'SOURCE_REFUSED',
};

/** Converts a gRPC failure to a SyncerError. `details.etcd` holds the server's own text. */
export function fromGrpcError(
  error: ServiceError,
  method: string,
  endpoint: string,
  side: Side = 'destination',
): SyncerError {
  const text = error.details || error.message;
  const known = KNOWN_TEXTS.find(([part]) => text.includes(part));
  const code = known?.[1] ?? BY_STATUS.get(error.code) ?? 'DEST_REFUSED';
  const details = { etcd: text, status: error.code, method, endpoint };
  const hint = HINTS.find(([part]) => text.includes(part))?.[1];
  const message = `${endpoint} ${method}: ${stripBoilerplate(text)}${hint === undefined ? '' : `; ${hint}`}`;
  return new SyncerError(sideCode(code, side), message, details, { cause: error });
}

/** Strips the boilerplate that grpc-js or Node.js wraps around the reason for a failed connection. */
function stripBoilerplate(text: string): string {
  const [, cause] = /^The pending stream has been canceled \(caused by: (.+)\)$/s.exec(text) ?? [];
  if (cause !== undefined) return cause;
  const wrapper =
    /^No connection established\. Last error: (?:Error: )?(.+?)\. Resolution note: (.*)$/s;
  const [, reason = text, note = ''] = wrapper.exec(text) ?? [];
  return note === '' ? reason : `${reason} (${note})`;
}

/** Translates a DEST_* code to its SOURCE_* counterpart for a source client. */
export function sideCode(code: ErrorCode, side: Side): ErrorCode {
  return side === 'source' ? (SOURCE_CODES[code] ?? code) : code;
}

/**
 * Returns true if another endpoint may succeed: this one is unavailable, timed out or is a learner.
 */
export function isEndpointFailure(error: ServiceError): boolean {
  return (
    error.code === status.UNAVAILABLE ||
    error.code === status.DEADLINE_EXCEEDED ||
    error.code === status.INTERNAL ||
    error.details.includes(LEARNER_UNSUPPORTED)
  );
}

/** An endpoint that is down, or has an expired certificate, says nothing about the others. */
export function mayWorkElsewhere(error: unknown): boolean {
  if (!(error instanceof SyncerError)) return false;
  return isUnreachable(error.code) || ERROR_CODES[error.code].about === 'connection';
}

/** Returns true if the server's error contains this text. */
export function isEtcdError(error: unknown, text: string): boolean {
  return error instanceof SyncerError && String(error.details.etcd ?? '').includes(text);
}

/** Returns undefined if the call fails with this etcd error text. */
export async function unlessEtcdError<T>(text: string, call: Promise<T>): Promise<T | undefined> {
  try {
    return await call;
  } catch (error) {
    if (isEtcdError(error, text)) return undefined;
    throw error;
  }
}

/** Returns true if the call fails with this etcd error text, and false if it succeeds. */
export async function failsWith(text: string, call: Promise<unknown>): Promise<boolean> {
  const succeeded = call.then(() => true);
  return (await unlessEtcdError(text, succeeded)) === undefined;
}

export function isDeadlineExceeded(error: unknown): boolean {
  return error instanceof SyncerError && error.details.status === status.DEADLINE_EXCEEDED;
}

/** Returns true if a response was rejected for exceeding this client's size limit. */
export function isResponseTooLarge(error: unknown): boolean {
  return isEtcdError(error, 'Received message larger than max');
}

/** Returns true if a request has more bytes or operations than the server or a proxy accepts. */
export function isRequestTooLarge(error: unknown): boolean {
  return KNOWN_TEXTS.some(([text, code]) => code === 'DEST_LIMITS' && isEtcdError(error, text));
}

/** A learner's error text. From 3.6 on it comes with a non-retryable status. */
const LEARNER_UNSUPPORTED = 'rpc not supported for learner';
/**
 * The server's text for a request over its limit. For a response over the client's limit, grpc-js
 * says "Received message larger than max".
 */
const REQUEST_TOO_LARGE = 'grpc: received message larger than max';
/** `etcd grpc-proxy` cannot forward a request because its own limit is lower than the members'. */
const PROXY_SEND_LIMIT = 'trying to send message larger than max';
/** grpc-js's text for a response that did not come from a gRPC server. */
const HTTP_STATUS = 'Received HTTP status code';
const TOO_LARGE_FOR_HTTP = `${HTTP_STATUS} 413`;

/**
 * Maps server error texts to error codes. The gRPC status is unreliable, because `etcd grpc-proxy`
 * forwards the texts of api/v3rpc/rpctypes/error.go with status UNKNOWN. An unlisted text falls
 * back to BY_STATUS, and then to DEST_REFUSED, which is permanent.
 *
 * Whatever the code, a failed write may still have been applied. The sender must check before
 * retrying.
 */
const KNOWN_TEXTS: readonly (readonly [text: string, code: ErrorCode])[] = [
  ['database space exceeded', 'DEST_NOSPACE'],
  ['corrupt cluster', 'DEST_CORRUPT'],
  ['request is too large', 'DEST_LIMITS'],
  ['too many operations in txn request', 'DEST_LIMITS'],
  [REQUEST_TOO_LARGE, 'DEST_LIMITS'],
  [PROXY_SEND_LIMIT, 'DEST_LIMITS'],
  [TOO_LARGE_FOR_HTTP, 'DEST_LIMITS'],
  ['too many requests', 'DEST_UNREACHABLE'],
  ['authentication failed', 'DEST_UNAUTHORISED'],
  ['user name is empty', 'DEST_UNAUTHORISED'],
  ['permission denied', 'DEST_PERMISSION'],
  ['too many learner members', 'SEAT_SLOT_TAKEN'],
  // The token is invalid or predates the current auth revision. A new token fixes that.
  ['invalid auth token', 'DEST_UNREACHABLE'],
  ['revision of auth store is old', 'DEST_UNREACHABLE'],
  ['revision in header is old', 'DEST_UNREACHABLE'],
  // Transient: no quorum, an election, a leadership transfer, or a member that is stopping or
  // starting.
  ['no leader', 'DEST_UNREACHABLE'],
  ['not leader', 'DEST_UNREACHABLE'],
  ['leader changed', 'DEST_UNREACHABLE'],
  ['not a primary lessor', 'DEST_UNREACHABLE'],
  ['unhealthy cluster', 'DEST_UNREACHABLE'],
  ['raft proposal dropped', 'DEST_UNREACHABLE'],
  ['raft: stopped', 'DEST_UNREACHABLE'],
  ['server stopped', 'DEST_UNREACHABLE'],
  ['request timed out', 'DEST_UNREACHABLE'],
  ['request canceled', 'DEST_UNREACHABLE'],
  ['request cancelled', 'DEST_UNREACHABLE'],
  ['watch canceled', 'DEST_UNREACHABLE'],
  ['not capable', 'DEST_UNREACHABLE'],
  ['cluster version not found', 'DEST_UNREACHABLE'],
  [LEARNER_UNSUPPORTED, 'DEST_UNREACHABLE'],
  // Errors from Go itself and from a proxy's internal client, which some etcd versions forward with
  // status UNKNOWN.
  ['context deadline exceeded', 'DEST_UNREACHABLE'],
  ['context canceled', 'DEST_UNREACHABLE'],
  ['the client connection is closing', 'DEST_UNREACHABLE'],
  ['no available endpoints', 'DEST_UNREACHABLE'],
  // A load balancer whose backends are down, or that timed out.
  [`${HTTP_STATUS} 5`, 'DEST_UNREACHABLE'],
  [`${HTTP_STATUS} 408`, 'DEST_UNREACHABLE'],
];

const REQUEST_BYTES_HINT =
  "lower --max-request-bytes to match that cluster's --max-request-bytes, or raise its limit";

/** Advice for the operator, mostly when a server or proxy has a lower limit than etcd-syncer. */
const HINTS: readonly (readonly [text: string, hint: string])[] = [
  // Node.js's text for a response that is not HTTP/2.
  ['Protocol error', "check that this is etcd's client port (usually 2379), not its peer port"],
  [
    'too many operations in txn request',
    "lower --max-txn-ops to match that cluster's --max-txn-ops, or raise its limit",
  ],
  ['request is too large', REQUEST_BYTES_HINT],
  [REQUEST_TOO_LARGE, REQUEST_BYTES_HINT],
  [
    PROXY_SEND_LIMIT,
    "raise --max-send-bytes of `etcd grpc-proxy` to the members' --max-request-bytes, or lower that flag on etcd-syncer",
  ],
  [
    TOO_LARGE_FOR_HTTP,
    'the request exceeds the limit of a load balancer: with nginx, set client_max_body_size to 0, or lower --max-request-bytes',
  ],
];

/** Returns undefined if the user lacks the permission. */
export async function unlessDenied<T>(call: Promise<T>): Promise<T | undefined> {
  try {
    return await call;
  } catch (error) {
    const { code } = toSyncerError(error);
    if (code === 'SOURCE_PERMISSION' || code === 'DEST_PERMISSION') return undefined;
    throw error;
  }
}
