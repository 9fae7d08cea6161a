import { type SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import { utf8ToByteString } from '../../base/model/bytes.ts';
import type { Context } from '../../config/context.ts';
import { openDestinationClient } from '../../config/destination-client.ts';
import { openSourceClient } from '../../config/source-client.ts';
import { askEachEndpoint } from '../../etcd/client/each-endpoint.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { toId, toNumber } from '../../etcd/client/int64.ts';
import { keysUnder } from '../../etcd/client/prefix.ts';
import type { Checkpoint } from '../writer/types.ts';
import { checkpointsAmong, pairReversed, wayBack } from './upstream.ts';

/*
 * Who else writes to either side. Two histories are never merged, and nothing goes round in a circle. Read this file, then
 * upstream-watch.ts.
 */

/** Deadline for each member of either side: a start does not wait for one that is away. */
const DEADLINE_MS = 2_000;

/** The checkpoints that a cluster holds, which show who writes to it. */
export interface Writers {
  /** ID of the cluster that answered. */
  readonly clusterId: bigint;
  /** That cluster's revision. */
  readonly revision: number;
  readonly checkpoints: readonly Checkpoint[];
}

/** Reads all checkpoints under a prefix, linearizably. Errors: those of the client. */
export async function readWriters(
  client: Pick<EtcdClient, 'range'>,
  checkpointPrefix: string,
): Promise<Writers> {
  const prefix = utf8ToByteString(checkpointPrefix);
  const { header, kvs } = await client.range(keysUnder(prefix));
  return {
    clusterId: toId(header?.cluster_id),
    revision: toNumber(header?.revision),
    checkpoints: checkpointsAmong(kvs ?? [], prefix),
  };
}

/** True when the destination was promoted from this source: the other direction is then the intended way back. Pure. */
export function isCutOver(source: Writers, destination: Writers): boolean {
  return destination.checkpoints.some(
    ({ clusterId, promoted }) => clusterId === source.clusterId && promoted !== undefined,
  );
}

/**
 * Looks whether what we write at the destination would come back to the source, before a seat is taken or anything is
 * written. Returns why that can't be told, when a side does not answer, or our user may not read there: whoever goes on
 * then learns it from the source's log (see UpstreamWatch).
 *
 * Errors: PAIR_REVERSED, CONFIG_FILE, those of TlsSource.
 */
export async function refuseReversed(context: Context): Promise<SyncerError | undefined> {
  const { config, logger } = context;
  const { sourceEndpoints, destEndpoints, checkpointPrefix } = config;
  // Without endpoints there is nobody to ask; --dest-is-clone declares a chain.
  if (sourceEndpoints.length === 0 || config.destIsClone) return undefined;
  const limits = { deadlineMs: DEADLINE_MS };
  using source = await openSourceClient(context, limits);
  using destination = await openDestinationClient(context, limits);
  try {
    const [from, to] = await Promise.all([
      askEachEndpoint(sourceEndpoints, () => readWriters(source, checkpointPrefix)),
      askEachEndpoint(destEndpoints, () => readWriters(destination, checkpointPrefix)),
    ]);
    const found = wayBack(from.checkpoints, to.clusterId);
    if (found === undefined || isCutOver(from, to)) return undefined;
    throw pairReversed(found, to.clusterId, checkpointPrefix);
  } catch (error) {
    const reason = toSyncerError(error);
    if (reason.code === 'PAIR_REVERSED') throw reason;
    logger.debug({ code: reason.code, reason: reason.message }, 'could not look for a way back');
    return reason;
  }
}
