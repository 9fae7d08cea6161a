import type { Context } from '../../config/context.ts';
import { assumedQuota } from '../../download/transfer-limit.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { toNumber } from '../../etcd/client/int64.ts';
import { isCompacted } from '../../etcd/client/is-compacted.ts';
import { readQuota } from '../pipeline/read-quota.ts';

/* What a mirror's promotion has to check under --skip-compaction. */

/** Covers what is written between two chances to compact. */
const HEADROOM_BYTES = 256 * 1024 ** 2;

/** A primary that rejects writes would be worse than cancelled watches. */
export async function isNearQuota(context: Context, client: EtcdClient): Promise<boolean> {
  const status = await client.status();
  const bytes = toNumber(status.dbSizeInUse);
  const quotaBytes = await readQuota(context, status);
  return bytes + HEADROOM_BYTES > assumedQuota({ bytes, quotaBytes });
}

/**
 * Warns if the standby cancels a watch that the source would have served.
 *
 * @param revision the oldest that the source is known to have kept
 */
export async function warnIfCompacted(
  { config }: Pick<Context, 'config'>,
  client: EtcdClient,
  revision: number,
): Promise<string[]> {
  if (!(await isCompacted(client, Buffer.from(config.checkpointPrefix), revision))) return [];
  return [
    'the standby is compacted beyond revisions that the primary has kept, so a watch that resumes from one of those is cancelled despite --skip-compaction: after the switch, restart the clients that report a compacted revision or do not see changes, proxies first',
  ];
}
