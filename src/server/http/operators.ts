import { createHash, timingSafeEqual } from 'node:crypto';
import type { IncomingMessage } from 'node:http';
import { TLSSocket } from 'node:tls';
import { SyncerError } from '../../base/errors/errors.ts';
import { readSecretFile } from '../../base/secret-file.ts';

const MIN_TOKEN_BYTES = 16;
const MAX_TOKEN_BYTES = 4_096;
const USE_SOCKET =
  'run the command on the host of this etcd-syncer, as root or the user that runs it, with its --data-dir and without --http-url';

/** The ways in which operators authenticate; with neither, nobody is an operator. */
interface OperatorAccess {
  readonly tokenFile: string | undefined;
  /** The port asks for certificates of a CA for clients. */
  readonly hasClientCa: boolean;
}

/** Reads a token from its file. A token has no spaces, so any around it are dropped. Errors never quote the file's contents. */
export function readToken(path: string): string {
  const token = readSecretFile(path, 'HTTP_TOKEN').trim();
  const bytes = Buffer.byteLength(token);
  if (bytes < MIN_TOKEN_BYTES || bytes > MAX_TOKEN_BYTES) {
    const text = `${path} must hold ${MIN_TOKEN_BYTES} to ${MAX_TOKEN_BYTES} bytes, it has ${bytes}`;
    throw new SyncerError('HTTP_TOKEN', text);
  }
  if (!/^[\x21-\x7e]+$/.test(token)) {
    throw new SyncerError('HTTP_TOKEN', `${path} must hold printable ASCII without spaces`);
  }
  return token;
}

/**
 * Lets operators through and nobody else. The token is read whenever somebody shows one: a new one counts at
 * once, a file that is gone lets nobody in.
 *
 * Errors: HTTP_FORBIDDEN when no way to be an operator is configured, or a browser comes from another page;
 * HTTP_UNAUTHORISED; HTTP_TOKEN.
 */
export function requireOperator(request: IncomingMessage, access: OperatorAccess): void {
  const { tokenFile, hasClientCa } = access;
  if (tokenFile === undefined && !hasClientCa) {
    const text = `admin requests are disabled on the HTTP port: ${USE_SOCKET}. For remote access, start it with --http-token-file or --http-client-ca-file`;
    throw new SyncerError('HTTP_FORBIDDEN', text);
  }
  const { origin, host, authorization } = request.headers;
  if (origin !== undefined && hostOf(origin) !== host) {
    throw new SyncerError('HTTP_FORBIDDEN', 'a page of another origin may not ask for this');
  }
  if (hasClientCa && hasTrustedCertificate(request)) return;
  if (tokenFile !== undefined && authorization !== undefined) {
    const token = readToken(tokenFile);
    if (isSame(authorization, `Bearer ${token}`)) return;
    throw new SyncerError(
      'HTTP_UNAUTHORISED',
      `the token does not match --http-token-file; without one, ${USE_SOCKET}`,
    );
  }
  const ways = [
    ...(tokenFile === undefined
      ? []
      : ['the token of --http-token-file (`Authorization: Bearer <token>`)']),
    ...(hasClientCa ? ['a client certificate of the CA of --http-client-ca-file'] : []),
  ];
  throw new SyncerError('HTTP_UNAUTHORISED', `this needs ${ways.join(' or ')}; or ${USE_SOCKET}`);
}

/** `authorized` alone will not do: Node.js sets it for a resumed TLS 1.3 session without any certificate, too. */
function hasTrustedCertificate({ socket }: IncomingMessage): boolean {
  return (
    socket instanceof TLSSocket &&
    socket.authorized &&
    socket.getPeerX509Certificate() !== undefined
  );
}

/** Compares in constant time, wherever the texts differ and whatever their lengths are. */
function isSame(given: string, wanted: string): boolean {
  return timingSafeEqual(digest(given), digest(wanted));
}

function digest(text: string): Buffer {
  return createHash('sha256').update(text).digest();
}

function hostOf(origin: string): string | undefined {
  return URL.canParse(origin) ? new URL(origin).host : undefined;
}
