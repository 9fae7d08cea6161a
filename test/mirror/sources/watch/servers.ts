import type { EtcdCluster } from '../../../kit/cluster.ts';
import { until } from '../../../kit/until.ts';

/** Puts each key in a revision of its own. */
export async function putAll(cluster: EtcdCluster, ...keys: readonly string[]): Promise<void> {
  for (const key of keys) await cluster.etcdctl(['put', key, 'x']);
}

export async function keysOf(cluster: EtcdCluster, prefix: string): Promise<string[]> {
  const printed = await cluster.etcdctl(['get', prefix, '--prefix', '--keys-only']);
  return printed.split('\n').filter(line => line !== '');
}

export async function waitForKey(cluster: EtcdCluster, key: string): Promise<void> {
  await until(async () => (await keysOf(cluster, key)).includes(key), `the key ${key}`, 120_000);
}

export async function compactAll(cluster: EtcdCluster): Promise<void> {
  const printed = await cluster.etcdctl(['get', 'any', '-w', 'fields']);
  await cluster.etcdctl(['compact', '--physical', /"Revision" : (\d+)/.exec(printed)?.[1] ?? '']);
}
