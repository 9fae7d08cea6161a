import { type KeyObject, X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import { type ConnectionOptions, connect } from 'node:tls';
import { lookup } from '../net/lookup.ts';
import { clientOptions, contextOptions, type TlsMaterial } from './tls-context.ts';
import { isAlert, PROBE_TIMEOUT_MS, targetOf } from './tls-probe.ts';

/* Finds out what an etcd member requires of a certificate. No API reports its TLS flags. */

/** As in the names of TLS 1.2's cipher suites, where ECDSA also covers Ed25519. */
export type KeyType = 'RSA' | 'ECDSA';

/** Go's default cipher suites for either key type, by the end of their names in OpenSSL. */
const DEFAULT_SUITES = [
  'AES128-SHA',
  'AES256-SHA',
  'CHACHA20-POLY1305',
  'AES128-GCM-SHA256',
  'AES256-GCM-SHA384',
];

export interface MemberTls {
  readonly url: string;
  /** Not necessarily a trusted one. */
  readonly certificate: X509Certificate | undefined;
  readonly protocol: string | undefined;
  /** False also if the handshake did not complete. */
  readonly isVerified: boolean;
  /** A response to a request, or a TLS alert. Undefined after a timeout or a closed connection. */
  readonly outcome: 'accepted' | 'rejected' | undefined;
}

export function keyTypeOf(key: KeyObject): KeyType {
  return key.asymmetricKeyType === 'rsa' ? 'RSA' : 'ECDSA';
}

/** Requests /version from each URL that uses TLS. */
export function probeMembers(urls: readonly string[], material: TlsMaterial): Promise<MemberTls[]> {
  return Promise.all(
    urls.filter(url => url.startsWith('https:')).map(url => probe(url, clientOptions(material))),
  );
}

/**
 * Returns a member that may be unable to connect to a server with this type of key. In TLS 1.2, each
 * cipher suite needs one type. A member shows only the suites for its own key, so the evidence is
 * that it has another type, and not all of the default suites.
 */
export async function findKeyConflict(
  type: KeyType,
  members: readonly MemberTls[],
  material: TlsMaterial,
): Promise<{ readonly url: string; readonly type: KeyType } | undefined> {
  const conflicts = members.map(async ({ url, certificate, protocol }) => {
    const theirs = certificate && keyTypeOf(certificate.publicKey);
    if (protocol !== 'TLSv1.2' || theirs === undefined || theirs === type) return undefined;
    const trials = await Promise.all(
      DEFAULT_SUITES.map(suite =>
        probe(url, { ...contextOptions(material), ciphers: `ECDHE-${theirs}-${suite}` }),
      ),
    );
    const lacksSuite = trials.some(each => each.outcome === 'rejected' && !each.certificate);
    return lacksSuite ? { url, type: theirs } : undefined;
  });
  return (await Promise.all(conflicts)).find(conflict => conflict !== undefined);
}

function probe(url: string, options: ConnectionOptions): Promise<MemberTls> {
  const { host, port } = targetOf(url);
  const socket = connect({
    host,
    port,
    lookup,
    ...options,
    ...(isIP(host) === 0 ? { servername: host } : {}),
    // The request holds no secret, and the response is not read.
    rejectUnauthorized: false,
  });
  return new Promise(resolve => {
    let certificate: X509Certificate | undefined;
    let protocol: string | undefined;
    const done = (outcome?: MemberTls['outcome']): void => {
      clearTimeout(timer);
      resolve({ url, certificate, protocol, isVerified: socket.authorized, outcome });
      socket.destroy();
    };
    const timer = setTimeout(done, PROBE_TIMEOUT_MS);
    // In TLS 1.2, no other event comes between the server's certificate and its rejection.
    socket.on('keylog', () => {
      const raw: Buffer | undefined = socket.getPeerCertificate()?.raw;
      certificate ??= raw && new X509Certificate(raw);
      protocol = socket.getProtocol() ?? undefined;
    });
    socket.once('secureConnect', () => socket.write('GET /version HTTP/1.0\r\n\r\n'));
    socket.once('data', () => done('accepted'));
    socket.on('error', error => done(isAlert(error) ? 'rejected' : undefined));
    socket.once('close', () => done());
  });
}
