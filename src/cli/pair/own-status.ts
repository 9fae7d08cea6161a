import { SyncerError } from '../../base/errors/errors.ts';
import type { Config } from '../../config/options.ts';
import type { RunningSyncer } from '../../server/admin-client.ts';
import type { Status } from '../../server/status/status.ts';

/**
 * Returns the status of the pair that a configuration file names. Throws STATUS_UNREACHABLE if its
 * service is down, also if another pair's listens at the same port. It contacts neither cluster.
 */
export async function fetchOwnStatus(
  running: Pick<RunningSyncer, 'call' | 'url'>,
  { config: file, httpUrl, dataDir }: Config,
): Promise<Status> {
  // A user who cannot read the data directory relies on the port.
  const { source, dest } = (await dataDir.clusterIds.read().catch(() => undefined)) ?? {};
  // For any other user, the port responds only if a different process has it, which gets no token.
  const asOperator = httpUrl !== undefined || source === undefined ? 'if-possible' : false;
  const status = (await running.call({ path: '/status?fresh', asOperator })) as Status;
  const usesSocket = running.url.startsWith('unix:');
  if (usesSocket || file === undefined || httpUrl !== undefined) return status;
  if (source === undefined || dest === undefined) return status;
  const isOwn = (id = '0'): boolean => ['0', source.cluster_id, dest.cluster_id].includes(id);
  if (isOwn(status.source.cluster_id) && isOwn(status.destination.cluster_id)) return status;
  const text = `no etcd-syncer is running in ${dataDir}, and the one at ${running.url} serves another pair`;
  throw new SyncerError('STATUS_UNREACHABLE', text);
}
