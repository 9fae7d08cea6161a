import { availableReleases } from './binaries.ts';
import type { EtcdBinaries } from './binaries-types.ts';

/**
 * The newest release, whose leaders are the strictest; the most widely deployed minor version; and
 * the oldest.
 */
const PREFERRED_VERSIONS = ['3.7.1', '3.5.30', '3.4.23'];

/** Set by `npm run test:all`, through `ETCD_TEST_LINES=all`. */
export const RUNS_ALL_VERSIONS = process.env.ETCD_TEST_LINES === 'all';

/**
 * The releases for suites that take minutes: a subset by default, and all of them under `npm run
 * test:all`. lines.setup.ts reports the subset when the tests start.
 */
export async function releasesForLongSuites(count = 2): Promise<readonly EtcdBinaries[]> {
  const all = await availableReleases();
  if (all.length === 0) throw new Error('no etcd binary is available: see `npm run etcd`');
  const few = all.filter(({ version }) => PREFERRED_VERSIONS.slice(0, count).includes(version));
  return RUNS_ALL_VERSIONS || few.length === 0 ? all : few;
}
