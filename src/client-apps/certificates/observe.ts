import { fetchClientAuthorities } from '../../base/tls/client-authorities.ts';
import { allowsClientAuth } from '../../base/tls/own-certificate.ts';
import { loadTlsFiles, type TlsFiles, type TlsMaterial } from '../../base/tls/tls-files.ts';
import { tryHandshake } from '../../base/tls/tls-probe.ts';
import type { MemberTls } from './compare.ts';

/** A cluster's client URLs, and the files with which etcd-syncer connects to them. */
export interface ClusterAccess {
  readonly endpoints: readonly string[];
  readonly files: TlsFiles;
}

interface Client {
  readonly files: TlsFiles;
  readonly material: TlsMaterial;
}

/**
 * Tries each cluster's files at the members of both, with handshakes only. It ends within seconds,
 * also if a site is lost. Throws TLS_FILES.
 *
 * @param tried the files to try instead of each cluster's
 */
export async function observeMembers(
  clusters: readonly ClusterAccess[],
  tried: readonly TlsFiles[] = clusters.map(({ files }) => files),
): Promise<MemberTls[]> {
  const clients = await Promise.all(tried.map(loadClient));
  const observed = clusters.map(async ({ endpoints, files }) => {
    const own = await loadClient(files);
    return Promise.all(endpoints.map(url => observeMember(url, own, clients)));
  });
  return (await Promise.all(observed)).flat();
}

async function loadClient(files: TlsFiles): Promise<Client> {
  return { files, material: await loadTlsFiles(files) };
}

async function observeMember(
  url: string,
  own: Client,
  clients: readonly Client[],
): Promise<MemberTls> {
  if (!url.startsWith('https:')) return { url };
  const { cert: _cert, key: _key, ...anonymous } = own.material;
  const { ca: _ca, ...identity } = own.material;
  const { certificate } = await tryHandshake(url, own.material);
  if (certificate === undefined) return { url };

  const accepts: Record<string, boolean | undefined> = {};
  const isTrustedBy: Record<string, boolean | undefined> = {};
  for (const { files, material } of clients) {
    if (files.cert !== undefined)
      accepts[`the certificate in ${files.cert}`] ??= (
        await tryHandshake(url, material)
      ).acceptsClient;
    // In TLS 1.2, a client that is rejected does not get to verify the server.
    const verifying = { ...identity, ...(material.ca && { ca: material.ca }) };
    isTrustedBy[files.ca ?? "the system's CAs"] ??= (
      await tryHandshake(url, verifying)
    ).trustsServer;
  }
  const clientAuthorities = await fetchClientAuthorities(url, own.material);
  return {
    url,
    altNames: certificate.subjectAltName ?? '',
    allowsClientAuth: allowsClientAuth(certificate),
    // etcd asks for a certificate only if it requires one, and would log the rejected handshake.
    acceptsAnonymous:
      clientAuthorities === undefined && (await tryHandshake(url, anonymous)).acceptsClient,
    clientAuthorities,
    accepts,
    isTrustedBy,
  };
}
