import type { X509Certificate } from 'node:crypto';
import { stripIpv4Mapping } from '../net/addresses.ts';
import { resolver } from '../net/lookup.ts';
import { subjectOf } from './tls-files.ts';
import { isValidForHost, parseAltNames } from './tls-names.ts';

/*
 * Predicts whether etcd members and other clients will accept the certificate that etcd-syncer
 * itself presents, so that an error can name the reason for a rejection.
 */

/** Extended key usages (RFC 5280, 4.2.1.12). */
const ANY_USAGE = '2.5.29.37.0';
const SERVER_AUTH = '1.3.6.1.5.5.7.3.1';
const CLIENT_AUTH = '1.3.6.1.5.5.7.3.2';

/**
 * Describes how the extended key usage restricts a certificate, as the end of a sentence. Returns
 * undefined if it is valid for both servers and clients.
 */
export function describeUsageRestriction(certificate: X509Certificate): string | undefined {
  const [forServers, forClients] = [allowsServerAuth(certificate), allowsClientAuth(certificate)];
  if (forServers && forClients) return undefined;
  if (forServers) return 'is for servers only, not for clients (extended key usage)';
  if (forClients) return 'is for clients only, not for servers (extended key usage)';
  return 'is neither for servers nor for clients (extended key usage)';
}

export function allowsServerAuth(certificate: X509Certificate): boolean {
  return allows(certificate, SERVER_AUTH);
}

export function allowsClientAuth(certificate: X509Certificate): boolean {
  return allows(certificate, CLIENT_AUTH);
}

function allows(certificate: X509Certificate, usage: string): boolean {
  // keyUsage is undefined for a certificate without this extension, which may be used for anything.
  const uses: readonly string[] | undefined = certificate.keyUsage;
  return uses === undefined || uses.includes(ANY_USAGE) || uses.includes(usage);
}

/**
 * Explains why clients that connect to `urls` would reject this server certificate. Returns
 * undefined if there is no known reason.
 */
export function serverCertificateProblem(
  certificate: X509Certificate,
  urls: readonly string[],
): string | undefined {
  const hosts = urls.filter(url => url.startsWith('https:')).map(url => new URL(url).hostname);
  if (hosts.length === 0) return undefined;
  const restriction = describeUsageRestriction(certificate);
  if (restriction !== undefined && !restriction.startsWith('is for servers')) return restriction;
  const missing = hosts.filter(host => !isValidForHost(certificate.subjectAltName, host));
  return missing.length === 0
    ? undefined
    : `does not name ${missing.join(', ')}, only ${certificate.subjectAltName ?? subjectOf(certificate)}`;
}

/** etcd compares a wildcard with the name that the member's own DNS has for the client's address. */
export function hasWildcard(certificate: X509Certificate): boolean {
  return parseAltNames(certificate.subjectAltName).hosts.some(host => host.startsWith('*'));
}

/**
 * True if etcd members accept the certificate from a client at this address (etcd
 * client/pkg/transport/listener_tls.go). A certificate that lists any addresses or hosts must list
 * this address, or a host that resolves to it. Wildcards are not considered.
 */
export async function isValidForClientAddress(
  certificate: X509Certificate,
  address: string,
): Promise<boolean> {
  const { hosts, addresses } = parseAltNames(certificate.subjectAltName);
  if (hosts.length === 0 && addresses.length === 0) return true;
  if (isValidForHost(certificate.subjectAltName, address)) return true;
  const found = await Promise.allSettled(
    hosts.filter(host => !host.startsWith('*')).map(host => resolver.resolve(host)),
  );
  return found.some(
    result =>
      result.status === 'fulfilled' &&
      result.value.some(each => stripIpv4Mapping(each) === stripIpv4Mapping(address)),
  );
}
