import type { X509Certificate } from 'node:crypto';
import { request } from 'node:http';
import { isIP } from 'node:net';
import { connect, type TLSSocket } from 'node:tls';
import { errorText, SyncerError, systemCode } from '../errors/errors.ts';
import { lookup } from '../net/lookup.ts';
import { describeUsageRestriction, isValidForClientAddress } from './own-certificate.ts';
import { clientOptions } from './tls-context.ts';
import {
  certificatesOf,
  findExpiredCertificates,
  issuerOf,
  isValidAt,
  subjectOf,
  type TlsFiles,
  type TlsMaterial,
} from './tls-files.ts';

export const PROBE_TIMEOUT_MS = 2_000;
/**
 * How long to wait for a rejection. In TLS 1.3, the server verifies the client certificate after
 * the client has completed its handshake.
 */
const REJECTION_WAIT_MS = 500;

/** OpenSSL's reasons (X509_verify_cert_error) for a certificate that has expired or is not valid yet. */
const EXPIRED = /CERT_HAS_EXPIRED|CERT_NOT_YET_VALID/;
/** Without a key identifier, OpenSSL tries only one certificate with the issuer's name. Go tries all. */
const WRONG_ISSUER = /CERT_SIGNATURE_FAILURE|DEPTH_ZERO_SELF_SIGNED_CERT/;
const NAME_MISMATCH = /ALTNAME_INVALID/;
/** A TLS alert, by which the other side rejects the handshake (RFC 8446 section 6). */
const ALERT = /alert/i;
export const NOT_TLS: RegExp = /wrong version number|packet length too long|http request/i;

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

/** The outcome of a handshake. A field is undefined if the handshake did not show it. */
export interface HandshakeOutcome {
  readonly certificate: X509Certificate | undefined;
  /** Whether the client's CAs vouch for the server's certificate, whatever its names. */
  readonly trustsServer: boolean | undefined;
  readonly acceptsClient: boolean | undefined;
}

/** Finds out whether a client with this material and the server would accept each other. */
export async function tryHandshake(url: string, material: TlsMaterial): Promise<HandshakeOutcome> {
  const anyName = { ...material, checkServerIdentity: () => undefined };
  const { certificate, verifyError, error, isAccepted } = await handshake(targetOf(url), anyName);
  return {
    certificate,
    trustsServer: certificate && verifyError === undefined,
    acceptsClient: ALERT.test(error ?? '') ? false : isAccepted,
  };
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
  const result = await handshake(target, material);
  const { url } = target;
  if (!target.secure) {
    if (!result.isTls) return undefined;
    return new SyncerError('TLS_MISMATCH', `${url} expects TLS: use https:// in the URL`, { url });
  }
  const subject = subjectOf(result.certificate);
  const issuer = issuerOf(result.certificate);
  const details = { url, subject, issuer };
  const presented = `${url} presents a certificate for ${subject}, issued by ${issuer}`;
  if (result.verifyError !== undefined) {
    if (EXPIRED.test(result.verifyError)) {
      const text = `${presented}, ${describeExpired(result.certificate, files, material)}`;
      return new SyncerError('TLS_EXPIRED', text, details);
    }
    if (NAME_MISMATCH.test(result.verifyError)) {
      const names = result.certificate?.subjectAltName ?? 'no name';
      return new SyncerError('TLS_NAME', `${presented}, which is only valid for ${names}`, details);
    }
    const text = `${presented}, which ${describeUntrusted(result.certificate, files, material, result.verifyError)}`;
    return new SyncerError('TLS_UNTRUSTED', text, details);
  }
  if (result.droppedFrom !== undefined && material.cert !== undefined) {
    const text = `${url} closes the connection after the handshake`;
    return await rejectionError(target, text, files, material, result.droppedFrom);
  }
  if (result.error === undefined) return undefined;
  const hasAnswered = NOT_TLS.test(result.error) || ALERT.test(result.error);
  if (NOT_TLS.test(result.error) || (!hasAnswered && (await speaksHttp(target)))) {
    return new SyncerError('TLS_MISMATCH', `${url} does not use TLS: use http:// in the URL`, {
      url,
    });
  }
  if (!ALERT.test(result.error)) return undefined;
  return await rejectionError(
    target,
    `${url} rejected the TLS handshake (${alertOf(result.error)})`,
    files,
    material,
  );
}

/**
 * Builds the TLS_REFUSED error for a server that rejected etcd-syncer's client certificate.
 *
 * @param from the local address of the connection, if it may be the cause: an etcd member drops a
 *   peer whose certificate does not name the address that it connects from
 */
async function rejectionError(
  { url }: ProbeTarget,
  text: string,
  files: TlsFiles,
  material: TlsMaterial,
  from?: string,
): Promise<SyncerError> {
  const own = ownCertificate(files, material);
  const lacksAddress =
    own !== undefined && from !== undefined && !(await isValidForClientAddress(own, from));
  const names = own?.subjectAltName;
  const reason = lacksAddress
    ? `, which is for ${names} and does not name ${from}, the address that etcd-syncer connects from, or a host that resolves to it now`
    : '';
  return new SyncerError(
    'TLS_REFUSED',
    `${text}: ${describeOwnCertificate(files, material)}${reason}`,
    {
      url,
      ...(own === undefined ? {} : { file: files.cert, own: subjectOf(own) }),
    },
  );
}

