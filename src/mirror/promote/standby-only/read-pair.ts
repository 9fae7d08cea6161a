import { toSyncerError } from '../../../base/errors/errors.ts';
import type { Side } from '../../../base/model/side.ts';
import { unseen } from '../../../clusters/primary/decide.ts';
import { PairAccess } from '../../../clusters/primary/pair-access.ts';
import { readClusterView } from '../../../clusters/primary/read.ts';
import type { ClusterReading, PairReading } from '../../../clusters/primary/roles.ts';
import type { Context } from '../../../config/context.ts';
import type { EtcdClient } from '../../../etcd/client/etcd-client.ts';

/** Reads both clusters of a mirror. Rejects only if the signal is aborted. */
export async function readMirrorPair(context: Context, signal: AbortSignal): Promise<PairReading> {
  using access = new PairAccess(context);
  const examine = async (client: EtcdClient): Promise<ClusterReading> => {
    const { members } = await client.memberList();
    const view = await readClusterView(client, context.config.checkpointPrefix, { members });
    return { view, clientUrls: members.flatMap(({ clientURLs }) => clientURLs ?? []) };
  };
  const read = async (side: Side): Promise<ClusterReading> => {
    if (side === 'source' && !access.hasSource) return { view: unseen(), clientUrls: [] };
    try {
      return await access.use(side, examine, signal);
    } catch (error) {
      signal.throwIfAborted();
      return { view: unseen(), clientUrls: [], error: toSyncerError(error) };
    }
  };
  const [source, destination] = await Promise.all([read('source'), read('destination')]);
  // Only a failback makes the source a standby, and that leaves a record. Any checkpoint is a copier's.
  const follows = source.view.records.length > 0 ? source.view.follows : [];
  return { source: { ...source, view: { ...source.view, follows } }, destination };
}
