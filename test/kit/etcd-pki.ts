import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  Authority,
  type CertificateFolder,
  type CertificateOptions,
  type CertificatePaths,
} from './certs.ts';
import type { ClusterTls } from './cluster.ts';
import type { ReplicaPairOptions } from './replica-pair.ts';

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

export const CLIENT_ONLY = { hosts: [], uses: ['clientAuth'] } as const;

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

export function memberTls({ server, peer }: Pick<EtcdPki, 'server' | 'peer'>): ClusterTls {
  return {
    client: ['--client-cert-auth', ...tlsFlags('', server)],
    peer: ['--peer-client-cert-auth', ...tlsFlags('peer-', peer)],
  };
}

/** The options of a pair with mutual TLS on every port. */
export function pairTls(source: EtcdPki, standby: EtcdPki) {
  return {
    tls: memberTls(source),
    standbyTls: memberTls(standby),
    ctlFlags: clientFlags('', source.healthcheckClient),
    standbyCtlFlags: clientFlags('', standby.healthcheckClient),
    syncerOptions: { scheme: 'https' },
    syncerArgs: [
      ...clientFlags('source-', source.syncer),
      ...clientFlags('dest-', standby.syncer),
      ...tlsFlags('peer-', source.syncer),
      ...tlsFlags('standby-peer-', standby.syncer),
    ],
  } satisfies Partial<ReplicaPairOptions>;
}

/**
 * Writes a folder like kubeadm's /etc/kubernetes/pki/etcd, and returns the options of a cluster that
 * uses it as kubeadm's manifest does.
 */
export async function createKubeadmFolder(
  dir: string,
  sharedAuthority?: Authority,
): Promise<{ tls: ClusterTls; ctlFlags: string[] }> {
  const authority = sharedAuthority ?? (await Authority.create('etcd-ca'));
  mkdirSync(dir, { recursive: true });
  const write = (file: string, pem: string): string => {
    writeFileSync(join(dir, file), pem, { mode: 0o600 });
    return join(dir, file);
  };
  const ca = write('ca.crt', authority.pem);
  write('ca.key', authority.keyPem);
  const issue = async (file: string, options: CertificateOptions): Promise<Identity> => {
    const { cert, key } = await authority.issue(options);
    return { ca, cert: write(`${file}.crt`, cert), key: write(`${file}.key`, key) };
  };
  const server = await issue('server', { name: 'control-plane' });
  const peer = await issue('peer', { name: 'control-plane' });
  const name = 'kube-etcd-healthcheck-client';
  const client = await issue('healthcheck-client', { name, ...CLIENT_ONLY });
  return { tls: memberTls({ server, peer }), ctlFlags: clientFlags('', client) };
}
