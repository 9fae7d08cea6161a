import { type Finding, failed, ok, skipped, warning } from '../../base/errors/finding.ts';
import { outgoingAddress } from '../../base/net/outgoing-address.ts';
import {
  describeUsageRestriction,
  hasWildcard,
  isValidForClientAddress,
} from '../../base/tls/own-certificate.ts';
import type { TlsSource } from '../../base/tls/tls.ts';
import { certificatesOf, findExpiredCertificates, subjectOf } from '../../base/tls/tls-files.ts';
import type { LearnerConfig } from '../../config/options/learner.ts';
import type { SourceConfig } from '../../config/options/source.ts';
import { urlOf } from '../../etcd/client/endpoint-url.ts';
import { peerCertificateError } from '../membership/peer-certificate.ts';

const CHECK = 'peer certificate';

/**
 * Checks that members will accept the peer certificate. Only inspects the file; no member is
 * contacted.
 */
export async function checkPeerCertificate(
  config: SourceConfig & LearnerConfig,
  tls: TlsSource,
): Promise<readonly Finding[]> {
  const { peerCertFile: file } = config;
  const { cert } = tls.material;
  if (file === undefined || cert === undefined) return [];
  const [certificate] = certificatesOf(cert, file);
  if (certificate === undefined) return [];
  const description = `the certificate in ${file} (${subjectOf(certificate)})`;
  const [expired] = findExpiredCertificates({ cert: file }, tls.material, Date.now());
  if (expired !== undefined) {
    const text = `${description} is only valid from ${expired.from} until ${expired.until}`;
    return [failed(CHECK, 'TLS_EXPIRED', text)];
  }
  const problem = peerCertificateError(config, tls);
  if (problem !== undefined) return [failed(CHECK, problem.code, problem.message)];
  const limit = describeUsageRestriction(certificate);
  if (limit !== undefined) {
    return [
      warning(
        CHECK,
        'TLS_REFUSED',
        `${description} ${limit}: members that require a client certificate will reject it`,
      ),
    ];
  }
  const [first] = [...config.sourcePeers, ...config.sourceEndpoints];
  const localAddress =
    first === undefined ? undefined : await outgoingAddress(new URL(urlOf(first)).hostname);
  if (localAddress !== undefined && !(await isValidForClientAddress(certificate, localAddress))) {
    if (hasWildcard(certificate)) {
      const text = `${description} has a wildcard, which members accept if it matches the reverse DNS name of ${localAddress}`;
      return [skipped(CHECK, text)];
    }
    const text = `${description} includes neither this host's outgoing address ${localAddress} nor a name that resolves to it now: members will close the connection, unless they see a different address`;
    return [warning(CHECK, 'TLS_REFUSED', text)];
  }
  return [
    ok(CHECK, `${description} is valid for server and client use until ${certificate.validTo}`),
  ];
}

/**
 * Warns if certificates are configured but the peer port does not use TLS. This is not an error: a
 * proxy may terminate TLS, and the certificate is also used for outgoing connections to members.
 */
export function checkPeerPort(config: LearnerConfig): readonly Finding[] {
  const { peerCertFile, peerTrustedCaFile, listenPeerUrls } = config;
  const file = peerCertFile ?? peerTrustedCaFile;
  if (file === undefined || listenPeerUrls.some(url => url.startsWith('https:'))) return [];
  const text = `${listenPeerUrls.join(', ')} does not use TLS or authenticate its clients, although ${file} is configured`;
  return [warning('peer port', 'PEER_PORT_PLAIN', text)];
}
