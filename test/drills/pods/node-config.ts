// The configuration files of the node's daemons.
import { SANDBOX_IMAGE } from './images.ts';
import { CNI_PLUGINS } from './tools.ts';

export const NODE_ADDRESS = '192.0.2.1';
export const CONTAINERD_SOCKET = '/run/containerd/containerd.sock';

/** Each pod has a link of its own to the node, which routes between them. */
export function cniConfig(): object {
  const ipam = {
    type: 'host-local',
    ranges: [[{ subnet: '10.244.0.0/24' }], [{ subnet: 'fd00:244::/64' }]],
    routes: [{ dst: '0.0.0.0/0' }, { dst: '::/0' }],
  };
  return { cniVersion: '0.4.0', name: 'pods', plugins: [{ type: 'ptp', ipam }] };
}

export function containerdConfig(cniConfigDir: string): string {
  return `version = 2
disabled_plugins = ["io.containerd.internal.v1.opt"]

[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "${SANDBOX_IMAGE}"
# When memory runs out, no pod is to be spared at the expense of the host's processes.
restrict_oom_score_adj = true
# Profiles would be loaded into the host's kernel.
disable_apparmor = true

[plugins."io.containerd.grpc.v1.cri".cni]
bin_dir = "${CNI_PLUGINS}"
conf_dir = "${cniConfigDir}"
`;
}

/** Makes a kubelet take the host as it is. */
export const GUEST_KUBELET: object = {
  apiVersion: 'kubelet.config.k8s.io/v1beta1',
  kind: 'KubeletConfiguration',
  makeIPTablesUtilChains: false,
  protectKernelDefaults: true,
  oomScoreAdj: 0,
  failSwapOn: false,
  failCgroupV1: false,
  // The host's disk may be nearly full, and a deleted image could not be pulled again.
  evictionHard: { 'nodefs.available': '0%' },
  imageGCHighThresholdPercent: 100,
};

export function kubeletConfig(clientCAFile: string): object {
  return {
    ...GUEST_KUBELET,
    containerRuntimeEndpoint: `unix://${CONTAINERD_SOCKET}`,
    authentication: { x509: { clientCAFile } },
    clusterDNS: [NODE_ADDRESS],
    clusterDomain: 'cluster.local',
    resolvConf: '',
    volumePluginDir: '/var/lib/volume-plugins',
  };
}

/** As in most clusters, a pod's old address, or the absence of one, is cached for 30 s. No other name exists. */
export function corefile(kubeconfig: string): string {
  return `cluster.local in-addr.arpa ip6.arpa {
  bind ${NODE_ADDRESS}
  cache 30
  kubernetes {
    kubeconfig ${kubeconfig} admin
    ttl 30
  }
}
. {
  bind ${NODE_ADDRESS}
  template ANY ANY {
    rcode NXDOMAIN
  }
}
`;
}
