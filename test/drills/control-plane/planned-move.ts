import { setTimeout as sleep } from 'node:timers/promises';
import {
  checkControllersWork,
  checkLeaseKept,
  checkViewsAgree,
  type Results,
  requestsBetween,
} from './checks.ts';
import { differences, pluck } from './compare.ts';
import { type ControlPlane, INITIAL_REPLICAS, switchClients } from './control-plane.ts';
import type { EtcdSites } from './etcd-sites.ts';
import { leaderLease, listConfigMaps } from './workload.ts';

/** `promote` refuses for 30 s after the last direct write at the source. */
const PROMOTE_MS = 120_000;
const RETRY_MS = 5_000;

/** Clients move to the standby's API server and keep writing while the standby is promoted. They must not notice. */
export async function plannedMove(plane: ControlPlane, results: Results): Promise<void> {
  const { etcd, sourceApi, standbyApi, client } = plane;
  const leaseBefore = await leaderLease(sourceApi);
  const atSource = await client.report();

  switchClients(plane, standbyApi);
  // The switch resets connections, so a write may fail here. None may fail afterwards.
  const moved = await client.write(20);
  await sourceApi.process.stop('SIGTERM');
  await checkControllersWork(plane, results, INITIAL_REPLICAS + 1);
  await promoteWhenSourceIsIdle(etcd, results);
  await etcd.killSource();
  await client.write(60);
  await checkControllersWork(plane, results, INITIAL_REPLICAS + 2);

  const { writer } = await client.pause();
  results.figure('acknowledged writes', writer.acknowledged);
  results.figure('slowest write in ms', writer.slowestMs);
  results.none('acknowledged writes that were lost', [
    ...writer.missing,
    ...differences(pluck(await listConfigMaps(standbyApi), 'value'), writer.expected),
  ]);
  results.none('failed writes at the standby', writer.errors.slice(moved.writer.errors.length));
  await checkViewsAgree(plane, results);
  const requests = requestsBetween(atSource, await client.report());
  results.check(
    'the informer resumed its watch without a relist',
    requests.includes('watch') && !requests.includes('list'),
    requests.join(', '),
  );

  await checkLeaseKept(plane, results, leaseBefore);
}

async function promoteWhenSourceIsIdle(etcd: EtcdSites, results: Results): Promise<void> {
  const deadline = performance.now() + PROMOTE_MS;
  for (let refusals = 0; ; refusals += 1) {
    const { exitCode, status } = await etcd.promote();
    if (exitCode === 0) {
      results.figure('promotions refused for a recent write at the source', refusals);
      results.check('promote reports no loss', status.complete === true, `${status.complete}`);
      return;
    }
    const isRefused = status.error?.code === 'PROMOTE_SOURCE_WRITTEN';
    if (!isRefused || performance.now() > deadline) {
      throw new Error(`promote exited with ${exitCode}: ${JSON.stringify(status)}`);
    }
    await sleep(RETRY_MS);
  }
}
