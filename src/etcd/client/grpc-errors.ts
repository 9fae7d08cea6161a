import { type ServiceError, status } from '@grpc/grpc-js';
import type { ErrorCode } from '../../base/errors/error-codes.ts';
import { SyncerError } from '../../base/errors/errors.ts';

const BY_STATUS: ReadonlyMap<number, ErrorCode> = new Map([
  [status.UNAVAILABLE, 'DEST_UNREACHABLE'],
  [status.DEADLINE_EXCEEDED, 'DEST_UNREACHABLE'],
  [status.CANCELLED, 'DEST_UNREACHABLE'],
  // A stream that was reset half way, by a server that goes down or by a proxy.
  [status.INTERNAL, 'DEST_UNREACHABLE'],
  [status.ABORTED, 'DEST_UNREACHABLE'],
  // An answer over our own limit, of which less is asked for the next time; a stream that a proxy slows down.
  [status.RESOURCE_EXHAUSTED, 'DEST_UNREACHABLE'],
  [status.UNAUTHENTICATED, 'DEST_UNAUTHORISED'],
  [status.PERMISSION_DENIED, 'DEST_PERMISSION'],
]);

/** The codes that a client of the source reports in place of the destination's. */
const AT_SOURCE: Readonly<Partial<Record<ErrorCode, ErrorCode>>> = {
  DEST_UNREACHABLE: 'SOURCE_UNREACHABLE',
  DEST_UNAUTHORISED: 'SOURCE_UNAUTHORISED',
  DEST_PERMISSION: 'SOURCE_PERMISSION',
  DEST_NOSPACE: 'SOURCE_REFUSED',
  DEST_CORRUPT: 'SOURCE_REFUSED',
  DEST_LIMITS: 'SOURCE_REFUSED',
  DEST_REFUSED: 'SOURCE_REFUSED',
};

/** Which cluster a client talks to: the codes of its errors follow from it. */
export type ClientSide = 'source' | 'destination';

/** Converts a gRPC failure to a SyncerError. `etcd` in the details holds the server's own text. */
export function fromGrpcError(
  error: ServiceError,
  method: string,
  endpoint: string,
  side: ClientSide = 'destination',
): SyncerError {
  const text = error.details || error.message;
  const known = KNOWN_TEXTS.find(([part]) => text.includes(part));
  const code = known?.[1] ?? BY_STATUS.get(error.code) ?? 'DEST_REFUSED';
  const details = { etcd: text, status: error.code, method, endpoint };
  const hint = LIMIT_HINTS.find(([part]) => text.includes(part))?.[1];
  const message = `${endpoint} ${method}: ${withoutFrame(text)}${hint === undefined ? '' : `; ${hint}`}`;
  return new SyncerError(sideCode(code, side), message, details, { cause: error });
}

/** Strips the text that grpc-js puts around the reason for a failed connection: it says nothing to a reader. */
function withoutFrame(text: string): string {
  const framed =
    /^No connection established\. Last error: (?:Error: )?(.+?)\. Resolution note: (.*)$/s;
  const [, reason = text, note = ''] = framed.exec(text) ?? [];
  return note === '' ? reason : `${reason} (${note})`;
}

/** The code for this side. */
export function sideCode(code: ErrorCode, side: ClientSide): ErrorCode {
  return side === 'source' ? (AT_SOURCE[code] ?? code) : code;
}

/** Returns true when another endpoint may do better: this one did not answer, or not in time, or is a learner. */
export function isConnectionTrouble(error: ServiceError): boolean {
  return (
    error.code === status.UNAVAILABLE ||
    error.code === status.DEADLINE_EXCEEDED ||
    error.code === status.INTERNAL ||
    error.details.includes(LEARNER)
  );
}

/** Returns true when a refusal carries this text of etcd's. */
export function isEtcdError(error: unknown, text: string): boolean {
  return error instanceof SyncerError && String(error.details.etcd ?? '').includes(text);
}

/** Returns true when the answer did not come in time. */
export function isLate(error: unknown): boolean {
  return error instanceof SyncerError && error.details.status === status.DEADLINE_EXCEEDED;
}

