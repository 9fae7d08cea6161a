import { toSyncerError } from '../../../base/errors/errors.ts';
import { utf8ToByteString } from '../../../base/model/bytes.ts';
import type { Side } from '../../../base/model/side.ts';
import { PairAccess } from '../../../clusters/primary/pair-access.ts';
import { readCluster } from '../../../clusters/primary/read.ts';
import { type ClusterReading, type PairReading, UNREAD } from '../../../clusters/primary/roles.ts';
import type { Context } from '../../../config/context.ts';
import type { EtcdClient } from '../../../etcd/client/etcd-client.ts';
import { isSourceTheStandby } from './find-standby.ts';
import { listRecords } from './record.ts';

/** Reads both clusters of a mirror. Rejects only if the signal is aborted. */
export async function readMirrorPair(context: Context, signal: AbortSignal): Promise<PairReading> {
  const { checkpointPrefix } = context.config;
  using access = new PairAccess(context);
  const read = async (side: Side): Promise<ClusterReading> => {
    if (side === 'source' && !access.hasSource) return UNREAD;
    try {
      return await access.use(side, client => readCluster(client, checkpointPrefix), signal);
    } catch (error) {
      signal.throwIfAborted();
      return { ...UNREAD, error: toSyncerError(error) };
    }
  };
  const [source, destination] = await Promise.all([read('source'), read('destination')]);
  const { follows, records } = source.view;
  if (destination.error === undefined || follows.length === 0 || records.length > 0)
    return { source, destination };
  // The destination's ID is unknown, so the source's checkpoint may be a copier's.
  const isStandby = async (client: EtcdClient): Promise<boolean> =>
    isSourceTheStandby(await listRecords(client, utf8ToByteString(checkpointPrefix)), undefined);
  try {
    if (await access.use('source', isStandby, signal)) return { source, destination };
    return { source: { ...source, view: { ...source.view, follows: [] } }, destination };
  } catch (error) {
    signal.throwIfAborted();
    return { source: { ...UNREAD, error: toSyncerError(error) }, destination };
  }
}
