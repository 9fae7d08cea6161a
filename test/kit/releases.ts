import { availableReleases } from './binaries.ts';
import type { EtcdBinaries } from './binaries-types.ts';
import { atNight } from './nightly.ts';

/**
 * The newest release, whose leaders are the strictest; the most widely deployed minor version; and
 * the oldest.
 */
const PREFERRED_VERSIONS = ['3.7.1', '3.5.30', '3.4.23'];

/** The releases for suites that take minutes: a subset, or all of them in the nightly run. */
export async function releasesForLongSuites(count = 2): Promise<readonly EtcdBinaries[]> {
  const all = await availableReleases();
  if (all.length === 0) throw new Error('no etcd binary is available: see `npm run etcd`');
  const few = all.filter(({ version }) => PREFERRED_VERSIONS.slice(0, count).includes(version));
  return atNight('other-release', all) ?? (few.length === 0 ? all : few);
}
