import { type Agent, type IncomingMessage, request as plainRequest } from 'node:http';
import { request as secureRequest } from 'node:https';
import { isErrorCode } from '../errors/error-codes.ts';
import { errorText, SyncerError } from '../errors/errors.ts';
import { lookup } from '../net/lookup.ts';
import type { TlsSource } from '../tls/tls.ts';
import { clientOptions } from '../tls/tls-context.ts';
import { readUnlessLonger } from '../util/read-at-most.ts';
import { presentCode, presentStatus } from './previous-release.ts';

const TIMEOUT_MS = 5_000;
const MAX_RESPONSE_BYTES = 16 * 1024 * 1024;

/** Unlike a `Timeout`, it does not count as an abort, so a stalled TLS handshake is diagnosed. */
class NoResponse extends Error {}

export interface CallOptions {
  readonly method?: 'GET' | 'POST';
  readonly path: string;
  /** Sent as JSON. */
  readonly body?: unknown;
  /** The bearer token for admin requests. */
  readonly token?: string | undefined;
  /**
   * The trusted CA and the client certificate. If undefined, the system's CAs are used, without a
   * client certificate.
   */
  readonly tls?: TlsSource | undefined;
  /** Connects to this Unix socket. The URL then only names the server in errors. */
  readonly socketPath?: string;
  /** Timeout for connecting, for the response headers, and between two chunks of the body. Defaults to 5 s. */
  readonly timeoutMs?: number;
  /** Reuses connections. By default each request has its own. */
  readonly agent?: Agent;
  readonly signal?: AbortSignal;
}

/**
 * Sends a request to the etcd-syncer at `url` (http(s)://host:port) and returns the parsed JSON
 * response. Throws STATUS_UNREACHABLE, a TLS_* error, or the error that the server returned.
 */
export async function call(url: string, options: CallOptions): Promise<unknown> {
  const response = await openStream(url, options);
  try {
    const body: unknown = JSON.parse(await readText(response));
    return options.path.startsWith('/status') ? presentStatus(body) : body;
  } catch (error) {
    options.signal?.throwIfAborted();
    throw unreachable(url, options.path, error);
  }
}

/**
 * Like `call`, but returns the response unread, for bodies that stream until the server ends them.
 */
export async function openStream(url: string, options: CallOptions): Promise<IncomingMessage> {
  let response: IncomingMessage;
  try {
    response = await send(url, options);
  } catch (error) {
    options.signal?.throwIfAborted();
    throw (await options.tls?.explain(url, error)) ?? unreachable(url, options.path, error);
  }
  if (response.statusCode !== undefined && response.statusCode < 300) return response;
  throw await readError(url, options, response);
}

/** True if the server may only be busy. An instance that forwards a request passes this on. */
export function hasTimedOut(error: unknown): boolean {
  return error instanceof SyncerError && error.details.timed_out === true;
}

function send(url: string, options: CallOptions): Promise<IncomingMessage> {
  const { method = 'GET', path, token, tls, socketPath, timeoutMs = TIMEOUT_MS, signal } = options;
  const body = options.body === undefined ? undefined : JSON.stringify(options.body);
  const target = new URL(path, socketPath === undefined ? url : 'http://localhost');
  const headers = {
    Accept: 'application/json',
    ...(token === undefined ? {} : { Authorization: `Bearer ${token}` }),
    ...(body === undefined
      ? {}
      : { 'Content-Type': 'application/json', 'Content-Length': Buffer.byteLength(body) }),
  };
  const { agent = false } = options;
  // `setTimeout` alone would begin only once the connection is open.
  const common = { method, headers, agent, lookup, timeout: timeoutMs, ...(signal && { signal }) };
  return new Promise((resolve, reject) => {
    const request =
      target.protocol === 'https:'
        ? secureRequest(target, { ...common, ...clientOptions(tls?.material) })
        : plainRequest(target, { ...common, socketPath });
    request.setTimeout(timeoutMs, () =>
      request.destroy(new NoResponse(`no response within ${timeoutMs / 1_000} s`)),
    );
    request.on('response', resolve);
    request.on('error', reject);
    request.end(body);
  });
}

async function readError(
  url: string,
  { path, socketPath }: CallOptions,
  response: IncomingMessage,
): Promise<SyncerError> {
  const status = `${response.statusCode} ${response.statusMessage}`;
  try {
    const body = JSON.parse(await readText(response)) as Record<string, unknown>;
    const { message, timed_out } = body;
    const code = presentCode(body.code);
    // The local service's error is the command's own, so it needs no address.
    const origin = socketPath === undefined ? `${url}${path}: ` : '';
    if (isErrorCode(code))
      return new SyncerError(code, `${origin}${String(message)}`, detailsOf(timed_out === true));
  } catch {
    // The body is not an etcd-syncer error, so report the HTTP status.
  }
  return new SyncerError('HTTP_REQUEST', `${url}${path}: ${status}`, {
    status: response.statusCode,
  });
}

async function readText(response: IncomingMessage): Promise<string> {
  const body = await readUnlessLonger(response, MAX_RESPONSE_BYTES);
  if (body !== undefined) return body.toString('utf8');
  throw new Error(`the response is larger than ${MAX_RESPONSE_BYTES} bytes`);
}

function unreachable(url: string, path: string, error: unknown): SyncerError {
  const text = error instanceof AggregateError ? errorText(error.errors[0]) : errorText(error);
  const details = detailsOf(error instanceof NoResponse);
  return new SyncerError('STATUS_UNREACHABLE', `${url}${path}: ${text}`, details, { cause: error });
}

function detailsOf(isTimeout: boolean): SyncerError['details'] {
  return isTimeout ? { timed_out: true } : {};
}
