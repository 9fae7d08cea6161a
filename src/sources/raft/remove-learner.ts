import { SyncerError } from '../../base/errors/errors.ts';
import type { Context } from '../../config/context.ts';
import { requireEndpoints } from '../../config/required.ts';
import { openSourceClient } from '../../config/source-client.ts';
import { askEachEndpoint } from '../../etcd/client/each-endpoint.ts';
import { toId, toNumber } from '../../etcd/client/int64.ts';
import type { Identity } from '../../storage/data-dir/identity.ts';
import { removeMember } from './source-members.ts';

interface LeftSeat {
  readonly memberId: bigint;
  /** True when the seat was still a member until this call. */
  readonly wasThere: boolean;
}

interface RemovedSeat {
  readonly wasThere: boolean;
  /** The source's revision after the removal. */
  readonly revision: number;
}

/**
 * Removes the seat of the data directory from the source, through its client API: that works whether or not
 * a replicator is running.
 *
 * Errors: DATA_DIR when the directory belongs to no seat, CONFIG_INVALID without --source-endpoints,
 * SOURCE_CLUSTER_MISMATCH, those of the client.
 */
export async function leaveSeat(context: Context): Promise<LeftSeat> {
  const { config } = context;
  const identity = await config.dataDir.identity.read();
  if (identity === undefined) {
    throw new SyncerError('DATA_DIR', `${config.dataDir} belongs to no seat`);
  }
  requireEndpoints('source', config);
  const { wasThere } = await removeSeat(context, identity);
  return { memberId: identity.memberId, wasThere };
}

/**
 * Has the source remove a seat, unless an earlier attempt has already done so.
 *
 * Errors: SOURCE_CLUSTER_MISMATCH, those of openSourceClient and the client.
 */
export async function removeSeat(
  context: Context,
  { clusterId, memberId }: Pick<Identity, 'clusterId' | 'memberId'>,
): Promise<RemovedSeat> {
  using client = await openSourceClient(context);
  const { endpoints } = client;
  const wasThere = await askEachEndpoint(endpoints, () => removeMember(client, memberId));
  const { header } = await askEachEndpoint(endpoints, () => client.status());
  const answered = toId(header?.cluster_id);
  if (answered === clusterId) return { wasThere, revision: toNumber(header?.revision) };
  // Another cluster also answers "member not found", while the seat still exists in the right one.
  throw new SyncerError(
    'SOURCE_CLUSTER_MISMATCH',
    `the seat is in cluster ${clusterId.toString(16)}, --source-endpoints are those of ${answered.toString(16)}`,
  );
}
