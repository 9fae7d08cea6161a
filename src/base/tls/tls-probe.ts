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
/** From TLS 1.3 on the server judges our certificate after the handshake has ended for us. */
const REFUSAL_MS = 500;

/** OpenSSL's reasons (X509_verify_cert_error) for a certificate that has expired or is not valid yet. */
const EXPIRED = /CERT_HAS_EXPIRED|CERT_NOT_YET_VALID/;
const NAME = /ALTNAME_INVALID/;
/** The other side's verdict on what we sent; RFC 8446 section 6. */
const ALERT = /alert/i;
const PLAIN = /wrong version number|packet length too long|http request/i;

/** A server as its URL names it. */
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

/** The certificate that a server shows now, trusted or not; undefined when it is not reached. Nothing is sent. */
export async function serverCertificate(
  url: string,
  material: TlsMaterial,
): Promise<X509Certificate | undefined> {
  return (await handshake(targetOf(url), material)).certificate;
}

/**
 * Finds out by a connection of its own whether TLS is why another one failed, and names the
 * certificates: neither HTTP nor gRPC tell whose certificate it was. Nothing of ours is sent.
 * Returns undefined when TLS is not the cause.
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
    return new SyncerError('TLS_MISMATCH', `${url} speaks TLS: name it with https://`, { url });
  }
  const subject = subjectOf(seen.certificate);
  const issuer = issuerOf(seen.certificate);
  const details = { url, subject, issuer };
  const its = `${url} shows the certificate of ${subject}, issued by ${issuer}`;
  if (seen.verdict !== undefined) {
    if (EXPIRED.test(seen.verdict)) {
      const { validFrom, validTo } = seen.certificate ?? {};
      const text = `${its}, which is valid from ${validFrom} to ${validTo} only`;
      return new SyncerError('TLS_EXPIRED', text, details);
    }
    if (NAME.test(seen.verdict)) {
      const names = seen.certificate?.subjectAltName ?? 'no name';
      return new SyncerError('TLS_NAME', `${its}, which is for ${names}`, details);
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
    return new SyncerError('TLS_MISMATCH', `${url} does not speak TLS: name it with http://`, {
      url,
    });
  }
  if (!ALERT.test(seen.error)) return undefined;
  return await refusal(target, `${url} refuses us (${alertOf(seen.error)})`, files, material);
}

/** @param from the address of ours that the server saw, where that may be why */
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
    ? `, which is for ${names} and does not name ${from}, the address that we come from`
    : '';
  return new SyncerError('TLS_REFUSED', `${text}: ${shownCertificate(files, material)}${reason}`, {
    url,
    ...(own === undefined ? {} : { file: files.cert, own: subjectOf(own) }),
  });
}

interface Seen {
  /** The server took part in a handshake. */
  isTls: boolean;
  certificate?: X509Certificate | undefined;
  /** The reason why OpenSSL or the check of the name rejects the server's certificate. */
  verdict?: string | undefined;
  error?: string;
  /** Our address, when the server closed the connection after the handshake without a word. */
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
      // Only looked at: nothing is sent.
      rejectUnauthorized: false,
    });
    // Our own address, saved because the socket forgets it when it closes.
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
      // A server that refuses by an alert speaks TLS.
      seen.isTls ||= ALERT.test(seen.error);
      done();
    });
    socket.once('data', done);
    socket.once('end', dropped);
    socket.once('close', done);
  });
}

/** True when the target answers plain HTTP; all of etcd's ports know /version. */
function speaksHttp({ host, port }: ProbeTarget): Promise<boolean> {
  return new Promise(resolve => {
    const sent = request({ host, port, path: '/version', agent: false, timeout: PROBE_MS });
    sent.once('response', response => {
      // With 400 Go's net/http tells a plain client that TLS is wanted.
      resolve(response.statusCode !== 400);
      sent.destroy();
    });
    sent.once('timeout', () => sent.destroy());
    sent.on('error', () => resolve(false));
    sent.once('close', () => resolve(false));
    sent.end();
  });
}

/** True when the other side has ended a handshake with a TLS alert: its verdict on what we sent. */
export function isAlert(error: unknown): boolean {
  return ALERT.test(errorText(error));
}

/** Extracts the alert from OpenSSL's error text; just 'alert' when the text names none. */
export function alertOf(text: string): string {
  return /alert [a-z ]+/i.exec(text)?.[0] ?? 'alert';
}

function distrust({ ca }: TlsFiles, material: TlsMaterial): string {
  if (ca === undefined || material.ca === undefined) return "none of the system's CAs vouches for";
  return `${ca} (${certificatesOf(material.ca, ca).map(subjectOf).join('; ')}) does not vouch for`;
}

function ownCertificate({ cert }: TlsFiles, material: TlsMaterial): X509Certificate | undefined {
  if (cert === undefined || material.cert === undefined) return undefined;
  return certificatesOf(material.cert, cert)[0];
}

/** Describes the certificate that we show, and any limit on its use. */
export function shownCertificate(files: TlsFiles, material: TlsMaterial): string {
  const own = ownCertificate(files, material);
  if (own === undefined) return 'it wants a certificate, and none is given';
  const limit = limitOf(own);
  const text = `we show that of ${subjectOf(own)} from ${files.cert}`;
  return limit === undefined ? text : `${text}, which ${limit}`;
}
