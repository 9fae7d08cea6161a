import { type Finding, failed } from '../base/errors/finding.ts';
import { Cluster } from '../clusters/cluster.ts';
import type { OptionPrefix } from '../config/load.ts';
import type { SourcePreflightOptions } from './options.ts';

const CHECKS = { source: 'source endpoints', dest: 'destination endpoints' } as const;

/** Endpoints that do not respond are left to other checks. */
export async function checkOneCluster(
  side: OptionPrefix,
  options: SourcePreflightOptions,
): Promise<readonly Finding[]> {
  const cluster = new Cluster(side, options);
  if (!cluster.isUnanimous) await Promise.allSettled([cluster.survey(options.signal)]);
  const { mismatch } = cluster;
  return mismatch === undefined ? [] : [failed(CHECKS[side], 'CONFIG_INVALID', mismatch)];
}
