// What is installed on each server before the guide begins.
import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { addressOf, NAME_SERVER } from '../../kit/sites/addresses.ts';
import type { Host } from '../../kit/sites/host.ts';
import { cniConfig, containerdConfig, GUEST_KUBELET } from '../pods/node-config.ts';
import { CNI_PLUGINS, program } from '../pods/tools.ts';
import type { Disk } from './server.ts';

const ROOT = join(import.meta.dirname, '../../..');
const UNITS = '/etc/systemd/system';
export const NODE_PROGRAMS = [
  'containerd',
  'ctr',
  'kubeadm',
  'kubectl',
  'kubelet',
  'runc',
] as const;

const CONTAINERD_UNIT = `[Service]
Type=notify
ExecStart=containerd
KillMode=process
[Install]
WantedBy=multi-user.target
`;

/** As in Kubernetes' packages, except for --config-dir. */
const KUBELET_UNIT = `[Unit]
After=containerd.service
[Service]
EnvironmentFile=-/var/lib/kubelet/kubeadm-flags.env
ExecStart=kubelet --bootstrap-kubeconfig=/etc/kubernetes/bootstrap-kubelet.conf \\
  --kubeconfig=/etc/kubernetes/kubelet.conf --config=/var/lib/kubelet/config.yaml \\
  --config-dir=/etc/kubelet.d $KUBELET_KUBEADM_ARGS
Restart=always
RestartSec=10
[Install]
WantedBy=multi-user.target
`;

/** Stands in for `scp FILE... HOST:`, together with `Server.deliverTo`. */
const SCP = `#!/bin/bash
install -D -m 600 -t "/outbox/\${!#}" "\${@:1:$#-1}"
`;

/** @param images the folder that the server sees as /images */
export function diskOf(host: Host, images: string): Disk {
  const programs = NODE_PROGRAMS.map(name => [`/usr/local/bin/${name}`, program(name)]);
  return {
    files: { ...systemFiles(host), ...nodeFiles(), ...syncerFiles() },
    mounts: {
      ...Object.fromEntries(programs),
      [String(CNI_PLUGINS)]: CNI_PLUGINS,
      '/images': images,
      '/usr/bin/node': process.execPath,
      '/usr/lib/etcd-syncer': ROOT,
    },
  };
}

function systemFiles({ name, site }: Host): Disk['files'] {
  const targets = ['sysinit', 'basic', 'multi-user'];
  return {
    '/etc/hostname': name,
    '/etc/hosts': '127.0.0.1 localhost\n',
    '/etc/resolv.conf': `nameserver ${addressOf(site, 'line', NAME_SERVER)}\nsearch test\n`,
    '/etc/machine-id': `${randomBytes(16).toString('hex')}\n`,
    '/etc/os-release': readFileSync('/etc/os-release', 'utf8'),
    '/etc/passwd': 'root:x:0:0::/root:/bin/bash\n',
    '/etc/group': 'root:x:0:\n',
    '/root/.profile': '',
    '/usr/local/bin/scp': SCP,
    ...Object.fromEntries(targets.map(target => [`${UNITS}/${target}.target`, '[Unit]\n'])),
    // There is no journal.
    [`${UNITS}/service.d/log.conf`]: '[Service]\nStandardOutput=append:/var/log/%N.log\n',
  };
}

function nodeFiles(): Disk['files'] {
  return {
    [`${UNITS}/containerd.service`]: CONTAINERD_UNIT,
    [`${UNITS}/kubelet.service`]: KUBELET_UNIT,
    '/etc/containerd/config.toml': containerdConfig('/etc/cni/net.d'),
    '/etc/cni/net.d/pods.conflist': JSON.stringify(cniConfig()),
    '/etc/kubelet.d/guest.conf': JSON.stringify({ ...GUEST_KUBELET, cgroupDriver: 'cgroupfs' }),
  };
}

function syncerFiles(): Disk['files'] {
  const units = ['etcd-syncer.service', 'etcd-syncer-gateway.service'].map(unit => [
    `${UNITS}/${unit}`,
    readFileSync(join(ROOT, 'deploy/systemd', unit), 'utf8'),
  ]);
  return {
    ...Object.fromEntries(units),
    '/usr/local/bin/etcd-syncer':
      '#!/bin/sh\nexec /usr/bin/node /usr/lib/etcd-syncer/dist/cli/main.js "$@"\n',
  };
}
