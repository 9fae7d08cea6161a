import type { X509Certificate } from 'node:crypto';
import { request } from 'node:http';
import { isIP } from 'node:net';
import { connect, type TLSSocket } from 'node:tls';
import { errorText, SyncerError, systemCode } from '../errors/errors.ts';
import { isFrom, limitOf } from './own-certificate.ts';
import {
  certificatesOf,
  issuerOf,
  subjectOf,
  type TlsFiles,
  type TlsMaterial,
} from './tls-files.ts';

const PROBE_MS = 2_000;
/**
 * How long to wait for a rejection. In TLS 1.3, the server verifies the client certificate after
 * the client has completed its handshake.
 */
const REFUSAL_MS = 500;

/** OpenSSL's reasons (X509_verify_cert_error) for a certificate that has expired or is not valid yet. */
const EXPIRED = /CERT_HAS_EXPIRED|CERT_NOT_YET_VALID/;
const NAME = /ALTNAME_INVALID/;
/** A TLS alert, by which the other side rejects the handshake (RFC 8446 section 6). */
const ALERT = /alert/i;
const PLAIN = /wrong version number|packet length too long|http request/i;

interface ProbeTarget {
  readonly url: string;
  readonly host: string;
  readonly port: number;
  readonly secure: boolean;
}

export function targetOf(url: string): ProbeTarget {
  const { protocol, hostname, port } = new URL(url);
  const secure = protocol === 'https:';
  return {
    url,
    host: hostname.replace(/^\[|\]$/g, ''),
    port: Number(port || (secure ? 443 : 80)),
    secure,
  };
}

/**
 * Fetches a server's certificate, trusted or not, without sending a request. Returns undefined if
 * the server is unreachable.
 */
export async function serverCertificate(
  url: string,
  material: TlsMaterial,
): Promise<X509Certificate | undefined> {
  return (await handshake(targetOf(url), material)).certificate;
}

/**
 * Opens a separate connection to find out whether TLS caused another connection to fail. HTTP and
 * gRPC errors do not identify the certificate at fault, so the returned error does. No application
 * data is sent. Returns undefined if TLS is not the cause.
 */
export async function probeTls(
  target: ProbeTarget,
  files: TlsFiles,
  material: TlsMaterial,
): Promise<SyncerError | undefined> {
  const seen = await handshake(target, material);
  const { url } = target;
  if (!target.secure) {
    if (!seen.isTls) return undefined;
    return new SyncerError('TLS_MISMATCH', `${url} expects TLS: use https:// in the URL`, { url });
  }
  const subject = subjectOf(seen.certificate);
  const issuer = issuerOf(seen.certificate);
  const details = { url, subject, issuer };
  const its = `${url} presents a certificate for ${subject}, issued by ${issuer}`;
  if (seen.verdict !== undefined) {
    if (EXPIRED.test(seen.verdict)) {
      const { validFrom, validTo } = seen.certificate ?? {};
      const text = `${its}, which is only valid from ${validFrom} to ${validTo}`;
      return new SyncerError('TLS_EXPIRED', text, details);
    }
    if (NAME.test(seen.verdict)) {
      const names = seen.certificate?.subjectAltName ?? 'no name';
      return new SyncerError('TLS_NAME', `${its}, which is only valid for ${names}`, details);
    }
    const text = `${its}, which ${distrust(files, material)} (${seen.verdict})`;
    return new SyncerError('TLS_UNTRUSTED', text, details);
  }
  if (seen.droppedFrom !== undefined && material.cert !== undefined) {
    const text = `${url} closes the connection after the handshake`;
    return await refusal(target, text, files, material, seen.droppedFrom);
  }
  if (seen.error === undefined) return undefined;
  const hasAnswered = PLAIN.test(seen.error) || ALERT.test(seen.error);
  if (PLAIN.test(seen.error) || (!hasAnswered && (await speaksHttp(target)))) {
    return new SyncerError('TLS_MISMATCH', `${url} does not use TLS: use http:// in the URL`, {
      url,
    });
  }
  if (!ALERT.test(seen.error)) return undefined;
  return await refusal(target, `${url} rejected the TLS handshake (${alertOf(seen.error)})`, files, material);
}

/**
 * @param from the local address of the connection, if the server may have rejected the certificate
 *   because of it
 */
