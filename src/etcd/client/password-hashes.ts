import type { EtcdClient } from './etcd-client.ts';

/** False for etcd 3.4, which ignores a new password's hash, and would set an empty password. */
export async function acceptsPasswordHashes(client: Pick<EtcdClient, 'status'>): Promise<boolean> {
  const { version } = await client.status();
  return typeof version === 'string' && !version.startsWith('3.4.');
}
