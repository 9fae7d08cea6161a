import { BlockList, isIP } from 'node:net';

/**
 * Matches one subject alternative name as Node.js prints it. A value that could be mistaken for two
 * is quoted.
 */
const ALT_NAME = /(?:^|, )([^:,"]+):(?:("(?:[^"\\]|\\.)*")|([^,"]*))/g;
const LABEL = /^[A-Za-z0-9_][A-Za-z0-9_-]*$/;

/** The DNS names and the addresses among a certificate's alternative names. */
interface CertificateNames {
  readonly hosts: readonly string[];
  readonly addresses: readonly string[];
}

/** @param text `subjectAltName` of X509Certificate, `subjectaltname` of PeerCertificate */
export function parseAltNames(text: string | undefined): CertificateNames {
  const hosts: string[] = [];
  const addresses: string[] = [];
  for (const [, kind, quoted, plain = ''] of (text ?? '').matchAll(ALT_NAME)) {
    const value = quoted === undefined ? plain : String(JSON.parse(quoted));
    if (kind === 'DNS') hosts.push(value);
    else if (kind === 'IP Address') addresses.push(value);
  }
  return { hosts, addresses };
}

/**
 * True if a certificate is valid for a host under Go's rules (crypto/x509 VerifyHostname), which
 * etcd and etcdctl use. Node.js differs: it rejects `*.etcd` for `etcd-0.etcd`, and falls back to
 * the common name if there is no alternative name.
 */
export function isValidForHost(text: string | undefined, host: string): boolean {
  const { hosts, addresses } = parseAltNames(text);
  const bare = host.replace(/^\[(.+)\]$/, '$1');
  if (isAddress(bare)) return addresses.some(address => isSameAddress(address, bare));
  return hosts.some(pattern =>
    isHostname(host.replace(/\.$/, '')) && isPattern(pattern)
      ? matches(pattern, host.replace(/\.$/, ''))
      : host !== '' && host !== '.' && lowerAscii(pattern) === lowerAscii(host),
  );
}

/** The `checkServerIdentity` callback for Node.js's TLS and for gRPC. */
export function checkServerIdentity(
  host: string,
  certificate: { readonly subjectaltname?: string },
): Error | undefined {
  const names = certificate.subjectaltname;
  if (isValidForHost(names, host)) return undefined;
  const text = `the certificate is for ${names ?? 'no name'}, not for ${host}`;
  return Object.assign(new Error(text), { code: 'ERR_TLS_CERT_ALTNAME_INVALID' });
}

/** True for an IP address; Go does not accept one with a zone (fe80::1%eth0). */
function isAddress(text: string): boolean {
  return isIP(text) !== 0 && !text.includes('%');
}

/** Compares two addresses however they are written, including IPv4 addresses in IPv6 form. */
function isSameAddress(a: string, b: string): boolean {
  if (!isAddress(a)) return false;
  const list = new BlockList();
  list.addAddress(a, familyOf(a));
  return list.check(b, familyOf(b));
}

function familyOf(address: string): 'ipv4' | 'ipv6' {
  return isIP(address) === 6 ? 'ipv6' : 'ipv4';
}

function isHostname(name: string): boolean {
  return name.split('.').every(label => LABEL.test(label));
}

/** A pattern is a host name whose first label may be `*`, provided that another label follows. */
function isPattern(name: string): boolean {
  return isHostname(name.replace(/^\*\./, ''));
}

function matches(pattern: string, host: string): boolean {
  const wanted = lowerAscii(pattern).split('.');
  const labels = lowerAscii(host).split('.');
  return (
    wanted.length === labels.length &&
    wanted.every((label, i) => (i === 0 && label === '*') || label === labels[i])
  );
}

/** Lowercases ASCII letters only. Lowercasing other letters could turn one name into another. */
function lowerAscii(text: string): string {
  return text.replace(/[A-Z]/g, letter => letter.toLowerCase());
}