/** Returns true when a response was refused for exceeding our own size limit. */
export function isResponseTooLarge(error: unknown): boolean {
  return isEtcdError(error, 'Received message larger than max');
}

/** A learner's refusal. From 3.6 on it comes with the status of a request that can't be repeated. */
const LEARNER = 'rpc not supported for learner';
/**
 * A server's text for a request over its limit. For an answer over ours grpc-js says "Received message larger than
 * max".
 */
const REQUEST_TOO_LARGE = 'grpc: received message larger than max';
/** `etcd grpc-proxy` can't pass a request on: its own limit is lower than that of the members. */
const PROXY_SENDS_LESS = 'trying to send message larger than max';
/** The text of grpc-js for an answer that did not come from a gRPC server. */
const HTTP_STATUS = 'Received HTTP status code';
const TOO_LARGE_FOR_HTTP = `${HTTP_STATUS} 413`;

/**
 * Error texts of servers, each with our code. The status beside a text can't be relied on: `etcd grpc-proxy` passes on
 * the texts of api/v3rpc/rpctypes/error.go with the status UNKNOWN. Texts that are missing here are refusals for good,
 * DEST_REFUSED.
 *
 * Whatever the code is, a write that failed may have been done: its sender looks before it repeats one.
 */
const KNOWN_TEXTS: readonly (readonly [text: string, code: ErrorCode])[] = [
  ['database space exceeded', 'DEST_NOSPACE'],
  ['corrupt cluster', 'DEST_CORRUPT'],
  ['request is too large', 'DEST_LIMITS'],
  ['too many operations in txn request', 'DEST_LIMITS'],
  [REQUEST_TOO_LARGE, 'DEST_LIMITS'],
  [PROXY_SENDS_LESS, 'DEST_LIMITS'],
  [TOO_LARGE_FOR_HTTP, 'DEST_LIMITS'],
  ['too many requests', 'DEST_UNREACHABLE'],
  ['authentication failed', 'DEST_UNAUTHORISED'],
  ['user name is empty', 'DEST_UNAUTHORISED'],
  ['permission denied', 'DEST_PERMISSION'],
  ['too many learner members', 'SEAT_SLOT_TAKEN'],
  // The token is of an older auth revision; a new one mends it.
  ['invalid auth token', 'DEST_UNREACHABLE'],
  ['revision of auth store is old', 'DEST_UNREACHABLE'],
  ['revision in header is old', 'DEST_UNREACHABLE'],
  // No quorum, an election, a member that hands over its leadership, that goes down, that has just come up.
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
  [LEARNER, 'DEST_UNREACHABLE'],
  // Go's own words, and those of the client inside a proxy, that some lines pass on with the status UNKNOWN.
  ['context deadline exceeded', 'DEST_UNREACHABLE'],
  ['context canceled', 'DEST_UNREACHABLE'],
  ['the client connection is closing', 'DEST_UNREACHABLE'],
  ['no available endpoints', 'DEST_UNREACHABLE'],
  // A balancer whose servers are away, or that gave up waiting.
  [`${HTTP_STATUS} 5`, 'DEST_UNREACHABLE'],
  [`${HTTP_STATUS} 408`, 'DEST_UNREACHABLE'],
];

const LOWER_BYTES =
  "lower --max-request-bytes to the destination's --max-request-bytes, or raise it there";

/** Advice for the operator when a limit on the way is lower than ours. */
const LIMIT_HINTS: readonly (readonly [text: string, hint: string])[] = [
  [
    'too many operations in txn request',
    "lower --max-txn-ops to the destination's --max-txn-ops, or raise it there",
  ],
  ['request is too large', LOWER_BYTES],
  [REQUEST_TOO_LARGE, LOWER_BYTES],
  [
    PROXY_SENDS_LESS,
    "raise --max-send-bytes of `etcd grpc-proxy` to the members' --max-request-bytes, or lower ours",
  ],
  [
    TOO_LARGE_FOR_HTTP,
    'a balancer takes less: with nginx, set client_max_body_size to 0, or lower --max-request-bytes',
  ],
];