async function refusal(
  { url }: ProbeTarget,
  text: string,
  files: TlsFiles,
  material: TlsMaterial,
  from?: string,
): Promise<SyncerError> {
  const own = ownCertificate(files, material);
  const isMisplaced = own !== undefined && from !== undefined && !(await isFrom(own, from));
  const names = own?.subjectAltName;
  const reason = isMisplaced
    ? `, which is for ${names} and does not name ${from}, the address that etcd-syncer connects from`
    : '';
  return new SyncerError('TLS_REFUSED', `${text}: ${shownCertificate(files, material)}${reason}`, {
    url,
    ...(own === undefined ? {} : { file: files.cert, own: subjectOf(own) }),
  });
}

interface Seen {
  /** True if the server took part in a TLS handshake. */
  isTls: boolean;
  certificate?: X509Certificate | undefined;
  /** Why OpenSSL or the host name check rejected the server's certificate. */
  verdict?: string | undefined;
  error?: string;
  /**
   * The local address, set if the server closed the connection after the handshake without an
   * alert.
   */
  droppedFrom?: string | undefined;
}

function handshake(target: ProbeTarget, material: TlsMaterial): Promise<Seen> {
  const { host, port } = target;
  return new Promise(resolve => {
    const seen: Seen = { isTls: false };
    let timer: NodeJS.Timeout | undefined;
    const socket: TLSSocket = connect({
      host,
      port,
      ...material,
      ...(isIP(host) === 0 ? { servername: host } : {}),
      ALPNProtocols: ['h2', 'http/1.1'],
      // The certificate is only inspected, and no data is sent.
      rejectUnauthorized: false,
    });
    // Saved here because a closed socket no longer reports its local address.
    let from: string | undefined;
    const done = (): void => {
      clearTimeout(timer);
      socket.destroy();
      resolve(seen);
    };
    timer = setTimeout(done, PROBE_MS);
    socket.once('secureConnect', () => {
      seen.isTls = true;
      from = socket.localAddress;
      seen.certificate = socket.getPeerX509Certificate();
      if (!socket.authorized) seen.verdict = String(socket.authorizationError);
      clearTimeout(timer);
      timer = setTimeout(done, REFUSAL_MS);
    });
    const dropped = (): void => {
      seen.droppedFrom = from;
      done();
    };
    socket.once('error', error => {
      if (systemCode(error) === 'ECONNRESET' && from !== undefined) {
        dropped();
        return;
      }
      seen.error = errorText(error);
      // A server that sends an alert does use TLS.
      seen.isTls ||= ALERT.test(seen.error);
      done();
    });
    socket.once('data', done);
    socket.once('end', dropped);
    socket.once('close', done);
  });
}

/** True if the target responds to plain HTTP. Every etcd port serves /version. */
function speaksHttp({ host, port }: ProbeTarget): Promise<boolean> {
  return new Promise(resolve => {
    const sent = request({ host, port, path: '/version', agent: false, timeout: PROBE_MS });
    sent.once('response', response => {
      // Go's net/http responds with 400 to a plain HTTP request on a TLS port.
      resolve(response.statusCode !== 400);
      sent.destroy();
    });
    sent.once('timeout', () => sent.destroy());
    sent.on('error', () => resolve(false));
    sent.once('close', () => resolve(false));
    sent.end();
  });
}

/** True if the other side rejected the handshake with a TLS alert. */
export function isAlert(error: unknown): boolean {
  return ALERT.test(errorText(error));
}

/** Extracts the alert from OpenSSL's error text, or returns just 'alert' if it names none. */
export function alertOf(text: string): string {
  return /alert [a-z ]+/i.exec(text)?.[0] ?? 'alert';
}

function distrust({ ca }: TlsFiles, material: TlsMaterial): string {
  if (ca === undefined || material.ca === undefined) return 'is not trusted by any system CA';
  return `is not trusted by the CAs in ${ca} (${certificatesOf(material.ca, ca).map(subjectOf).join('; ')})`;
}

function ownCertificate({ cert }: TlsFiles, material: TlsMaterial): X509Certificate | undefined {
  if (cert === undefined || material.cert === undefined) return undefined;
  return certificatesOf(material.cert, cert)[0];
}

/** Describes the certificate that etcd-syncer presents, including any usage restriction. */
export function shownCertificate(files: TlsFiles, material: TlsMaterial): string {
  const own = ownCertificate(files, material);
  if (own === undefined) return 'a certificate is required, and none is configured';
  const limit = limitOf(own);
  const text = `etcd-syncer presents the certificate of ${subjectOf(own)} from ${files.cert}`;
  return limit === undefined ? text : `${text}, which ${limit}`;
}
