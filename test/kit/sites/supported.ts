import { spawnSync } from 'node:child_process';

export const SITES_REQUIREMENT =
  'root for network namespaces, with iproute2, nftables, util-linux and Go';

const PROBE = [
  'command -v go nsenter setpriv sysctl',
  'mount --bind /etc/hosts /etc/hosts',
  'ip link add name lan type bridge',
  'ip link add name near type veth peer name far',
  'ip tuntap add dev line mode tun',
  'tc qdisc add dev line root tbf rate 1mbit burst 32k latency 1ms',
  'nft "table ip probe { chain probe { ct zone set 1; }; }"',
].join(' && ');

/** Tries each kernel feature that the sites use, in a namespace that ends with the attempt. */
export function canCreateSites(): boolean {
  return spawnSync('unshare', ['--net', '--mount', 'sh', '-c', PROBE]).status === 0;
}
