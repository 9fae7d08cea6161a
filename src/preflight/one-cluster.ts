import { type Finding, failed } from '../base/errors/finding.ts';
import { compareEndpoints } from '../config/compare-endpoints.ts';
import type { Side } from '../config/load.ts';
import type { SourcePreflightOptions } from './options.ts';

const CHECKS = { source: 'source endpoints', dest: 'destination endpoints' } as const;

/** Endpoints that do not respond are left to other checks. */
export async function checkOneCluster(
  side: Side,
  options: SourcePreflightOptions,
): Promise<readonly Finding[]> {
  const mismatch = await compareEndpoints(side, options, options.signal);
  return mismatch === undefined ? [] : [failed(CHECKS[side], 'CONFIG_INVALID', mismatch)];
}
