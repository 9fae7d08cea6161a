import { ownEndpoints } from '../../clusters/identity.ts';
import { type OptionPrefix, tlsFilesOf } from '../../config/load.ts';
import type { Config } from '../../config/options.ts';
import { urlOf } from '../../etcd/client/endpoint-url.ts';
import type { MemberTls } from './compare.ts';
import { type ClusterAccess, observeMembers } from './observe.ts';
import { assessClientTrust, type ClientTrust } from './rejection.ts';

/**
 * Tests whether a client of the primary could connect to the standby. etcd-syncer's own files for the
 * primary stand in for the clients', which it does not have. Throws TLS_FILES.
 */
export async function probeClientTrust(config: Config): Promise<ClientTrust> {
  const { primary, standby } = await observePair(config);
  return assessClientTrust(primary, standby);
}

/** Tries etcd-syncer's files for the primary at the members of both clusters. Throws TLS_FILES. */
export async function observePair(
  config: Config,
): Promise<Record<'primary' | 'standby', MemberTls[]>> {
  const pair = {
    ...config,
    destEndpoints: [...(config.reversedEndpoints ?? config.destEndpoints)],
  };
  const accessTo = (side: OptionPrefix): ClusterAccess => ({
    endpoints: ownEndpoints(side, pair).map(urlOf),
    files: tlsFilesOf(side, config),
  });
  const [primary, standby] = [accessTo('source'), accessTo('dest')];
  const members = await observeMembers([primary, standby], [primary.files]);
  const count = primary.endpoints.length;
  return { primary: members.slice(0, count), standby: members.slice(count) };
}