interface HandshakeResult {
  /** True if the server took part in a TLS handshake. */
  isTls: boolean;
  certificate?: X509Certificate | undefined;
  /** Why OpenSSL or the host name check rejected the server's certificate. */
  verifyError?: string | undefined;
  error?: string;
  /** Set if the server has sent data, as an HTTP/2 server does once it has accepted the client. */
  isAccepted?: true;
  /**
   * The local address, set if the server closed the connection after the handshake without an
   * alert.
   */
  droppedFrom?: string | undefined;
}

function handshake(target: ProbeTarget, material: TlsMaterial): Promise<HandshakeResult> {
  const { host, port } = target;
  return new Promise(resolve => {
    const result: HandshakeResult = { isTls: false };
    let timer: NodeJS.Timeout | undefined;
    const socket: TLSSocket = connect({
      host,
      port,
      lookup,
      ...clientOptions(material),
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
      resolve(result);
    };
    timer = setTimeout(done, PROBE_TIMEOUT_MS);
    socket.once('secureConnect', () => {
      result.isTls = true;
      from = socket.localAddress;
      result.certificate = socket.getPeerX509Certificate();
      if (!socket.authorized) result.verifyError = String(socket.authorizationError);
      clearTimeout(timer);
      timer = setTimeout(done, REJECTION_WAIT_MS);
    });
    const dropped = (): void => {
      result.droppedFrom = from;
      done();
    };
    socket.once('error', error => {
      if (systemCode(error) === 'ECONNRESET' && from !== undefined) {
        dropped();
        return;
      }
      result.error = errorText(error);
      // A server that sends an alert does use TLS.
      result.isTls ||= ALERT.test(result.error);
      done();
    });
    socket.once('data', () => {
      result.isAccepted = true;
      done();
    });
    socket.once('end', dropped);
    socket.once('close', done);
  });
}

/** True if the target responds to plain HTTP. Every etcd port serves /version. */
function speaksHttp({ host, port }: ProbeTarget): Promise<boolean> {
  return new Promise(resolve => {
    const sent = request({
      host,
      port,
      lookup,
      path: '/version',
      agent: false,
      timeout: PROBE_TIMEOUT_MS,
    });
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

/** OpenSSL gives the same reason whichever certificate of the chain has expired. */
function describeExpired(
  certificate: X509Certificate | undefined,
  { ca }: TlsFiles,
  material: TlsMaterial,
): string {
  const nowMs = Date.now();
  if (certificate !== undefined && !isValidAt(certificate, nowMs))
    return `which is only valid from ${certificate.validFrom} to ${certificate.validTo}`;
  const listed = findExpiredCertificates({ ca }, material, nowMs).map(
    ({ subject, from, until }) => `${subject} in ${ca} is only valid from ${from} to ${until}`,
  );
  return ['but a CA in its chain has expired or is not valid yet', ...listed].join('; ');
}

function describeUntrusted(
  certificate: X509Certificate | undefined,
  { ca, caFlag }: TlsFiles,
  material: TlsMaterial,
  reason: string,
): string {
  if (ca !== undefined && material.ca !== undefined) {
    const authorities = certificatesOf(material.ca, ca);
    if (WRONG_ISSUER.test(reason) && authorities.some(each => certificate?.verify(each.publicKey)))
      return `is signed by a CA in ${ca}, but that CA's name is ambiguous (${reason}): reissue the certificate with an authority key identifier, or use the members' own certificates as the CA file`;
    return `is not trusted by the CAs in ${ca} (${authorities.map(subjectOf).join('; ')}) (${reason})`;
  }
  const advice = caFlag === undefined ? '' : `: set ${caFlag} to the issuer's certificate`;
  return `is not trusted by any system CA (${reason})${advice}`;
}

function ownCertificate({ cert }: TlsFiles, material: TlsMaterial): X509Certificate | undefined {
  if (cert === undefined || material.cert === undefined) return undefined;
  return certificatesOf(material.cert, cert)[0];
}

/** Describes the certificate that etcd-syncer presents, including any usage restriction. */
export function describeOwnCertificate(files: TlsFiles, material: TlsMaterial): string {
  const own = ownCertificate(files, material);
  if (own === undefined) return 'a certificate is required, and none is configured';
  // An expired certificate is rejected whatever its usage is.
  const hasExpired = Date.parse(own.validTo) < Date.now();
  const restriction = hasExpired ? `expired on ${own.validTo}` : describeUsageRestriction(own);
  const text = `etcd-syncer presents the certificate of ${subjectOf(own)} from ${files.cert}`;
  return restriction === undefined ? text : `${text}, which ${restriction}`;
}
