import { existsSync, readdirSync } from 'node:fs';
import { resolve } from 'node:path';
import { errorText, SyncerError } from '../errors/errors.ts';

/* Finds etcd's certificates in a folder, by the names that the usual installers give them. */

export interface KeyPair {
  readonly cert: string;
  readonly key: string;
}

/** The absolute paths of the files for a cluster's client ports, or for its peer ports. */
export interface PortFiles {
  readonly ca: string;
  readonly caKey: string | undefined;
  /** The pair that these ports are most likely to accept. It may belong to a member. */
  readonly pair: KeyPair | undefined;
}

export interface PkiFolder {
  readonly client: PortFiles;
  readonly peer: PortFiles;
}

/** File names, the best first. */
const NAMES = {
  client: {
    ca: ['ca.crt', 'server-ca.crt', 'ca.pem'],
    cert: [
      /^healthcheck-client\.crt$/, // kubeadm
      /^client\.crt$/, // k3s and RKE2
      /^admin\.crt$/, // Talos
      /^admin-.+\.pem$/, // Kubespray, on an etcd host
      /^node-.+\.pem$/, // Kubespray, on any other host
      /^tls\.crt$/, // cert-manager
      /^(server|server-client|peer)\.crt$|^member-.+\.pem$/,
    ],
  },
  peer: {
    ca: ['peer-ca.crt'],
    cert: [
      /^peer\.crt$/, // kubeadm and Talos
      /^peer-server-client\.crt$/, // k3s and RKE2
      /^member-.+\.pem$/, // Kubespray
      /^tls\.crt$/, // cert-manager
    ],
  },
} as const;

/**
 * Recognizes the folder that --source-pki or --dest-pki names. It needs only a CA's certificate.
 * Opens no file. Throws TLS_FILES.
 */
export function readPkiFolder(folder: string, side: 'source' | 'dest'): PkiFolder {
  const names = listNames(folder, side);
  const pathOf = (name: string): string => resolve(folder, name);
  const hasKey = (name: string): boolean => names.includes(keyNameOf(name));
  const filesFor = (port: keyof PkiFolder): PortFiles => {
    const ca = [...NAMES[port].ca, ...NAMES.client.ca].find(name => names.includes(name));
    if (ca === undefined) throw unknownLayout(folder, side);
    const cert = NAMES[port].cert
      .flatMap(form => names.filter(name => form.test(name)))
      .find(hasKey);
    return {
      ca: pathOf(ca),
      caKey: hasKey(ca) ? pathOf(keyNameOf(ca)) : undefined,
      pair: cert === undefined ? undefined : { cert: pathOf(cert), key: pathOf(keyNameOf(cert)) },
    };
  };
  return { client: filesFor('client'), peer: filesFor('peer') };
}

export function hasAuthority(folder: string): boolean {
  return NAMES.client.ca.some(name => existsSync(resolve(folder, name)));
}

export function keyNameOf(certificate: string): string {
  return certificate.replace(/\.pem$/, '-key.pem').replace(/\.crt$/, '.key');
}

function listNames(folder: string, side: string): string[] {
  try {
    return readdirSync(folder).sort();
  } catch (error) {
    const text = `cannot read the folder of --${side}-pki: ${errorText(error)}`;
    throw new SyncerError('TLS_FILES', text, {}, { cause: error });
  }
}

function unknownLayout(folder: string, side: string): SyncerError {
  const text = `${folder} has no ca.crt (kubeadm, Talos, cert-manager), server-ca.crt (k3s, RKE2) or ca.pem (Kubespray): correct --${side}-pki, or name the files with --${side}-cacert, --${side}-cert and --${side}-key instead`;
  return new SyncerError('TLS_FILES', text);
}
