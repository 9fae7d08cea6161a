import { SyncerError } from '../../base/errors/errors.ts';
import { hasTlsFiles } from '../../base/tls/tls-files.ts';
import { type ConnectOptions, destinationCluster, sourceCluster } from '../../clusters/cluster.ts';
import type { OpenDestination } from '../../clusters/primary/pair-access.ts';
import type { Context } from '../../config/context.ts';
import { tlsFilesOf } from '../../config/load.ts';
import { modeFacts } from '../../config/mode-facts.ts';
import type { Config } from '../../config/options.ts';
import { reverseConfig } from '../../config/reverse.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { toId } from '../../etcd/client/int64.ts';
import type { Primary } from './duty.ts';

/** Returns options whose source is the primary, for the code that guards its members during a download. */
export function towardsPrimary(config: Config, { side }: Pick<Primary, 'side'>): Config {
  if (side === 'source') return config;
  if (!modeFacts(config).sharesCredentials) return reverseConfig(config);
  const own = tlsFilesOf('dest', config);
  const { ca, cert, key } = hasTlsFiles(own) ? own : tlsFilesOf('source', config);
  // Without endpoints, it asks the members at the URLs that they advertise, and sends no password.
  return { ...config, sourceEndpoints: [], sourceCacert: ca, sourceCert: cert, sourceKey: key };
}

/**
 * Returns a client that is bound to this cluster ID. The caller closes it.
 *
 * @param context in the pair's current direction
 */
export async function connectPrimary(
  context: Context,
  { clusterId, side }: Pick<Primary, 'clusterId' | 'side'>,
  openDestination: OpenDestination | undefined,
  options: ConnectOptions = {},
): Promise<EtcdClient> {
  if (side === 'source') return await sourceCluster(context).connect({ ...options, clusterId });
  if (openDestination === undefined)
    return await destinationCluster(context).connect({ ...options, clusterId });
  using opened = new DisposableStack();
  const { client } = opened.use(await openDestination(context));
  const found = toId((await client.status()).header?.cluster_id);
  if (found !== clusterId) {
    const text = `${client.endpoint} leads to cluster ${found.toString(16)}, not to the promoted cluster ${clusterId.toString(16)}`;
    throw new SyncerError('PEER_CLUSTER_MISMATCH', text);
  }
  return client.withEndpoints(client.endpoints).owning(opened.move());
}
