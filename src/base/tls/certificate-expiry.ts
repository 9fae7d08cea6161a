import type { X509Certificate } from 'node:crypto';
import { certificatesOf, loadTlsFiles, readPem, subjectOf, type TlsFiles } from './tls-files.ts';
import { serverCertificate } from './tls-probe.ts';

const DAY_MS = 86_400_000;
/**
 * How long before expiry to warn. cert-manager renews a 90-day certificate when this much time is
 * left.
 */
const EXPIRY_WARNING_MS = 30 * DAY_MS;

/** The expiry of a certificate that connections depend on. */
export interface CertificateExpiry {
  /** The path of a local file, or the URL of the server that presents the certificate. */
  readonly location: string;
  readonly isLocal: boolean;
  readonly subject: string;
  readonly expiresAtMs: number;
}

/**
 * Returns one expiry per certificate or CA file, even if several connections use the file. Throws
 * TLS_FILES.
 */
export async function readFileExpiries(
  files: readonly TlsFiles[],
): Promise<readonly CertificateExpiry[]> {
  const cas = new Set(files.flatMap(({ ca }) => ca ?? []));
  const certs = new Set(files.flatMap(({ cert }) => cert ?? []));
  return await Promise.all(
    [...new Set([...cas, ...certs])].map(async path => {
      const certificates = sortByExpiry(certificatesOf(await readPem(path), path));
      // A chain expires with its first certificate. A CA file expires with its last, because old
      // CAs stay in it after a rotation.
      const decisive = certs.has(path) ? certificates[0] : certificates.at(-1);
      // Never undefined: certificatesOf rejects a file without certificates.
      return expiryOf(decisive as X509Certificate, path, true);
    }),
  );
}

/**
 * Reads the expiry of a server's certificate from a TLS handshake. Returns undefined if the server
 * is unreachable or does not use TLS.
 */
export async function fetchServerExpiry(
  url: string,
  files: TlsFiles,
): Promise<CertificateExpiry | undefined> {
  if (!url.startsWith('https:')) return undefined;
  const certificate = await serverCertificate(url, await loadTlsFiles(files));
  return certificate === undefined ? undefined : expiryOf(certificate, url, false);
}

export function expiresSoon({ expiresAtMs }: CertificateExpiry, nowMs: number): boolean {
  return expiresAtMs - nowMs < EXPIRY_WARNING_MS;
}

/** "the certificate in /tls/peer.crt (CN=etcd-syncer) expires in 6 days, on 2027-01-09" */
export function describeExpiry(
  { location, isLocal, subject, expiresAtMs }: CertificateExpiry,
  nowMs: number,
): string {
  const label = isLocal
    ? `the certificate in ${location} (${subject}) `
    : `the certificate of ${location} (${subject}) `;
  const day = new Date(expiresAtMs).toISOString().slice(0, 10);
  const days = Math.floor((expiresAtMs - nowMs) / DAY_MS);
  if (expiresAtMs < nowMs) return `${label}expired on ${day}`;
  return `${label}expires in ${days === 1 ? '1 day' : `${days} days`}, on ${day}`;
}

function sortByExpiry(certificates: readonly X509Certificate[]): X509Certificate[] {
  return certificates.toSorted((a, b) => Date.parse(a.validTo) - Date.parse(b.validTo));
}

function expiryOf(
  certificate: X509Certificate,
  location: string,
  isLocal: boolean,
): CertificateExpiry {
  const expiresAtMs = Date.parse(certificate.validTo);
  return { location, isLocal, subject: subjectOf(certificate), expiresAtMs };
}
