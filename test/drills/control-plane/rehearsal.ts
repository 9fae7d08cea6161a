import { checkControllersWork, checkViewsAgree, prefixed, type Results } from './checks.ts';
import { converge, differences, mustConverge } from './compare.ts';
import { type ControlPlane, INITIAL_REPLICAS } from './control-plane.ts';
import { listConfigMaps, NAMESPACE, scale, unreconciled } from './workload.ts';

const CONFIG_MAPS = `/api/v1/namespaces/${NAMESPACE}/configmaps`;
const REHEARSED = 'written-in-the-rehearsal';

/** A second API server works on the rehearsing standby, while the first keeps its clients. */
export async function rehearsal(plane: ControlPlane, results: Results): Promise<void> {
  const { etcd, sourceApi, client, controllerManager } = plane;
  const refused = await etcd.rehearse(['--yes']);
  const code = refused.status.error?.code;
  results.check(
    'refusal while an API server forwards its writes',
    refused.exitCode === 3,
    code ?? 'none',
  );
  await plane.standbyApi.process.stop('SIGKILL');
  await mustConverge('the forwarded writes to be old enough', async () =>
    (await etcd.rehearse(['--dry-run'])).status.hindrances.map(({ text }) => text),
  );
  const { exitCode, status } = await etcd.rehearse(['--yes']);
  if (exitCode !== 0) throw new Error(`promote exited with ${exitCode}: ${JSON.stringify(status)}`);
  results.figure('seconds that clients would have waited', status.seconds?.toFixed(1) ?? 'none');

  const rehearsing = await plane.startStandbyApi();
  await rehearsing.send('POST', CONFIG_MAPS, {
    metadata: { name: REHEARSED },
    data: { value: 'x' },
  });
  await scale(sourceApi, INITIAL_REPLICAS + 2);
  results.none(
    'unreconciled at the source',
    await converge(() => unreconciled(sourceApi, INITIAL_REPLICAS + 2)),
  );
  results.none(
    "changes to the standby's Deployment",
    await unreconciled(rehearsing, INITIAL_REPLICAS),
  );
  const sites = {
    standby: await listConfigMaps(rehearsing),
    source: await listConfigMaps(sourceApi),
  };
  const holders = Object.entries(sites).flatMap(([site, list]) =>
    REHEARSED in list ? [site] : [],
  );
  results.check(
    "sites with the rehearsal's ConfigMap",
    holders.join() === 'standby',
    holders.join(),
  );

  const blocked = await etcd.promote(['--undo', '--yes']);
  results.check(
    'exit code of --undo while that API server runs',
    blocked.exitCode === 3,
    `${blocked.exitCode}`,
  );
  await rehearsing.process.stop('SIGKILL');
  const undone = await etcd.promote(['--undo', '--yes']);
  results.check(
    'exit code of --undo after it has stopped',
    undone.exitCode === 0,
    `${undone.exitCode}`,
  );
  const confirmed = await etcd.rehearse(['--confirm-cleanup', '--yes']);
  if (confirmed.exitCode !== 0) throw new Error('could not turn forwarding on again');

  const after = { ...plane, standbyApi: await plane.startStandbyApi() };
  await client.pause();
  await checkViewsAgree(after, prefixed(results, 'after the undo'));
  const lists = await Promise.all([after.standbyApi, sourceApi].map(listConfigMaps));
  results.none('differences between the sites', differences(lists[0] ?? {}, lists[1] ?? {}));
  await checkControllersWork(after, results, INITIAL_REPLICAS + 1);
  results.none('restarts of the controller manager', controllerManager.exits);
}
