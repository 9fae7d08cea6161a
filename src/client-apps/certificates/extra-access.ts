import { printable } from '../../base/util/printable.ts';
import type { MemberTls } from './compare.ts';

/* Compares whom the same kind of port admits at two clusters. Pure. */

const WITHOUT_TLS = 'connections without TLS';
const WITHOUT_CERTIFICATE = 'connections without a certificate';

/**
 * Describes a credential that one of `ports` accepts, and none of the primary's. Returns undefined
 * only if every one of `ports` has shown that there is none.
 */
export function findExtraAccess(
  ports: readonly MemberTls[],
  primaryPorts: readonly MemberTls[],
): string | undefined {
  const atPrimary = new Set(primaryPorts.flatMap(port => credentialsAt(port) ?? []));
  for (const port of ports) {
    const credentials = credentialsAt(port);
    if (credentials === undefined || atPrimary.size === 0)
      return `the credentials that ${port.url} accepts could not be compared with the new primary's`;
    const extra = credentials.find(each => !atPrimary.has(each));
    if (extra !== undefined)
      return printable(`${port.url} accepts ${extra}, and the new primary does not`);
  }
  return undefined;
}

/**
 * Returns undefined if the port has not shown them. A peer port sends nothing after the handshake, so
 * only a rejection is visible.
 */
function credentialsAt(port: MemberTls): string[] | undefined {
  const { url, altNames, acceptsAnonymous, clientAuthorities, accepts = {} } = port;
  if (!url.startsWith('https:')) return [WITHOUT_TLS, WITHOUT_CERTIFICATE];
  if (altNames === undefined) return undefined;
  if (clientAuthorities === undefined)
    return acceptsAnonymous === false ? undefined : [WITHOUT_CERTIFICATE];
  return [
    ...clientAuthorities.map(subject => `certificates issued by ${subject}`),
    // Two CAs may have the same subject, as kubeadm's do.
    ...Object.keys(accepts).filter(certificate => accepts[certificate] !== false),
  ];
}
