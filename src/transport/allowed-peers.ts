import type { X509Certificate } from 'node:crypto';
import type { IncomingMessage } from 'node:http';
import { isValidForHost } from '../base/tls/tls-names.ts';

/**
 * The certificate names that the peer port accepts, as with etcd's flags of the same names. If both
 * lists are empty, any certificate from the peer CA is accepted.
 */
export interface AllowedPeers {
  /** --peer-cert-allowed-cn */
  readonly commonNames: readonly string[];
  /** --peer-cert-allowed-hostname */
  readonly hostnames: readonly string[];
}

export const ALL_PEERS: AllowedPeers = { commonNames: [], hostnames: [] };

/** True if the client authenticated with a certificate from the peer CA. */
export function hasPeerCertificate({ socket }: IncomingMessage): boolean {
  return 'authorized' in socket && socket.authorized === true;
}

/**
 * True if the certificate matches the allowed names, by etcd's rules
 * (client/pkg/transport/listener.go, baseConfig).
 */
export function isAllowedPeer(
  { commonNames, hostnames }: AllowedPeers,
  certificate: X509Certificate | undefined,
): boolean {
  if (commonNames.length === 0 && hostnames.length === 0) return true;
  if (certificate === undefined) return false;
  return (
    commonNames.includes(commonNameOf(certificate)) ||
    hostnames.some(hostname => isValidForHost(certificate.subjectAltName, hostname))
  );
}

/**
 * Returns the common name, or the last one if there are several, as Go does. Searching the subject
 * string would be unsafe, because a value can contain any text.
 */
export function commonNameOf(certificate: X509Certificate): string {
  const name: string | string[] | undefined = certificate.toLegacyObject().subject?.CN;
  return (typeof name === 'string' ? name : name?.at(-1)) ?? '';
}
