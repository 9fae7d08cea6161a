import { generateKeyPairSync } from 'node:crypto';
import { Authority, type CertificateFolder } from '../../kit/certs.ts';
import { CLIENT_ONLY, type Identity } from '../../kit/etcd-pki.ts';

/** The credentials that both sites share, because they serve one Kubernetes cluster. */
export interface ClusterPki {
  readonly apiServer: Identity;
  readonly admin: Identity;
  readonly controllerManager: Identity;
  readonly serviceAccountKey: string;
}

export async function createClusterPki(folder: CertificateFolder): Promise<ClusterPki> {
  const authority = await Authority.create('kubernetes');
  const ca = folder.write('ca.crt', authority.pem);
  const issue = async (file: string, name: string, options: object): Promise<Identity> => ({
    ca,
    ...(await folder.issue(authority, file, { name, ...options })),
  });
  const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
  const pem = privateKey.export({ type: 'pkcs8', format: 'pem' }).toString();
  return {
    apiServer: await issue('apiserver', 'kube-apiserver', { uses: ['serverAuth'] }),
    admin: await issue('admin', 'kubernetes-super-admin, O=system:masters', CLIENT_ONLY),
    controllerManager: await issue('controllers', 'system:kube-controller-manager', CLIENT_ONLY),
    serviceAccountKey: folder.write('sa.key', pem),
  };
}

/** Returns the path of the new file. */
export function writeKubeconfig(
  folder: CertificateFolder,
  name: string,
  server: string,
  { ca, cert, key }: Identity,
): string {
  const config = {
    apiVersion: 'v1',
    kind: 'Config',
    'current-context': name,
    contexts: [{ name, context: { cluster: name, user: name } }],
    clusters: [{ name, cluster: { server, 'certificate-authority': ca } }],
    users: [{ name, user: { 'client-certificate': cert, 'client-key': key } }],
  };
  return folder.write(`${name}.conf`, JSON.stringify(config));
}
