import { type Finding, failed, ok, skipped, warning } from '../../base/errors/finding.ts';
import type { TlsSource } from '../../base/tls/tls.ts';
import { formatBytes } from '../../base/util/units.ts';
import type { Context } from '../../config/context.ts';
import { sourceFilterOf } from '../../config/key-filter.ts';
import {
  type DatabaseSize,
  DatabaseSizes,
  databaseSizeFromMetrics,
} from '../../download/database-sizes.ts';
import { MemberMetrics } from '../../etcd/client/member-metrics.ts';

export const QUOTA_CHECK = 'destination quota';
const RAISE = "raise the standby's --quota-backend-bytes";

type Sizes = readonly Pick<DatabaseSize, 'usedBytes' | 'quotaBytes'>[];

/** Checks that the destination has room for an etcd source's data. */
export async function checkDestinationQuota(
  context: Context,
  urls: readonly string[],
  tls: TlsSource,
): Promise<Finding> {
  const [source, destination] = await Promise.all([
    readSource(context),
    readDestination(urls, tls),
  ]);
  return evaluateQuota(source, destination, sourceFilterOf(context.config).isIdentity);
}

export function evaluateQuota(source: Sizes, destination: Sizes, hasAllKeys: boolean): Finding {
  const quota = lowestQuota(destination);
  if (quota === undefined) return skipped(QUOTA_CHECK, 'the standby does not serve /metrics');
  if (quota === Number.POSITIVE_INFINITY) return ok(QUOTA_CHECK, 'the standby has no quota');
  if (source.length === 0) return skipped(QUOTA_CHECK, 'the primary does not report its size');
  const used = Math.max(...source.map(({ usedBytes }) => usedBytes));
  const text = `the standby's quota is ${formatBytes(quota)}, and the primary uses ${formatBytes(used)}`;
  // etcd does not report the size of a prefix.
  if (used > quota && !hasAllKeys)
    return warning(QUOTA_CHECK, 'DEST_NOSPACE', `${text}: check that the replicated keys fit`);
  if (used > quota)
    return failed(
      QUOTA_CHECK,
      'DEST_NOSPACE',
      `${text}: ${RAISE}, or compact the primary if much of that is history`,
    );
  if (hasAllKeys && quota < (lowestQuota(source) ?? 0))
    return warning(QUOTA_CHECK, 'DEST_NOSPACE', `${text} but may outgrow it: ${RAISE}`);
  return ok(QUOTA_CHECK, text);
}

/** One member's alarm stops the writes of the whole cluster. */
function lowestQuota(sizes: Sizes): number | undefined {
  const quotas = sizes.flatMap(({ quotaBytes }) => quotaBytes ?? []);
  return quotas.length === 0 ? undefined : Math.min(...quotas);
}

async function readSource(context: Context): Promise<Sizes> {
  const sizes = await DatabaseSizes.open(context);
  return await sizes.readAtEndpoints().finally(() => sizes.close());
}

/** Before 3.6, only /metrics has the quota. */
async function readDestination(urls: readonly string[], tls: TlsSource): Promise<Sizes> {
  const pages = await Promise.allSettled(urls.map(url => MemberMetrics.fetch(url, tls)));
  return pages.flatMap(page =>
    page.status === 'fulfilled' ? (databaseSizeFromMetrics(page.value) ?? []) : [],
  );
}
