import { existsSync } from 'node:fs';
import { findProgram } from '../../kit/find-program.ts';

const PROGRAMS = [
  'buildah',
  'containerd',
  'coredns',
  'ctr',
  'helm',
  'kube-apiserver',
  'kube-controller-manager',
  'kube-proxy',
  'kube-scheduler',
  'kubectl',
  'kubelet',
  'nft',
  'runc',
] as const;

type Program = (typeof PROGRAMS)[number] | 'kubeadm';

/** Where the plugins' own releases, Debian and Fedora put them. */
export const CNI_PLUGINS = ['/opt/cni/bin', '/usr/lib/cni', '/usr/libexec/cni'].find(dir =>
  existsSync(`${dir}/ptp`),
);

/** A variable such as KUBE_PROXY_BIN overrides the PATH. */
function find(name: Program): string | undefined {
  return findProgram(`${name.toUpperCase().replaceAll('-', '_')}_BIN`, [name]);
}

export function program(name: Program): string {
  return find(name) ?? name;
}

export function missingPrograms(needed: readonly Program[] = PROGRAMS): string[] {
  const missing = needed.filter(name => find(name) === undefined);
  return CNI_PLUGINS === undefined ? [...missing, 'the CNI plugins'] : missing;
}
