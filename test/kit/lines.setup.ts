import { findZooKeeper, NEWEST_ZOOKEEPER } from '../sources/zookeeper/kit/jars.ts';
import { ensureAllBinaries } from './binaries.ts';
import { RUNS_ALL_VERSIONS, releasesForLongSuites } from './releases.ts';

/**
 * Before the first test, prints which etcd and ZooKeeper versions are tested and which are skipped.
 */
export default async function printVersions(): Promise<void> {
  const results = await ensureAllBinaries();
  const available: string[] = [];
  for (const result of results) {
    if ('binaries' in result) available.push(result.binaries.version);
    else {
      const reason = result.reason.split('\n')[0] ?? '';
      console.log(`etcd ${result.wanted.version}: NOT RUN, unavailable: ${reason}`);
    }
  }
  console.log(`etcd ${available.join(', ')}: run`);
  const missing = await findZooKeeper();
  const outcome =
    missing === undefined ? 'run' : `NOT RUN except on recorded streams, unavailable: ${missing}`;
  console.log(`ZooKeeper ${NEWEST_ZOOKEEPER}: ${outcome}`);
  if (RUNS_ALL_VERSIONS) return;
  const few = (await releasesForLongSuites(3)).map(({ version }) => version);
  console.log(
    `long suites run on ${few.join(' or ')} only, and some tests are skipped: npm run test:all runs everything`,
  );
}
