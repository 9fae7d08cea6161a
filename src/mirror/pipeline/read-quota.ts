import type { Context } from '../../config/context.ts';
import { reverseConfig } from '../../config/reverse.ts';
import { DatabaseSizes } from '../../download/database-sizes.ts';
import { toId } from '../../etcd/client/int64.ts';
import type { etcdserverpb as pb } from '../../etcd/wire/generated/rpc.js';

/** Returns the quota of the standby member that sent this status, if it reports one. */
export async function readQuota(
  context: Context,
  { header, dbSizeQuota }: pb.StatusResponse,
): Promise<number | undefined> {
  if (Number(dbSizeQuota) > 0) return Number(dbSizeQuota);
  using sizes = await DatabaseSizes.open({ ...context, config: reverseConfig(context.config) });
  const [size] = await sizes.read([{ id: toId(header?.member_id), clientUrls: [] }]);
  return size?.quotaBytes;
}
