import { createPublicKey } from 'node:crypto';
import { type Finding, warning } from '../base/errors/finding.ts';
import { findKeyConflict, keyTypeOf, probeMembers } from '../base/tls/member-probe.ts';
import type { TlsMaterial } from '../base/tls/tls-context.ts';

/** Warns if the cipher suites of the members at these peer URLs may rule out the peer port's key. */
export async function checkPeerKey(
  listenUrls: readonly string[],
  peerUrls: readonly string[],
  material: TlsMaterial,
): Promise<readonly Finding[]> {
  if (material.key === undefined || !listenUrls.some(url => url.startsWith('https:'))) return [];
  const own = keyTypeOf(createPublicKey(material.key));
  const member = await findKeyConflict(own, await probeMembers(peerUrls, material), material);
  if (member === undefined) return [];
  const text = `${member.url} has an ${member.type} key and allows only some cipher suites of TLS 1.2, but etcd-syncer's peer key is ${own}. Unless its --cipher-suites include one for ${own}, it cannot connect to etcd-syncer: use a peer certificate with an ${member.type} key`;
  return [warning('peer certificate', 'TLS_PEER_CERTIFICATE', text)];
}
