import { type Finding, warning } from '../../../base/errors/finding.ts';
import type { Config } from '../../../config/options.ts';
import type { EtcdClient } from '../../../etcd/client/etcd-client.ts';

/** The held changes are lost with the data directory, but the standby's state hints at these. */
export async function warnOfLogins(client: EtcdClient, config: Config): Promise<Finding[]> {
  if (config.auth !== 'replicate' || config.sourceUser === undefined) return [];
  const warnings = [
    !(await client.isAuthEnabled()) &&
      warning(
        'auth',
        'AUTH_HELD',
        'auth is disabled at the standby, although etcd-syncer has a login for the primary: if the primary has auth enabled, run `etcdctl auth enable` at the standby once it is promoted',
      ),
    !(await client.supports('password-hash')) &&
      warning(
        'passwords',
        'AUTH_PASSWORD_UNKNOWN',
        'passwords cannot be copied to etcd 3.4, so a user can log in at the standby only if its password was set there, with `etcdctl user passwd USER`',
      ),
  ];
  return warnings.filter(each => each !== false);
}
