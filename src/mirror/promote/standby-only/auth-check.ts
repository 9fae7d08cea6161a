import type { Config } from '../../../config/options.ts';
import type { EtcdClient } from '../../../etcd/client/etcd-client.ts';

/** The held changes are lost with the data directory, but a login for the primary hints at this one. */
export async function warnIfAuthIsOff(client: EtcdClient, config: Config): Promise<string[]> {
  const isExpected = config.auth === 'replicate' && config.sourceUser !== undefined;
  if (!isExpected || (await client.isAuthEnabled())) return [];
  return [
    'auth is disabled at the standby, although etcd-syncer has a login for the primary: if the primary has auth enabled, run `etcdctl auth enable` at the standby once it is promoted',
  ];
}
