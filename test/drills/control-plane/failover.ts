import { until } from '../../kit/until.ts';
import {
  checkControllersWork,
  checkViewsAgree,
  prefixed,
  type Results,
  requestsBetween,
} from './checks.ts';
import { differences, mustConverge } from './compare.ts';
import { type ControlPlane, INITIAL_REPLICAS, switchClients } from './control-plane.ts';
import type { ConfigMaps } from './informer-client.ts';
import { listConfigMaps, scale, unreconciled } from './workload.ts';

/**
 * The standby is promoted while it still has a leader. The watches of its API server are then open throughout, so only
 * the promotion itself can invalidate the watch cache.
 */
export async function earlyFailover(plane: ControlPlane, results: Results): Promise<void> {
  const replicated = await loseSourceSite(plane, results);
  if (!(await plane.etcd.standbyHasLeader())) {
    throw new Error('the standby lost its leader before the promotion could begin');
  }
  await failOver(plane, results, replicated);
}

/** The standby is promoted after it has lost its leader and ended its watches, so its API server is retrying them. */
export async function lateFailover(plane: ControlPlane, results: Results): Promise<void> {
  await using watch = plane.etcd.watchAtStandby();
  const replicated = await loseSourceSite(plane, results);
  await until(() => !watch.isRunning, 'the standby to end watches that require a leader');
  if (!watch.logTail.includes('no leader')) throw new Error(`etcdctl watch: ${watch.logTail}`);
  await failOver(plane, results, replicated);
}

/**
 * Kills the source's site after clients have seen writes that the standby lacks. Returns the
 * replicated ConfigMaps.
 */
async function loseSourceSite(plane: ControlPlane, results: Results): Promise<ConfigMaps> {
  const { etcd, sourceApi, standbyApi, client, loadBalancer } = plane;
  await client.pause();
  const replicated = await listConfigMaps(sourceApi);
  await mustConverge('the standby to catch up', async () =>
    differences(await listConfigMaps(standbyApi), replicated),
  );

  etcd.partition();
  await scale(sourceApi, INITIAL_REPLICAS + 3);
  await client.write(12);
  await client.pause();
  await mustConverge('the clients to see the unreplicated writes', async () => [
    ...differences((await client.report()).informer.objects, await listConfigMaps(sourceApi)),
    ...(await unreconciled(sourceApi, INITIAL_REPLICAS + 3)),
  ]);
  const lost = differences((await client.report()).informer.objects, replicated).length;
  results.check('ConfigMaps in the informer with unreplicated changes', lost > 0, lost);

  // A site that dies does not close its connections. If it did, the informer would relist, and hide a stale watch.
  loadBalancer.halfOpen();
  await Promise.all([etcd.killSource(), sourceApi.process.stop('SIGKILL')]);
  return replicated;
}

async function failOver(
  plane: ControlPlane,
  results: Results,
  replicated: ConfigMaps,
): Promise<void> {
  const { etcd, standbyApi, client, controllerManager } = plane;
  const atSource = await client.report();
  const { exitCode, status } = await etcd.promote(['--accept-loss']);
  if (exitCode !== 0) throw new Error(`promote exited with ${exitCode}: ${JSON.stringify(status)}`);
  const promotedMs = performance.now();
  results.figure('seconds to promote', status.seconds?.toFixed(1) ?? 'not reported');
  results.none(
    'promotion warnings',
    status.warnings.map(warning => JSON.stringify(warning)),
  );
  await standbyApi.ready();
  switchClients(plane, standbyApi);

  await checkViewsAgree(plane, prefixed(results, 'before new writes'));
  const seconds = (performance.now() - promotedMs) / 1_000;
  results.figure('seconds from the promotion to the end of that check', seconds.toFixed(1));
  results.none(
    'differences between a fresh list and the state at the partition',
    differences(await listConfigMaps(standbyApi), replicated),
  );
  const requests = requestsBetween(atSource, await client.report());
  results.figure('informer requests', requests.join(', '));

  await client.write(60);
  await client.pause();
  await checkViewsAgree(plane, prefixed(results, 'after new writes'));
  // Fewer Pods than the lost scale-up created: a controller that still caches those Pods would not
  // create another.
  await checkControllersWork(plane, results, INITIAL_REPLICAS + 1);
  results.figure('restarts of the controller manager', controllerManager.exits.length);
}
