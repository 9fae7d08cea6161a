import type { X509Certificate } from 'node:crypto';
import { certificatesOf, loadTlsFiles, readPem, subjectOf, type TlsFiles } from './tls-files.ts';
import { serverCertificate } from './tls-probe.ts';

const DAY_MS = 86_400_000;
/**
 * How long before expiry to warn. cert-manager renews a 90-day certificate when this much time is
 * left.
 */
const SOON_MS = 30 * DAY_MS;

/** The expiry of a certificate that connections depend on. */
export interface CertificateEnd {
  /** The path of a local file, or the URL of the server that presents the certificate. */
  readonly at: string;
  readonly isOurs: boolean;
  readonly subject: string;
  readonly endMs: number;
}

/**
 * Returns one expiry per certificate or CA file, even if several connections use the file. Throws
 * TLS_FILES.
 */
export async function endsOfFiles(files: readonly TlsFiles[]): Promise<readonly CertificateEnd[]> {
  const cas = new Set(files.flatMap(({ ca }) => ca ?? []));
  const certs = new Set(files.flatMap(({ cert }) => cert ?? []));
  return await Promise.all(
    [...new Set([...cas, ...certs])].map(async path => {
      const certificates = byEnd(certificatesOf(await readPem(path), path));
      // A chain expires with its first certificate. A CA file expires with its last, because old
      // CAs stay in it after a rotation.
      const counts = certs.has(path) ? certificates[0] : certificates.at(-1);
      // Never undefined: certificatesOf rejects a file without certificates.
      return endOf(counts as X509Certificate, path, true);
    }),
  );
}

/**
 * Reads the expiry of a server's certificate from a TLS handshake. Returns undefined if the server
 * is unreachable or does not use TLS.
 */
export async function endOfServer(
  url: string,
  files: TlsFiles,
): Promise<CertificateEnd | undefined> {
  if (!url.startsWith('https:')) return undefined;
  const certificate = await serverCertificate(url, await loadTlsFiles(files));
  return certificate === undefined ? undefined : endOf(certificate, url, false);
}

export function endsSoon({ endMs }: CertificateEnd, nowMs: number): boolean {
  return endMs - nowMs < SOON_MS;
}

/** "the certificate in /tls/peer.crt (CN=etcd-syncer) expires in 6 days, on 2027-01-09" */
export function describeEnd({ at, isOurs, subject, endMs }: CertificateEnd, nowMs: number): string {
  const its = isOurs
    ? `the certificate in ${at} (${subject}) `
    : `the certificate of ${at} (${subject}) `;
  const day = new Date(endMs).toISOString().slice(0, 10);
  const days = Math.floor((endMs - nowMs) / DAY_MS);
  if (endMs < nowMs) return `${its}expired on ${day}`;
  return `${its}expires in ${days === 1 ? '1 day' : `${days} days`}, on ${day}`;
}

function byEnd(certificates: readonly X509Certificate[]): X509Certificate[] {
  return certificates.toSorted((a, b) => Date.parse(a.validTo) - Date.parse(b.validTo));
}

function endOf(certificate: X509Certificate, at: string, isOurs: boolean): CertificateEnd {
  const endMs = Date.parse(certificate.validTo);
  return { at, isOurs, subject: subjectOf(certificate), endMs };
}
