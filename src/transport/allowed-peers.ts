import type { X509Certificate } from 'node:crypto';
import type { IncomingMessage } from 'node:http';
import { isNamedFor } from '../base/tls/tls-names.ts';

/** Certificate names accepted at the peer port, as by etcd's options of the same names; none = all of the peers' CA. */
export interface AllowedPeers {
  /** --peer-cert-allowed-cn */
  readonly commonNames: readonly string[];
  /** --peer-cert-allowed-hostname */
  readonly hostnames: readonly string[];
}

export const ALL_PEERS: AllowedPeers = { commonNames: [], hostnames: [] };

/** The sender has proved itself with a certificate of the peers' CA. */
export function hasPeerCertificate({ socket }: IncomingMessage): boolean {
  return 'authorized' in socket && socket.authorized === true;
}

/** True when a member of the source may use this certificate (etcd client/pkg/transport/listener.go, baseConfig). */
export function isAllowed(
  { commonNames, hostnames }: AllowedPeers,
  certificate: X509Certificate | undefined,
): boolean {
  if (commonNames.length === 0 && hostnames.length === 0) return true;
  if (certificate === undefined) return false;
  return (
    commonNames.includes(commonNameOf(certificate)) ||
    hostnames.some(hostname => isNamedFor(certificate.subjectAltName, hostname))
  );
}

/** The common name; of several, Go takes the last. The text of the whole subject is not safe to search: a value may hold any text. */
export function commonNameOf(certificate: X509Certificate): string {
  const name: string | string[] | undefined = certificate.toLegacyObject().subject?.CN;
  return (typeof name === 'string' ? name : name?.at(-1)) ?? '';
}
