import type { TestProject } from 'vitest/node';
import { NEWEST_ZOOKEEPER, zooKeeperJars } from '../mirror/sources/zookeeper/kit/jars.ts';
import { availableReleases, ensureAllBinaries, HOW_TO_PROVIDE_ETCD } from './binaries.ts';
import { TIER } from './tiers.ts';

/** Fetches the servers once, before the first test, and records those that are unavailable. */
export default async function fetchServers(project: TestProject): Promise<void> {
  const versions = (await availableReleases()).map(({ version }) => version);
  console.log(`testing with etcd ${versions.join(', ')}`);
  const results = TIER === 'quick' ? [] : await ensureAllBinaries();
  project.provide(
    'unavailable',
    results.flatMap(result =>
      'reason' in result
        ? `tests with etcd ${result.wanted.version} (${firstLine(result.reason)}). ${HOW_TO_PROVIDE_ETCD}`
        : [],
    ),
  );

  const zooKeeper = project.config.tags?.find(({ name }) => name === 'zookeeper');
  if (zooKeeper === undefined || zooKeeper.skip) return;
  await zooKeeperJars(NEWEST_ZOOKEEPER).catch((error: unknown) => {
    zooKeeper.skip = true;
    zooKeeper.description = `ZooKeeper from Maven Central (${firstLine(String(error))})`;
  });
}

function firstLine(text: string): string {
  return text.split('\n')[0] ?? '';
}
