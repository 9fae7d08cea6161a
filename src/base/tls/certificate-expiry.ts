import type { X509Certificate } from 'node:crypto';
import { certificatesOf, loadTlsFiles, readPem, subjectOf, type TlsFiles } from './tls-files.ts';
import { serverCertificate } from './tls-probe.ts';

const DAY_MS = 86_400_000;
/** Warning time before a certificate expires. cert-manager renews those of 90 days when this much is left. */
const SOON_MS = 30 * DAY_MS;

/** The expiry of a certificate that connections depend on. */
export interface CertificateEnd {
  /** A file of ours, or the URL of a server that shows it. */
  readonly at: string;
  readonly isOurs: boolean;
  readonly subject: string;
  readonly endMs: number;
}

/** The expiry of each of our certificate files, once a file even if it serves several sides. Errors: TLS_FILES. */
export async function endsOfFiles(files: readonly TlsFiles[]): Promise<readonly CertificateEnd[]> {
  const cas = new Set(files.flatMap(({ ca }) => ca ?? []));
  const certs = new Set(files.flatMap(({ cert }) => cert ?? []));
  return await Promise.all(
    [...new Set([...cas, ...certs])].map(async path => {
      const certificates = byEnd(certificatesOf(await readPem(path), path));
      // A chain holds as long as each of its certificates; old CAs stay in the file beside the new one.
      const counts = certs.has(path) ? certificates[0] : certificates.at(-1);
      // Never undefined: certificatesOf refuses a file without certificates.
      return endOf(counts as X509Certificate, path, true);
    }),
  );
}

/** The expiry of a server's certificate, by a connection that sends nothing; undefined when not reached or without TLS. */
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

/** "the certificate in /tls/peer.crt (CN=etcd-syncer) ends in 6 days, on 2027-01-09" */
export function describeEnd({ at, isOurs, subject, endMs }: CertificateEnd, nowMs: number): string {
  const its = isOurs
    ? `the certificate in ${at} (${subject}) `
    : `${at} shows the certificate of ${subject}, which `;
  const day = new Date(endMs).toISOString().slice(0, 10);
  const days = Math.floor((endMs - nowMs) / DAY_MS);
  if (endMs < nowMs) return `${its}has ended on ${day}`;
  return `${its}ends in ${days === 1 ? '1 day' : `${days} days`}, on ${day}`;
}

function byEnd(certificates: readonly X509Certificate[]): X509Certificate[] {
  return certificates.toSorted((a, b) => Date.parse(a.validTo) - Date.parse(b.validTo));
}

function endOf(certificate: X509Certificate, at: string, isOurs: boolean): CertificateEnd {
  const endMs = Date.parse(certificate.validTo);
  return { at, isOurs, subject: subjectOf(certificate), endMs };
}
