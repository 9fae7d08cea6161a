import { createHash, timingSafeEqual } from 'node:crypto';
import type { IncomingMessage } from 'node:http';
import { TLSSocket } from 'node:tls';
import { SyncerError } from '../../base/errors/errors.ts';
import { readSecretFile } from '../../base/secret-file.ts';

const MIN_TOKEN_BYTES = 16;
const MAX_TOKEN_BYTES = 4_096;
const USE_SOCKET =
  'run the command on the same host as this etcd-syncer, as root or its service user, with its --data-dir and without --http-url';

/**
 * How admin requests are authenticated. With neither a token nor a client CA, the HTTP port rejects
 * all of them.
 */
export interface AdminCredentials {
  readonly tokenFile: string | undefined;
  /** True if --http-client-ca-file is set. */
  readonly hasClientCa: boolean;
}

/**
 * Reads and validates the token in a file, ignoring surrounding whitespace. Throws HTTP_TOKEN, and
 * never quotes the file's contents.
 */
export function readToken(path: string): string {
  const token = readSecretFile(path, 'HTTP_TOKEN').trim();
  const bytes = Buffer.byteLength(token);
  if (bytes < MIN_TOKEN_BYTES || bytes > MAX_TOKEN_BYTES) {
    const text = `${path} must contain a token of ${MIN_TOKEN_BYTES} to ${MAX_TOKEN_BYTES} bytes, but it has ${bytes}`;
    throw new SyncerError('HTTP_TOKEN', text);
  }
  if (!/^[\x21-\x7e]+$/.test(token)) {
    throw new SyncerError(
      'HTTP_TOKEN',
      `${path} must contain only printable ASCII, without spaces`,
    );
  }
  return token;
}

/**
 * Authenticates an admin request. The token file is read for every request that presents a token,
 * so a new token takes effect immediately, and deleting the file revokes it.
 *
 * Throws HTTP_FORBIDDEN if admin requests are disabled or the request is cross-origin,
 * HTTP_UNAUTHORISED if the credentials are missing or wrong, and HTTP_TOKEN if the token file is
 * unusable.
 */
export function authenticateAdmin(request: IncomingMessage, access: AdminCredentials): void {
  const { tokenFile, hasClientCa } = access;
  if (tokenFile === undefined && !hasClientCa) {
    const text = `admin requests are disabled on the HTTP port: ${USE_SOCKET}. For remote access, start it with --http-token-file or --http-client-ca-file`;
    throw new SyncerError('HTTP_FORBIDDEN', text);
  }
  const { origin, host, authorization } = request.headers;
  if (origin !== undefined && hostOf(origin) !== host) {
    throw new SyncerError('HTTP_FORBIDDEN', 'cross-origin admin requests are not allowed');
  }
  if (hasClientCa && hasTrustedCertificate(request)) return;
  if (tokenFile !== undefined && authorization !== undefined) {
    const token = readToken(tokenFile);
    if (constantTimeEqual(authorization, `Bearer ${token}`)) return;
    throw new SyncerError(
      'HTTP_UNAUTHORISED',
      `the token does not match --http-token-file; to do without a token, ${USE_SOCKET}`,
    );
  }
  const accepted = [
    ...(tokenFile === undefined
      ? []
      : ['the token in --http-token-file (`Authorization: Bearer <token>`)']),
    ...(hasClientCa ? ['a client certificate signed by --http-client-ca-file'] : []),
  ];
  throw new SyncerError(
    'HTTP_UNAUTHORISED',
    `this request needs ${accepted.join(' or ')}; alternatively, ${USE_SOCKET}`,
  );
}

/** True if the request offers a kind of credential that the port accepts, which may be wrong. */
export function offersCredentials(request: IncomingMessage, access: AdminCredentials): boolean {
  const hasToken = access.tokenFile !== undefined && request.headers.authorization !== undefined;
  return hasToken || (access.hasClientCa && hasTrustedCertificate(request));
}

/**
 * `authorized` alone is not enough: older releases of Node.js also set it for a resumed TLS 1.3
 * session that has no certificate.
 */
function hasTrustedCertificate({ socket }: IncomingMessage): boolean {
  return (
    socket instanceof TLSSocket &&
    socket.authorized &&
    socket.getPeerX509Certificate() !== undefined
  );
}

/**
 * Compares digests, so that the time taken reveals neither the length of the secret nor where the
 * strings differ.
 */
export function constantTimeEqual(given: string, expected: string): boolean {
  return timingSafeEqual(digest(given), digest(expected));
}

function digest(text: string): Buffer {
  return createHash('sha256').update(text).digest();
}

function hostOf(origin: string): string | undefined {
  return URL.canParse(origin) ? new URL(origin).host : undefined;
}
