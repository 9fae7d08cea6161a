import { generateKeyPairSync } from 'node:crypto';
import { Authority, type CertificateFolder, type CertificatePaths } from '../../kit/certs.ts';

/** A certificate, its key, and the CA file that verifies the other side. */
export interface Identity extends CertificatePaths {
  readonly ca: string;
}

/** The etcd certificates that kubeadm creates at one site, and one for etcd-syncer. */
export interface EtcdPki {
  readonly server: Identity;
  readonly peer: Identity;
  readonly apiServerClient: Identity;
  readonly healthcheckClient: Identity;
  readonly syncer: Identity;
}

/** The credentials that both sites share, because they serve one Kubernetes cluster. */
export interface ClusterPki {
  readonly apiServer: Identity;
  readonly admin: Identity;
  readonly controllerManager: Identity;
  readonly serviceAccountKey: string;
}

const CLIENT_ONLY = { hosts: [], uses: ['clientAuth'] } as const;

export async function createEtcdPki(folder: CertificateFolder, site: string): Promise<EtcdPki> {
  // kubeadm gives the CA of every site this same name.
  const authority = await Authority.create('etcd-ca');
  const ca = folder.write(`${site}-etcd-ca.crt`, authority.pem);
  const issue = async (name: string, options = {}): Promise<Identity> => ({
    ca,
    ...(await folder.issue(authority, `${site}-${name}`, { name, ...options })),
  });
  return {
    server: await issue('server'),
    peer: await issue('peer'),
    apiServerClient: await issue('kube-apiserver-etcd-client', CLIENT_ONLY),
    healthcheckClient: await issue('kube-etcd-healthcheck-client', CLIENT_ONLY),
    syncer: await issue('etcd-syncer'),
  };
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

/** etcd's flags for one port, such as `--peer-cert-file` for the prefix `peer-`. etcd-syncer's peer flags match. */
export function tlsFlags(prefix: string, { ca, cert, key }: Identity): string[] {
  return [
    `--${prefix}trusted-ca-file=${ca}`,
    `--${prefix}cert-file=${cert}`,
    `--${prefix}key-file=${key}`,
  ];
}

/** etcdctl's flags, or with the prefix `source-` those of etcd-syncer. */
export function clientFlags(prefix: string, { ca, cert, key }: Identity): string[] {
  return [`--${prefix}cacert=${ca}`, `--${prefix}cert=${cert}`, `--${prefix}key=${key}`];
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
