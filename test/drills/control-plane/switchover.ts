import type { ApiServer } from './api-server.ts';
import {
  checkControllersWork,
  checkLeaseKept,
  checkViewsAgree,
  type Results,
  requestsBetween,
} from './checks.ts';
import { differences, pluck } from './compare.ts';
import { type ControlPlane, INITIAL_REPLICAS } from './control-plane.ts';
import { leaderLease, listConfigMaps } from './workload.ts';

/** The etcd clusters swap roles and swap back. No API server or client moves, and none may notice. */
export async function switchover(plane: ControlPlane, results: Results): Promise<void> {
  const { etcd, sourceApi, standbyApi, client } = plane;
  const apiServers = [sourceApi, standbyApi];
  const leaseBefore = await leaderLease(sourceApi);
  const before = await client.report();
  const cacheListsBefore = await Promise.all(apiServers.map(cacheLists));
  const seeded = etcd.snapshotsSent;

  for (const round of [1, 2]) {
    await etcd.switchOver();
    await client.write(60);
    await checkControllersWork(plane, results, INITIAL_REPLICAS + round);
    await checkLeaseKept(plane, results, leaseBefore);
  }

  const { writer } = await client.pause();
  results.figure('acknowledged writes', writer.acknowledged);
  results.figure('slowest write in ms', writer.slowestMs);
  results.none('acknowledged writes that were lost', [
    ...writer.missing,
    ...differences(pluck(await listConfigMaps(standbyApi), 'value'), writer.expected),
  ]);
  results.none('failed writes', writer.errors.slice(before.writer.errors.length));
  await checkViewsAgree(plane, results);
  const requests = requestsBetween(before, await client.report());
  results.check(
    'the informer did not relist',
    !requests.includes('list'),
    requests.join() || 'no request',
  );
  const cacheListsAfter = await Promise.all(apiServers.map(cacheLists));
  results.check(
    "neither API server's watch caches relisted",
    cacheListsBefore.every((count, i) => count > 0 && count === cacheListsAfter[i]),
    `initializations: ${cacheListsBefore.join(' and ')}, then ${cacheListsAfter.join(' and ')}`,
  );
  const snapshots = etcd.snapshotsSent - seeded;
  results.check('snapshots sent after seeding', snapshots === 0, snapshots);
}

/** How often the API server has filled a watch cache from etcd, which makes its informers relist. */
async function cacheLists(api: ApiServer): Promise<number> {
  const metrics = await api.send('GET', '/metrics');
  const samples = metrics.matchAll(/^apiserver_watch_cache_initializations_total\S* (\d+)$/gm);
  return [...samples].reduce((sum, [, count]) => sum + Number(count), 0);
}
