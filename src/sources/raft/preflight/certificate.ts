import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { isIP } from 'node:net';
import { type Finding, failed, ok, warning } from '../../../base/errors/finding.ts';
import { isFrom, limitOf } from '../../../base/tls/own-certificate.ts';
import type { TlsSource } from '../../../base/tls/tls.ts';
import { certificatesOf, expiredOf, subjectOf } from '../../../base/tls/tls-files.ts';
import type { SeatConfig } from '../../../config/options/learner.ts';
import type { SourceConfig } from '../../../config/options/source.ts';
import { urlOf } from '../../../etcd/client/endpoints.ts';
import { peerCertificateFlaw } from '../peer-certificate.ts';

const CHECK = 'peer certificate';
/** A port has to be named to learn by which address we would come; nothing is sent there. */
const ANY_PORT = 9;

/** Checks that members will accept our certificate, judging by its file alone: nobody is dialed. Errors: TLS_FILES. */
export async function lookAtPeerCertificate(
  config: SourceConfig & SeatConfig,
  tls: TlsSource,
): Promise<readonly Finding[]> {
  const { peerCertFile: file } = config;
  const { cert } = tls.material;
  if (file === undefined || cert === undefined) return [];
  const [own] = certificatesOf(cert, file);
  if (own === undefined) return [];
  const its = `that in ${file} (${subjectOf(own)})`;
  const [expired] = expiredOf({ cert: file }, tls.material, Date.now());
  if (expired !== undefined) {
    const text = `${its} is valid from ${expired.from} until ${expired.until}`;
    return [failed(CHECK, 'TLS_EXPIRED', text)];
  }
  const flaw = peerCertificateFlaw(config, tls);
  if (flaw !== undefined) return [failed(CHECK, flaw.code, flaw.message)];
  const limit = limitOf(own);
  if (limit !== undefined) {
    return [warning(CHECK, 'TLS_REFUSED', `${its} ${limit}: members that ask for one refuse us`)];
  }
  const from = await addressTowards(config);
  if (from !== undefined && !(await isFrom(own, from))) {
    const text = `${its} does not name ${from}, the address that we come from: members hang up, unless they see another one`;
    return [warning(CHECK, 'TLS_REFUSED', text)];
  }
  return [ok(CHECK, `${its} is for servers and clients, until ${own.validTo}`)];
}

/** The address of this host that connections to the source begin with; undefined = it can't be told. */
async function addressTowards({
  sourcePeers,
  sourceEndpoints,
}: SourceConfig & SeatConfig): Promise<string | undefined> {
  const [first] = [...sourcePeers, ...sourceEndpoints];
  if (first === undefined) return undefined;
  const host = new URL(urlOf(first)).hostname.replace(/^\[|\]$/g, '');
  const socket = createSocket(isIP(host) === 6 ? 'udp6' : 'udp4');
  try {
    socket.connect(ANY_PORT, host);
    await once(socket, 'connect');
    return socket.address().address;
  } catch {
    // No such name, or no way there: that is for the next checks to say.
    return undefined;
  } finally {
    socket.close();
  }
}

/**
 * Warns when certificates are given but the peer port has no TLS. That is no error: a proxy in front of us may terminate
 * TLS, and the certificates are also shown to the members that we dial.
 */
export function lookAtPeerPort(config: SeatConfig): readonly Finding[] {
  const { peerCertFile, peerTrustedCaFile, listenPeerUrls } = config;
  const file = peerCertFile ?? peerTrustedCaFile;
  if (file === undefined || listenPeerUrls.some(url => url.startsWith('https:'))) return [];
  const text = `${listenPeerUrls.join(', ')} speaks no TLS and asks nobody for a certificate, though ${file} is given`;
  return [warning('peer port', 'PEER_PORT_PLAIN', text)];
}
